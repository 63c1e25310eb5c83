// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// This file implements "locks --pass-on". A lease is a lock that elects a leader (see libo2dlm.Lease); the
// processes that wait for it are standbys. A lease can stay on this node although no process here uses it.
// There are two kinds of candidates:
//   - A tagged lease was acquired with the option PassOn. Its leader may have exited without releasing it.
//   - A refused lease is one that this node was not granted. A program that read its file, such as a backup, may
//     have left it cached here.

// refusedTimeout bounds the work on refused leases. They normally have an owner on another
// node, and the stop of a standby must not wait if that node is dead.
const refusedTimeout = 5 * time.Second

// passOn releases the abandoned leases of a domain, and those that a reader has left cached on this node. A
// unit may run it after each stop of its service, so it is no error if there are none, or if this node is not in the
// domain.
func passOn(ctx context.Context, out io.Writer, root, domain string) error {
	mount, err := stack.New(root, nil).DLMFS()
	if errors.Is(err, stack.ErrNotMounted) {
		return nil
	}
	if err != nil {
		return err
	}
	list := func(find func(string) ([]string, error)) ([]string, error) {
		return patience.AbandonOnCancel(ctx, func() ([]string, error) { return find(filepath.Join(mount, domain)) })
	}
	var refused []string
	leases, err := list(dlmfs.TaggedLeases)
	if err == nil {
		refused, err = list(dlmfs.RefusedLeases)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("list the leases: %w", err)
	}
	if len(leases)+len(refused) == 0 {
		return nil
	}
	d, err := libo2dlm.Join(ctx, domain, &libo2dlm.JoinOptions{Mount: mount})
	if err != nil {
		return err
	}
	release := func(ctx context.Context, name string) error {
		free, err := d.Lease(name, nil).ReleaseAbandoned(ctx)
		if free {
			cli.Printf(out, "lease %s is free\n", name)
		}
		return err
	}
	var failures []error
	for _, name := range leases {
		failures = append(failures, release(ctx, name))
	}
	ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
	defer cancel()
	for _, name := range slices.DeleteFunc(refused, func(name string) bool { return slices.Contains(leases, name) }) {
		err := release(ctx, name)
		if errors.Is(err, context.DeadlineExceeded) {
			cli.Printf(out, "no answer about lease %s within %v: o2cb_ctl locks shows whether a backup reads it; if a lease stays blocked, type this command again\n",
				name, refusedTimeout)
			break
		}
		failures = append(failures, err)
	}
	return errors.Join(append(failures, d.Close())...)
}
