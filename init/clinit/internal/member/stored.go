// SPDX-License-Identifier: Apache-2.0

package member

import "github.com/o2cb-go/o2cb/init/clinit/internal/board"

// StoredLevel returns the desired level of a group, as this node has stored it in dir.
func StoredLevel(dir, group string) (string, error) {
	desired, err := (&board.Store{Dir: dir}).Stored(group)
	return desired.Level, err
}

// StoredHalt reports whether the desired states that this node has stored in dir say that the cluster is halted.
func StoredHalt(dir string) bool {
	level, err := StoredLevel(dir, haltKey)
	return err == nil && level == haltLevel
}

// StoredFile returns the file in dir that has the desired state of a group.
func StoredFile(dir, group string) string { return (&board.Store{Dir: dir}).Path(group) }
