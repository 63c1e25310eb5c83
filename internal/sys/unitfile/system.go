// SPDX-License-Identifier: Apache-2.0

package unitfile

import (
	"os"
	"path/filepath"
)

// JournalSocket takes the output of a program to systemd's journal.
const JournalSocket = "/run/systemd/journal/stdout"

// HasSystemd reports whether systemd runs the system below root, as sd_booted(3) does.
func HasSystemd(root string) bool {
	_, err := os.Stat(filepath.Join(root, "/run/systemd/system"))
	return err == nil
}

// HasJournal reports whether this system has systemd's journal.
func HasJournal() bool {
	_, err := os.Stat(JournalSocket)
	return err == nil
}
