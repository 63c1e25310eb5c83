// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// A fileReader is the reader of one kind of configuration file, with a file that it accepts.
type fileReader struct {
	name, clean string
	read        func(path, text string) (messages []string)
}

func fileReaders() []fileReader {
	messages := func(findings []cluster.Finding) (all []string) {
		for _, f := range findings {
			all = append(all, f.Found+"; "+f.Mend)
		}
		return all
	}
	kinds := savedKinds()
	return []fileReader{
		{"cluster.conf", kinds[0].clean, func(path, text string) []string {
			_, findings := conf.Parse(path, []byte(text))
			return messages(findings)
		}},
		{"settings", kinds[1].clean, func(path, text string) []string {
			_, findings := settings.Parse(path, []byte(text))
			return messages(findings)
		}},
		{"definition", kinds[2].clean, func(path, text string) []string {
			_, findings := definition.Read(path, []byte(text))
			return messages(findings)
		}},
		// The comments make the file larger than the buffer of iconv.
		{"cltab", strings.Repeat("# café, 100% \\n $HOME\n", 4000) + "web:a:run:once:true\n:::boot:web=run\n", func(path, text string) []string {
			_, findings := cltab.Parse(path, text)
			return messages(findings)
		}},
		{"clnbd.conf", "client a /dev/nbd0 192.0.2.9 10809\r\nclient b /dev/nbd1 192.0.2.9 10810\r\n", func(path, text string) []string {
			_, findings := config.Parse(path, text)
			return messages(findings)
		}},
		{"heartbeats", "/dev/sdb1\n/dev/sdc1\n", func(path, _ string) []string {
			_, findings, _ := libo2cb.ReadBootHeartbeats(path)
			return messages(findings)
		}},
		{"recipient", "# ours\nhttps://chat.example.org/hooks/secret\n", func(path, _ string) []string {
			if _, _, err := recipient.Resolve("/", "file:"+path); err != nil {
				return []string{err.Error()}
			}
			return nil
		}},
	}
}

func withoutMark(order binary.ByteOrder, text string) string {
	wide, _ := binary.Append(nil, order, utf16.Encode([]rune(text)))
	return string(wide)
}

// TestUnmarkedUTF16: each reader has one message for such a file, and its command restores the text in place.
func TestUnmarkedUTF16(t *testing.T) {
	t.Parallel()
	advice := regexp.MustCompile(`UTF-16 without a byte order mark; convert it: (.*)$`)
	for _, reader := range fileReaders() {
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			t.Run(reader.name+" "+order.String(), func(t *testing.T) {
				path := filepath.Join(t.TempDir(), "it's ours")
				saved := withoutMark(order, reader.clean)
				fixture.Must(t, os.WriteFile(path, []byte(saved), 0o640))
				before, err := os.Stat(path)
				fixture.Must(t, err)
				messages := reader.read(path, saved)
				if len(messages) != 1 || !advice.MatchString(messages[0]) {
					t.Fatalf("the messages are %.500q", messages)
				}
				command := advice.FindStringSubmatch(messages[0])[1]
				if out, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput(); err != nil {
					t.Fatalf("%s: %v: %s", command, err, out)
				}
				text, readErr := os.ReadFile(path)
				after, statErr := os.Stat(path)
				fixture.Must(t, errors.Join(readErr, statErr))
				if string(text) != reader.clean || !os.SameFile(before, after) || after.Mode() != before.Mode() {
					t.Errorf("%s leaves %.200q with the mode %v", command, text, after.Mode())
				}
				if messages := reader.read(path, string(text)); len(messages) > 0 {
					t.Errorf("the converted file has the messages %q", messages)
				}
			})
		}
	}
}

// TestOtherNULs: a file that is not UTF-16 as a whole also gets one message, but no command that would garble it.
func TestOtherNULs(t *testing.T) {
	t.Parallel()
	for _, reader := range fileReaders() {
		for damage, saved := range map[string]string{
			"zeros at the end": reader.clean + strings.Repeat("\x00", 100),
			"only zeros":       strings.Repeat("\x00", 100),
			"appended UTF-16":  reader.clean + withoutMark(binary.LittleEndian, "one\ntwo\nthree\n"),
		} {
			path := filepath.Join(t.TempDir(), "file")
			fixture.Must(t, os.WriteFile(path, []byte(saved), 0o600))
			messages := reader.read(path, saved)
			all := strings.Join(messages, "\n")
			if strings.Count(all, "a NUL byte") != 1 || strings.Contains(all, "iconv") {
				t.Errorf("%s with %s has the messages %q", reader.name, damage, messages)
			}
		}
	}
}

// TestUnreadableFenceAfter: the default of this setting switches machines off, so it must not replace a line that
// cannot be read.
func TestUnreadableFenceAfter(t *testing.T) {
	text := withoutMark(binary.LittleEndian, "O2CB_ENABLED=true\n"+settings.FenceAfter+"=never\n")
	if s, _ := settings.Parse("o2cb", []byte(text)); s.FenceAfter != settings.DryRun {
		t.Errorf("%s is %q", settings.FenceAfter, s.FenceAfter)
	}
}
