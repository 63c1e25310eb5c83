// SPDX-License-Identifier: Apache-2.0

package trust

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/o2cb-go/o2cb/internal/shellword"
)

// Code and Rule are the code and the expectation of a finding about a violation.
const (
	Code = "untrusted"
	Rule = "a path that only root can change"
)

// Violation is a path that a user other than root can change.
type Violation struct {
	Path  string      // the path that was checked
	Place string      // the file, folder or link on the way that breaks the rule
	Owner int         // the owner of Place if that is the cause, otherwise 0
	Mode  fs.FileMode // the mode of Place

	system bool // Place is a folder of the system or of this project, which no other user needs to write to
}

// Problem says who can change what.
func (v *Violation) Problem() string {
	cause := fmt.Sprintf("has mode %04o", v.Mode.Perm())
	switch {
	case v.Owner != 0:
		cause = fmt.Sprintf("belongs to user %d", v.Owner)
	case v.isShared():
		return fmt.Sprintf("users other than root can create %s, because they can write to %s", v.Path, v.Place)
	}
	place := v.Place
	if place == v.Path {
		place = "it"
	}
	return fmt.Sprintf("users other than root can change %s, because %s %s", v.Path, place, cause)
}

// Fix says what to type. Taking a folder away from its user can break a database or a login, so
// that command comes last, with its condition.
func (v *Violation) Fix() string {
	place := shellword.Quote(v.Place)
	var commands []string
	switch {
	case v.Owner != 0 && v.Mode.Type() == fs.ModeSymlink:
		commands = append(commands, "chown -h root "+place)
	case v.Owner != 0:
		commands = append(commands, "chown root "+place)
	case v.isShared():
		return otherFolder
	}
	if v.Mode.Type() != fs.ModeSymlink && v.Mode&othersWrite != 0 {
		commands = append(commands, "chmod go-w "+place)
	}
	fix := strings.Join(commands, " && ")
	if v.Mode.IsDir() && v.Place != v.Path && !v.system {
		return otherFolder + ", or, if no other user needs " + place + ", type: " + fix
	}
	return fix
}

const otherFolder = "use a folder that only root can write to"

func (v *Violation) Error() string { return v.Problem() + "; fix: " + v.Fix() }

// isShared reports whether the place is a folder such as /tmp, whose mode must stay as it is.
func (v *Violation) isShared() bool {
	return v.Owner == 0 && v.Mode.IsDir() && v.Mode&fs.ModeSticky != 0
}
