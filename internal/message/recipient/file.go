// SPDX-License-Identifier: Apache-2.0

package recipient

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

const maxFileSize = 64 << 10

// comment begins at the start of a word, because a URL may contain a #.
var comment = lazy.Regexp(`(^|\s)#[^\r\n]*`)

// readFile returns the value in the file that a setting "file:PATH" names. It accepts UTF-16, and removes comments,
// invisible characters and quotes around the value.
func readFile(path string) (string, error) {
	// O_NONBLOCK: opening a FIFO would wait for its writer.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil {
		return "", err
	} else if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file", path)
	}
	saved, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if err != nil {
		return "", err
	}
	if len(saved) > maxFileSize {
		return "", fmt.Errorf("%s is larger than %d KiB, and should have only one line", path, maxFileSize>>10)
	}
	text := textfile.DecodeWide(string(saved))
	if nul := textfile.FindNUL(path, text); nul != nil {
		return "", nul
	}
	// Remove a byte order mark, half a character of UTF-16, and a zero-width space of a web page.
	text = strings.NewReplacer("\ufeff", "", "\ufffd", "", "\u200b", "").Replace(text)
	text = strings.TrimSpace(comment().ReplaceAllString(text, ""))
	for _, quote := range []string{`"`, "'"} {
		if strings.HasPrefix(text, quote) && strings.HasSuffix(text, quote) {
			return strings.Trim(text, quote), nil
		}
	}
	return text, nil
}
