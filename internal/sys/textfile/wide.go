// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// Decoder removes a byte order mark, and converts the UTF-16 that follows one to UTF-8. Any other text keeps its
// bytes: a decoder for UTF-8 would replace those of Latin-1. It has no errors.
func Decoder() transform.Transformer {
	return unicode.BOMOverride(transform.Nop)
}

// DecodeWide applies Decoder to a whole file.
func DecodeWide(saved string) string {
	text, _, _ := transform.String(Decoder(), saved)
	return text
}

// NULError describes all NUL bytes of a file in one message.
type NULError struct {
	File         string
	Line, Column int // counted from 1
	Found, Fix   string
}

func (e *NULError) Error() string {
	if e.File == "" {
		return fmt.Sprintf("%s; %s", e.Found, e.Fix)
	}
	return fmt.Sprintf("%s:%d: %s; %s", e.File, e.Line, e.Found, e.Fix)
}

// FindNUL returns the error for the NUL bytes of a decoded text, or nil. It ignores those after a #, which may be in a
// comment.
func FindNUL(file, text string) *NULError {
	if err := MissingBOM(file, text); err != nil {
		return err
	}
	number := 0
	for line := range strings.Lines(text) {
		number++
		code, _, _ := strings.Cut(line, "#")
		if at := strings.IndexByte(code, 0); at >= 0 {
			// This file begins as plain text, or with zeros. iconv would make all of it unreadable.
			return &NULError{
				File:   file,
				Line:   number,
				Column: at + 1,
				Found:  "a NUL byte, probably from a crash or from a part in UTF-16",
				Fix:    "remove all NUL bytes, and check that no text is missing",
			}
		}
	}
	return nil
}

// MissingBOM returns an error if a text begins like UTF-16 without a byte order mark, and nil otherwise. If file is
// empty, or has a space and no slash, as "standard input" has, the fix is a filter for a pipe.
func MissingBOM(file, text string) *NULError {
	var encoding string
	switch {
	case len(text) < 4:
		return nil
	case text[0] != 0 && text[1] == 0 && text[2] != 0 && text[3] == 0:
		encoding = "UTF-16LE"
	case text[0] == 0 && text[1] != 0 && text[2] == 0 && text[3] != 0:
		encoding = "UTF-16BE"
	default:
		return nil
	}
	iconv := "iconv -f " + encoding + " -t UTF-8"
	// The shell writes the file only after iconv has succeeded, and keeps its owner and mode. With "-o FILE FILE",
	// the iconv of glibc 2.36 crashes after 32 KiB, and the rest of the file is lost.
	fix := fmt.Sprintf(`convert it: text=$(%s <%s) && printf '%%s\n' "$text" >%[2]s`, iconv, shellword.Quote(file))
	if file == "" || strings.Contains(file, " ") && !strings.Contains(file, "/") {
		fix = "pass it through: " + iconv
	}
	return &NULError{
		File:   file,
		Line:   1,
		Column: 1,
		Found:  "NUL bytes, probably because the text is UTF-16 without a byte order mark",
		Fix:    fix,
	}
}
