// SPDX-License-Identifier: Apache-2.0

package logline

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"os/exec"
	"strings"
	"testing"
	"unicode/utf16"
)

const sampleLog = `[    0.000000] Linux version 6.1.0-59-amd64 (debian-kernel@lists.debian.org)
[  469.000000] o2hb: node 1 hb write hung for 30s on region AB12 (dm-0), negotiate timeout with node 0.
[  500.000000] *** ocfs2 is very sorry to be fencing this system by restarting ***
`

func scanAll(in io.Reader) (string, error) {
	var text strings.Builder
	err := Scan(in, func(line []byte) { text.Write(line) })
	return text.String(), err
}

func wide(order binary.AppendByteOrder, text string) string {
	var raw []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return string(raw)
}

func zipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(text))
	_ = z.Close()
	return b.String()
}

func TestScan(t *testing.T) {
	const text = "[    1.000000] a line of ä\r\n"
	for name, raw := range map[string]string{
		"UTF-8": text, "with a byte order mark": "\ufeff" + text, "gzip": zipped(text),
		"gzip twice": zipped(zipped(text)), "one zero after gzip": zipped(text) + "\x00", "zeros after gzip": zipped(text[:5]) + zipped("") + zipped(text[5:]) + strings.Repeat("\x00", 1e5),
		"UTF-16, little": wide(binary.LittleEndian, "\ufeff"+text), "UTF-16, big": wide(binary.BigEndian, "\ufeff"+text),
		"after the zeros of a crash": strings.Repeat("\x00", 100) + text,
	} {
		if got, err := scanAll(strings.NewReader(raw)); got != text || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for want, raw := range map[string]string{
		"journalctl --file": "LPKSHHRH\x00", "xz": "\xfd7zXZ\x00", "zstd": "\x28\xb5\x2f\xfd\x00", "bzip2": "BZh9 no such block", "unexpected EOF": zipped(text)[:15],
		"iconv -f UTF-16LE -t UTF-8 <FILE | o2cb_ctl why": wide(binary.LittleEndian, text), "iconv -f UTF-16BE": wide(binary.BigEndian, text),
		"a zip file": "PK\x03\x04\x14\x00", "more than 3 times": zipped(zipped(zipped(zipped(text)))), "invalid header": zipped(text) + "\x00and another text",
	} {
		if _, err := scanAll(strings.NewReader(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// TestConsoleNoise: telnet sends a NUL byte after a carriage return.
func TestConsoleNoise(t *testing.T) {
	if text, err := scanAll(strings.NewReader("\r\x00\r\x00\n" + sampleLog)); !strings.HasSuffix(text, sampleLog) || err != nil {
		t.Errorf("%q, %v", text, err)
	}
}

func TestCompressedLogs(t *testing.T) {
	log := sampleLog
	for _, program := range []string{"gzip", "bzip2", "xz", "zstd", "pzstd"} {
		t.Run(program, func(t *testing.T) {
			if _, err := exec.LookPath(program); err != nil {
				t.Skip(err)
			}
			cmd := exec.CommandContext(t.Context(), program, "-c")
			cmd.Stdin = strings.NewReader(log)
			packed, err := cmd.Output()
			if err != nil {
				t.Fatal(err)
			}
			if text, err := scanAll(strings.NewReader(string(packed) + string(packed))); text != log+log || err != nil {
				t.Errorf("%q, %v", text, err)
			}
			if _, err := scanAll(strings.NewReader(string(packed[:len(packed)-9]))); err == nil {
				t.Error("a truncated file is accepted")
			}
		})
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := scanAll(strings.NewReader("\xfd7zXZ\x00")); err == nil || !strings.Contains(err.Error(), "xz, which is not installed") {
		t.Error(err)
	}
}

// TestCutOffArchive: the end of a log matters most, so there is no answer without it.
func TestCutOffArchive(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(sampleLog))
	_ = w.Close()
	packed.Truncate(packed.Len() - 12)
	if _, err := scanAll(&packed); err == nil || !strings.Contains(err.Error(), "cut off") {
		t.Error(err)
	}
}
