// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/internal/dpkghook"
)

// readDuringUpgrade is like read, but appends the lines that a running upgrade of ocfs2-tools has erased. They return
// to the file only when dpkg ends, which can be minutes later. Without them, o2cb-fence would use the defaults meanwhile,
// and so might begin to fence.
func readDuringUpgrade(path string) ([]byte, error) {
	// The copy comes first, because it is removed as soon as the file is complete again.
	var saved []byte
	if root, is := strings.CutSuffix(path, defaultFile); is {
		if copyPath, found := dpkghook.Copy(cmp.Or(root, ".")); found {
			saved, _ = read(copyPath)
		}
	}
	text, err := read(path)
	if errors.Is(err, fs.ErrNotExist) && len(saved) > 0 {
		return saved, nil // a purge has deleted the file
	}
	if err != nil || len(saved) == 0 {
		return text, err
	}
	savedText := string(Plain(saved))
	savedLines := strings.Split(savedText, "\n")
	before, now := &reader{}, &reader{}
	before.lines(savedText)
	now.lines(string(Plain(text)))
	for _, name := range variables() {
		erased, wasSet := before.lastAssignment(name)
		if _, isSet := now.lastAssignment(name); wasSet && !isSet {
			text = append(text, "\n"+savedLines[erased.line-1]+"\n"...)
		}
	}
	return text, nil
}
