// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"fmt"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/sysctl"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// setParameter is the verb for a parameter of the kernel. The object is NAME=VALUE.
const setParameter Verb = "set kernel parameter"

// setSysctls lets this node survive the death of another one, and restart when its own kernel fails. It must come before
// the cluster is registered, because a socket keeps the buffer with which it was created.
//
// A failure is only reported: /proc/sys is read-only in a container, and the cluster must start there too.
func (l *loading) setSysctls() error {
	set, _, _, err := settings.LoadMachine(l.root)
	restart := err == nil && set.RestartsAfterPanic()
	// The file comes first, because tuned may be starting at the same time. It then either finds the file, or has
	// already written the values that Missing reads.
	if !l.preview {
		if err := sysctl.Pin(l.root, restart); err != nil {
			l.done.addNew(Skip, fmt.Sprintf("the kernel's parameters for tuned: %v", err))
		}
	}
	missing := sysctl.Missing(l.root, restart)
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		assignment := name + "=" + shellword.Quote(missing[name])
		if !l.preview {
			if err := smallfile.Set(sysctl.Path(l.root, name), missing[name]); err != nil {
				l.done.addNew(Skip, fmt.Sprintf("%s: %v", assignment, err))
				continue
			}
		}
		l.done.addNew(setParameter, assignment)
	}
	return nil
}
