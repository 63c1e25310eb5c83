// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// State is what a committer has recorded last. It may have ended since.
type State string

// The first committer of a server begins with Starting. Unsupported or Waiting follows, and Waiting alternates with Holding.
const (
	Starting    State = "starting"    // there is no rule yet, so replies pass
	Unsupported State = "unsupported" // the committer has ended with ErrUnsupported
	Waiting     State = "waiting"     // all replies wait for the first sync, or for a slow one
	Holding     State = "holding"     // replies pass as soon as their changes are on the disk
)

// HasRule reports whether the rule was added, so that replies pass only through a committer.
func (s State) HasRule() bool { return s == Waiting || s == Holding }

// NewState creates the state file for a committer. A previous committer with that path ends, but its rule stays.
func NewState(path string) (*os.File, error) {
	first := Starting
	if ReadState(path).HasRule() {
		first = Waiting
	}
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return nil, err
	}
	// The mode must not depend on the umask, because hanfs check needs no root.
	if err := errors.Join(f.Chmod(0o644), stateFile{f}.set(first)); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// ReadState returns the content of a state file, or "" if there is none.
func ReadState(path string) State {
	text, _ := os.ReadFile(path)
	return State(strings.TrimSpace(string(text)))
}

type stateFile struct{ file *os.File }

// set overwrites the state in place, which also works while /run is full.
func (s stateFile) set(state State) error {
	_, err := s.file.WriteAt(fmt.Appendf(nil, "%-15s\n", state), 0)
	return err
}

func (s stateFile) removed() bool {
	var stat unix.Stat_t
	return unix.Fstat(int(s.file.Fd()), &stat) == nil && stat.Nlink == 0
}
