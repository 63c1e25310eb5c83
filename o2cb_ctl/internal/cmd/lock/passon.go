// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// passOn releases the abandoned leases of a domain. It runs after each stop of a service, so it is
// no error if there are none, or if this node is not in the domain.
func passOn(ctx context.Context, out io.Writer, root, domain string) error {
	mount, err := stack.New(root, nil).DLMFS()
	if errors.Is(err, stack.ErrNotMounted) {
		return nil
	}
	if err != nil {
		return err
	}
	leases, err := patience.Until(ctx, func() ([]string, error) {
		return dlmfs.TaggedLeases(filepath.Join(mount, domain))
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("list the leases: %w", err)
	}
	if len(leases) == 0 {
		return nil
	}
	d, err := libo2dlm.Join(ctx, domain, &libo2dlm.JoinOptions{Mount: mount})
	if err != nil {
		return err
	}
	var failures []error
	for _, name := range leases {
		free, err := d.Lease(name, nil).ReleaseAbandoned(ctx)
		if free {
			cli.Printf(out, "lease %s is free\n", name)
		}
		failures = append(failures, err)
	}
	return errors.Join(append(failures, d.Close())...)
}
