// SPDX-License-Identifier: Apache-2.0

package users

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// shopUser is the number of the user in the recipe of docs/security.md.
const shopUser = 4711

// testLocksWithoutRoot gives one domain to a user by hand, which works without O2CB_LOCK_GROUP.
func testLocksWithoutRoot(t *testing.T, c *lab.Cluster) {
	script := fmt.Sprintf(`set -e
		echo shop:x:%d:%[1]d::/:/bin/sh >>/etc/passwd
		chmod 0755 /dlm
		mkdir -p /dlm/shop /run/o2cb/dlm
		touch /run/o2cb/dlm/shop
		chown shop /dlm/shop /run/o2cb/dlm/shop`, shopUser)
	for _, n := range c.Nodes() {
		n.MustShell(script)
	}
	lock := func(user int, args string) string {
		return fmt.Sprintf("exec setpriv --reuid=%d --regid=%[1]d --clear-groups %s lock %s", user, rig.Tool(t, "o2cb_ctl"), args)
	}
	p := c.Node(0).Start(lab.Command{Args: []string{"sh", "-c", lock(shopUser, "shop test -- sh -c 'echo held; sleep 1000'")}})
	p.WaitLine("held")
	if r := c.Node(1).Shell(lock(shopUser, "--nonblock --grace 0 -E 9 shop test true")); r.Status != 9 {
		t.Errorf("the other node is not refused: status %d, %s", r.Status, r.Stderr)
	}
	end(p)
	c.Node(1).MustShell(lock(shopUser, "shop test true"))
	if r := c.Node(0).RunSelf("lease"); r.Status != 0 {
		t.Errorf("the user gets no lease: %s", r.Stderr)
	}
	if r := c.Node(0).Shell(lock(shopUser+1, "shop other true")); r.Status == 0 || !strings.Contains(r.Stderr, "permission denied") {
		t.Errorf("another user: status %d, %s", r.Status, r.Stderr)
	}
	for _, n := range c.Nodes() {
		n.MustShell("chmod 0700 /dlm")
	}
}

// playLease takes and resigns a lease as the user of the recipe.
func playLease([]string) int {
	ctx := context.Background()
	if err := errors.Join(syscall.Setgid(shopUser), syscall.Setuid(shopUser)); err != nil {
		return rig.ExitStatus(err)
	}
	d, err := libo2dlm.Join(ctx, "shop", nil)
	if err != nil {
		return rig.ExitStatus(err)
	}
	defer d.Close()
	lease := d.Lease("leader", nil)
	if err := lease.Campaign(ctx, nil); err != nil {
		return rig.ExitStatus(err)
	}
	return rig.ExitStatus(lease.Resign(ctx))
}

// testFileLocks shows what docs/programs.md warns of: an fcntl lock holds on one node, and flock on all.
func testFileLocks(t *testing.T, c *lab.Cluster) {
	here, there := c.Node(0), c.Node(1)
	for _, n := range c.Nodes() {
		n.MustShell("echo " + rig.Tool(t, "ocfs2_hb_ctl") + " >/proc/sys/fs/ocfs2/nm/hb_ctl_path; mount -t ocfs2 " + c.Disk(0) + " /mnt")
	}
	fcntl := here.StartSelf("fcntl", "/mnt/database", "hold")
	fcntl.WaitLine("held")
	if a, b := here.RunSelf("fcntl", "/mnt/database"), there.RunSelf("fcntl", "/mnt/database"); a.Status != 1 || b.Status != 0 {
		t.Errorf("a second fcntl lock: status %d on the same node, %d on the other: %s", a.Status, b.Status, b.Stderr)
	}
	flock := here.Start(lab.Command{Args: []string{"flock", "--no-fork", "/mnt/lock", "sh", "-c", "echo held; exec sleep 1000"}})
	flock.WaitLine("held")
	if r := there.Run("flock", "-n", "-E", "9", "/mnt/lock", "true"); r.Status != 9 {
		t.Errorf("a second flock on the other node: status %d, %s", r.Status, r.Stderr)
	}
	end(fcntl, flock)
	there.MustShell("flock /mnt/lock true && umount /mnt")
	here.MustShell("umount /mnt")
}

// playFcntl tries to lock a whole file with fcntl. With a second argument it keeps the lock.
func playFcntl(args []string) int {
	fd, err := unix.Open(args[0], unix.O_RDWR|unix.O_CREAT, 0o600)
	if err == nil {
		err = unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	}
	if err == nil && len(args) > 1 {
		fmt.Println("held")
		for {
			_ = unix.Pause()
		}
	}
	return rig.ExitStatus(err)
}
