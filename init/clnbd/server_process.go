// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/process"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// first returns the server's first process, which accepts the connections.
func (v *server) first() (process.Process, bool) {
	number, _ := smallfile.Read(v.path(".pid")) // without the file there is no number
	pid, err := strconv.Atoi(number)
	if err != nil || pid <= 0 {
		return process.Process{}, false
	}
	return process.Find(v.config.Root, v.path(".conf"), pid)
}

// running returns the ID of the server's first process, or 0.
func (v *server) running() int {
	if p, ok := v.first(); ok {
		return p.PID
	}
	return 0
}

// exists reports whether the server may have a process, also one of an earlier first process.
func (v *server) exists() bool {
	all, err := process.All(v.config.Root, v.path(".conf"))
	return err != nil || len(all) > 0
}

// sockets returns the sockets of all processes of the server.
func (v *server) sockets() ([]process.Socket, error) {
	all, err := process.All(v.config.Root, v.path(".conf"))
	if err != nil {
		return nil, err
	}
	return process.Sockets(all)
}

// kill kills processes of the server. The error names those that remain, with their clients.
func (v *server) kill(all []process.Process, timeout time.Duration) error {
	left, err := process.Kill(all, timeout)
	if len(left) == 0 {
		return nil
	}
	sockets, _ := process.Sockets(left) // the IDs are enough to act on
	var names []string
	for _, p := range left {
		name := fmt.Sprintf("process %d", p.PID)
		if i := slices.IndexFunc(sockets, func(s process.Socket) bool { return s.Process == p && !s.Listening }); i >= 0 {
			name += fmt.Sprintf(" (client %s)", sockets[i].Client)
		}
		names = append(names, name)
	}
	return errors.Join(fmt.Errorf("SIGKILL has not ended %s: check whether %s hangs, then repeat the command",
		strings.Join(slices.Compact(names), ", "), v.line.Resource), err)
}

// killAll kills all processes of the server. It repeats the search, because the first process forks
// until it is dead.
func (v *server) killAll() error {
	for {
		all, err := process.All(v.config.Root, v.path(".conf"))
		if err != nil || len(all) == 0 {
			return err
		}
		if err := v.kill(all, v.config.pace.exit); err != nil {
			return err
		}
	}
}
