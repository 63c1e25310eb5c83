// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Find returns the disk with a volume.
func Find(ctx context.Context, uuid string) (string, error) {
	v, err := volume.Find(ctx, "/", uuid)
	if errors.Is(err, volume.ErrNotFound) {
		return "", fmt.Errorf("no disk there has the volume %s: connect the shared disk first", uuid)
	}
	if err != nil {
		return "", err
	}
	return v.Device, nil
}

// Apply gives a machine that is in the cluster another configuration, while the cluster runs.
func Apply(ctx context.Context, m Membership) error {
	if err := configure(ctx, m); err != nil {
		return err
	}
	if err := waitForDead(ctx, m.Cluster); err != nil {
		return err
	}
	return finish(reexec.Command("o2cb_ctl apply", "--yes", m.Cluster))
}

// waitForDead waits until the kernel has given up the nodes that the configuration removes. It stays connected to a
// node that has lost its power for the dead time. A node that is connected for longer is alive, and apply says so.
func waitForDead(ctx context.Context, name string) error {
	manager := libo2cb.New(libo2cb.Options{})
	began := time.Now()
	for {
		preview, err := manager.Plan(ctx, name)
		if err != nil {
			return err
		}
		p := preview.Plan
		if !slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Needs == plan.PeerDown }) ||
			time.Since(began) > p.Have.Timing.DeadTime()+p.Have.Timing.IdleTimeout {
			return nil
		}
		if err := patience.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func configure(ctx context.Context, m Membership) error {
	config, err := build.Read("/")
	if err != nil {
		return err
	}
	config.Cluster, config.Settings = m.Config, cmp.Or(m.Settings, config.Settings)
	_, err = config.Write(ctx, "/")
	return err
}

// Leaving is a cluster that a machine is to leave, with the volumes that it mounts at boot.
type Leaving struct {
	Cluster string
	Mounts  []stack.Mount
}

// Leave moves the groups of clinit to other nodes, unmounts the volumes and stops the cluster, now and
// at each boot.
func Leave(ctx context.Context, l Leaving) error {
	if err := finish(reexec.Command("clhalt")); err != nil {
		return err
	}
	if isOnline(l.Cluster) {
		return errors.New("programs still use the cluster; to see which: o2cb_ctl status")
	}
	if err := removeFromFstab(ctx, l.Mounts); err != nil {
		return err
	}
	path, err := settings.Path("/")
	if err == nil {
		_, err = settings.EnableBoot(ctx, path, false)
	}
	return err
}

// isOnline reports whether the kernel has a cluster.
func isOnline(name string) bool {
	_, err := os.Stat(filepath.Join("/sys/kernel/config/cluster", name))
	return err == nil
}

func removeFromFstab(ctx context.Context, mounts []stack.Mount) error {
	return editFstab(ctx, func(text string) string {
		var kept strings.Builder
		for line := range strings.Lines(text) {
			fields := fieldsOf(line)
			if fields == nil || !slices.ContainsFunc(mounts, func(m stack.Mount) bool { return m.Target == fields[1] && fields[2] == "ocfs2" }) {
				kept.WriteString(line)
			}
		}
		return kept.String()
	})
}

// editFstab replaces the file as a whole.
func editFstab(ctx context.Context, edit func(string) string) error {
	_, err := textfile.Edit(ctx, "/etc/fstab", mostFstab, func(was textfile.Snapshot) (string, error) { return edit(was.Text), nil })
	return err
}
