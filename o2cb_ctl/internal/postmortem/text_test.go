// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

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

func TestReadLog(t *testing.T) {
	const text = "[    1.000000] a line of ä\r\n"
	for name, raw := range map[string]string{
		"UTF-8": text, "with a byte order mark": "\ufeff" + text, "gzip": zipped(text),
		"gzip twice": zipped(zipped(text)), "one zero after gzip": zipped(text) + "\x00", "zeros after gzip": zipped(text[:5]) + zipped("") + zipped(text[5:]) + strings.Repeat("\x00", 1e5),
		"UTF-16, little": wide(binary.LittleEndian, "\ufeff"+text), "UTF-16, big": wide(binary.BigEndian, "\ufeff"+text),
		"UTF-16 without a mark": wide(binary.LittleEndian, text), "big, without a mark": wide(binary.BigEndian, text),
	} {
		if got, _, err := ReadLog(strings.NewReader(raw)); got != text || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for want, raw := range map[string]string{
		"journalctl --file": "LPKSHHRH\x00", "xz": "\xfd7zXZ\x00", "zstd": "\x28\xb5\x2f\xfd\x00", "bzip2": "BZh9 no such block", "unexpected EOF": zipped(text)[:15],
		"a zip file": "PK\x03\x04\x14\x00", "more than 3 times": zipped(zipped(zipped(zipped(text)))), "invalid header": zipped(text) + "\x00and another text",
	} {
		if _, _, err := ReadLog(strings.NewReader(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	if all := Explain("root:x:0:0:root:/root:/bin/bash\nWhy did my node reboot?\n\x00\x01\n"); len(all) > 0 {
		t.Errorf("no log: %+v", all)
	}
}
