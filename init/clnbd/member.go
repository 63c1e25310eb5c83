// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/patience"
)

// A server that fails over belongs to a group of clinit, which is on one node at a time. The
// supervisor leaves it alone: its process is one of the group's, so that the group is not free
// before the server has ended.

// groupError refuses to start or stop a server that belongs to a group.
func groupError(v config.Server) error {
	return fmt.Errorf("server %s belongs to the group %s: to start, stop or move it, use clinit", v.ID, v.Group)
}

// Serve runs the server with an ID, one that has a group, until ctx ends or the server does. It
// is what a line of the group does.
func Serve(ctx context.Context, c Config, id string) error {
	c = c.complete()
	file, err := readConfig(c.File)
	if err != nil {
		return err
	}
	v, err := member(file, c.File, id)
	if err != nil {
		return err
	}
	if err := Servable(v.Resource); err != nil {
		return err
	}
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	s := &server{line: v, config: c}
	if err := s.stop(); err != nil { // one that an earlier run has left
		return err
	}
	if err := forget(v.Resource); err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return errors.Join(err, s.stop())
	}
	for patience.Sleep(ctx, c.pace.retry) == nil {
		if s.running() == 0 {
			// The processes of its connections must not outlive the group.
			return errors.Join(fmt.Errorf("server %s has ended by itself: see the system's log", id), s.stop())
		}
	}
	return s.stop()
}

// member returns the line of a server that a group runs.
func member(file *config.File, name, id string) (config.Server, error) {
	for _, v := range file.Servers {
		if v.ID != id {
			continue
		}
		if v.Group == "" {
			return v, fmt.Errorf("server %s runs all the time: to have a group of clinit run it, add --group GROUP to its line", id)
		}
		return v, nil
	}
	return config.Server{}, &UnknownError{Servers, id, name}
}

// forget drops the pages of a block device that this machine has in memory: another node may have
// written to the device since. No program may write to it here.
func forget(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeDevice == 0 {
		return err
	}
	if err := unix.IoctlSetInt(int(f.Fd()), unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("forget what %s had: %w", path, err)
	}
	return nil
}
