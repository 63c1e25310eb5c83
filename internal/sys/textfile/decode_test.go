// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

// wide returns a text in UTF-16.
func wide(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestDecode(t *testing.T) {
	const plain = "a = 1\n# é\nb = 2\n"
	windows := strings.ReplaceAll(plain, "\n", "\r\n")
	for _, test := range []struct{ name, saved, text, forms string }{
		{"plain", plain, plain, ""},
		{"empty", "", "", ""},
		{"byte order mark", "\ufeff" + plain, plain, "a byte order mark"},
		{"UTF-16 with a mark", wide("\ufeff"+plain, binary.LittleEndian), plain, "UTF-16 text"},
		{"UTF-16, the other order", wide("\ufeff"+plain, binary.BigEndian), plain, "UTF-16 text"},
		{"UTF-16 without a mark", wide(plain, binary.LittleEndian), wide(plain, binary.LittleEndian), ""},
		{"UTF-16 and a line feed of echo", wide("\ufeff"+plain, binary.LittleEndian) + "\n", plain, "UTF-16 text"},
		{"Latin-1", "# caf\xe9\n", "# caf\xe9\n", ""},
		{"Latin-1 after a mark", "\ufeff# caf\xe9\n", "# caf\xe9\n", "a byte order mark"},
		{"as a Windows editor saves it", wide("\ufeff"+windows, binary.LittleEndian), plain,
			"UTF-16 text, Windows line ends (carriage returns) on 3 lines"},
		{"Windows", windows, plain, "Windows line ends (carriage returns) on 3 lines"},
		{"converted twice", "a\r\r\nb\r\r\n", "a\nb\n", "Windows line ends (carriage returns) on 2 lines"},
		{"mixed", "a\nb\r\nc\n", "a\nb\nc\n", "Windows line ends (carriage returns) on 1 lines"},
		{"old Macintosh", "a\rb\r", "a\nb\n", "lines that end with a carriage return"},
		{"one line", "a\r", "a", "Windows line ends (carriage returns) on 1 lines"},
		{"a carriage return inside a line", "a\rb\nc\n", "a\rb\nc\n", ""},
		{"NUL bytes of a crash", "a = 1\n\x00\x00\x00", "a = 1\n\x00\x00\x00", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			text, forms := Decode(test.saved)
			var names []string
			for _, f := range forms {
				names = append(names, f.Name)
			}
			if got := strings.Join(names, ", "); text != test.text || got != test.forms {
				t.Errorf("%q (%s), want %q (%s)", text, got, test.text, test.forms)
			}
			if again, more := Decode(text); again != text || len(more) > 0 {
				t.Errorf("decoded again: %q, %v", again, more)
			}
		})
	}
}

func TestPlainBlanks(t *testing.T) {
	for saved, want := range map[string]string{
		"a = b":                       "a = b",
		"\u00a0a\u202f=\u3000é\u200b": " a = é",
		"a\xa0=\xffb\n":               "a =\xffb\n",
	} {
		if got := PlainBlanks(saved); got != want {
			t.Errorf("%q: %q, want %q", saved, got, want)
		}
	}
}
