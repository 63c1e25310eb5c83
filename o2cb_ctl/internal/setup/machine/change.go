// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// Membership is a cluster that a machine is to join.
type Membership struct {
	Cluster string // its name
	Config  string // the text of cluster.conf
	// Settings are those that all nodes must have alike, as in [build.Config]. "" leaves them as they are.
	Settings string
}

// Start writes the configuration and starts the cluster, now and at each boot.
func Start(ctx context.Context, m Membership) error {
	if err := configure(ctx, m); err != nil {
		return err
	}
	path, err := settings.Path("/")
	if err != nil {
		return err
	}
	_, err = settings.Edit(ctx, path, settings.Change{Variable: settings.Enabled, Value: "true"}, settings.Change{Variable: settings.BootCluster, Value: m.Cluster})
	if err != nil {
		return err
	}
	if unit.HasSystemd() {
		if err := run(ctx, "systemctl", "--quiet", "enable", "o2cb-cluster.service"); err != nil {
			return err
		}
	}
	command, err := daemon.Command("o2cb", "start")
	if err != nil {
		return err
	}
	if err := run(ctx, command...); err != nil {
		return err
	}
	if !isOnline(m.Cluster) {
		return errors.New("the service o2cb has started, but the cluster is not online; to see why: o2cb_ctl service start")
	}
	return nil
}

// Formatting is a volume to be made.
type Formatting struct {
	Disk, Label, Cluster string
	Slots                int
}

// Format erases a disk and makes a volume on it. It returns the volume's UUID.
func Format(ctx context.Context, f Formatting) (string, error) {
	err := run(ctx, "mkfs.ocfs2", "-q", "-x", "-N", fmt.Sprint(f.Slots), "-L", f.Label, "--cluster-stack=o2cb", "--cluster-name="+f.Cluster, f.Disk)
	if err != nil {
		return "", err
	}
	v, err := volume.Open(f.Disk)
	if err != nil {
		return "", err
	}
	return v.UUID, nil
}

// Beating is a heartbeat to start, or to stop.
type Beating struct {
	Cluster, Disk string
	Stop          bool
}

// Beat starts a heartbeat on a volume, or stops one that has no user. It is not counted as a user once this process has
// ended. So a mount takes the heartbeat over and its unmount stops it, however often init was interrupted.
func Beat(ctx context.Context, b Beating) error {
	manager := libo2cb.New(libo2cb.Options{})
	if b.Stop {
		_, users, err := manager.References(b.Disk)
		if err == nil && users == 0 {
			_, _, err = manager.StopHeartbeat(ctx, b.Disk)
		}
		return err
	}
	keeper, err := manager.Keeper()
	if err == nil {
		_, err = keeper.Start(ctx, heartbeat.Request{Cluster: b.Cluster, Device: b.Disk, Lifetime: heartbeat.ProcessBound})
	}
	return err
}

// Sight is a heartbeat to look for.
type Sight struct {
	Disk   string
	Number int // of the node
}

// See reports whether this machine sees the heartbeat of a node on its own disk.
func See(_ context.Context, s Sight) (bool, error) {
	v, err := volume.Open(s.Disk)
	if err != nil {
		return false, err
	}
	device, err := volume.OpenDevice(s.Disk)
	if err != nil {
		return false, err
	}
	defer device.Close()
	return slices.Contains(beating(device, v), s.Number), nil
}

// Mounting is a volume to be mounted, now and at each boot.
type Mounting struct{ Disk, UUID, Path string }

// Mount adds the volume to fstab and mounts it.
func Mount(ctx context.Context, m Mounting) error {
	v, err := volume.Open(m.Disk)
	if err != nil {
		return err
	}
	if v.UUID != m.UUID {
		return fmt.Errorf("%s has the volume %s here, not %s: it is another disk", m.Disk, v.UUID, m.UUID)
	}
	if err := os.MkdirAll(m.Path, 0o755); err != nil {
		return err
	}
	tellUdev(ctx, m.Disk)
	if err := addToFstab(ctx, m); err != nil {
		return err
	}
	if unit.HasSystemd() {
		if err := run(ctx, "systemctl", "daemon-reload"); err != nil {
			return err
		}
	}
	now, err := lookAtMountPoint(m.Path)
	if err != nil || now.Device != "" {
		return err
	}
	return run(ctx, "mount", m.Path)
}

// tellUdev has udev look at a disk again: it sees only what its own machine writes, and systemd waits
// for a UUID that udev knows. mount(8) finds the volume without it, so a failure does no harm.
func tellUdev(ctx context.Context, disk string) {
	if _, err := os.Stat("/run/udev/control"); err != nil {
		return // udev does not run, and would never answer
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	_ = run(ctx, "udevadm", "trigger", "--action=change", "--settle", disk)
}

const mostFstab = 1 << 20

func addToFstab(ctx context.Context, m Mounting) error {
	return editFstab(ctx, func(text string) string {
		for line := range strings.Lines(text) {
			if fields := fieldsOf(line); fields != nil && fields[1] == m.Path {
				return text
			}
		}
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		return text + FstabLine(m) + "\n"
	})
}

// FstabLine returns the line of a volume.
func FstabLine(m Mounting) string {
	id := strings.ToLower(m.UUID)
	return fmt.Sprintf("UUID=%s-%s-%s-%s-%s %s ocfs2 _netdev 0 0", id[:8], id[8:12], id[12:16], id[16:20], id[20:], escape.Replace(m.Path))
}

// Proof is a file that one node writes and all read.
type Proof struct {
	Path, Text string
	Remove     bool
}

// Write writes the file, or removes it.
func Write(_ context.Context, p Proof) error {
	if p.Remove {
		return os.Remove(p.Path)
	}
	return os.WriteFile(p.Path, []byte(p.Text), 0o600)
}

// Check reads it.
func Check(_ context.Context, p Proof) error {
	text, err := os.ReadFile(p.Path)
	if err == nil && string(text) != p.Text {
		err = fmt.Errorf("%s does not have what another node has written", p.Path)
	}
	return err
}

// run runs a command. Its error has what the command said.
func run(ctx context.Context, words ...string) error {
	return finish(exec.CommandContext(ctx, words[0], words[1:]...))
}

func finish(cmd *exec.Cmd) error {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
