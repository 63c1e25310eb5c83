// SPDX-License-Identifier: Apache-2.0

package supervision

import (
	"net"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/sys/control"
	"github.com/o2cb-go/o2cb/internal/sys/spare"
)

// Spares returns the spare files with which the next supervisor can start while Dir is full.
func (c Config) Spares() spare.Pool { return spare.Pool(filepath.Join(c.Dir, "supervisor.spare")) }

// Listen creates a socket of the supervisor. If Dir is full, a spare file makes room for it.
func (c Config) Listen(path string) (socket *net.UnixListener, err error) {
	err = c.Spares().MakeRoom(func() (err error) {
		socket, err = control.Listen(path)
		return err
	})
	return socket, err
}
