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

// A committer begins with Starting. Unsupported or Holding follows, and Holding alternates with Overdue.
const (
	Starting    State = "starting"    // replies pass until the volumes are watched
	Unsupported State = "unsupported" // the committer has ended with ErrUnsupported
	Holding     State = "holding"     // replies wait for their changes
	Overdue     State = "overdue"     // replies pass until a slow sync has finished
)

// NewState creates the state file for a committer. A previous committer with that path ends.
func NewState(path string) (*os.File, error) {
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return nil, err
	}
	// The mode must not depend on the umask, because hanfs check needs no root.
	if err := errors.Join(f.Chmod(0o644), stateFile{f}.set(Starting)); err != nil {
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
