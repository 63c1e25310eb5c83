// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// These texts identify the blocks of "Back up and restore a volume" in docs/operate.md.
const (
	savesFiles    = "-C /srv/data --acls --xattrs --sparse -czf"
	restoresFiles = "-xzf /var/backups/data.tar.gz"
	savesImage    = "gzip </dev/sde1"
	readsSnapshot = "mount -t ocfs2 /dev/sde1"
	restoresImage = "dd of=/dev/sdb1"
	startsAgain   = "service o2cb start"
)

// prepareBackupStep does what the page describes in words before a block, and changes the file that a restore must bring back.
// The third disk is the snapshot, and the third node is outside the cluster.
func prepareBackupStep(c *lab.Cluster, b Block) {
	alpha, beta, delta := c.Node(0), c.Node(1), c.Node(2)
	switch {
	case strings.Contains(b.Text, savesFiles):
		alpha.MustRun("mkdir", "-p", "/var/backups")
		beta.MustShell("echo monday >/srv/data/book && chown 7:8 /srv/data/book")
	case strings.Contains(b.Text, restoresFiles):
		beta.MustShell("rm /srv/data/book && touch /srv/data/newer")
	case strings.Contains(b.Text, savesImage):
		alpha.MustShell("fsfreeze --freeze /srv/data 2>&1 | grep 'Operation not supported'")
		beta.MustShell("echo tuesday >/srv/data/book && sync")
		alpha.MustRun("sync")
		// The volume is idle, so this copy is as good as an atomic one.
		delta.MustShell("mkdir -p /var/backups && dd bs=1M iflag=direct oflag=direct if=" + c.Disk(0) + " of=" + c.Disk(2))
		beta.MustShell("echo wednesday >/srv/data/book && touch /srv/data/too-new")
	case strings.Contains(b.Text, restoresImage):
		alpha.WriteFile("/var/backups/data.img.gz", delta.Pull("/var/backups/data.img.gz"), 0o600)
	}
}

// checkBackupStep checks what the page promises after a block.
func checkBackupStep(c *lab.Cluster, b Block) {
	alpha, beta := c.Node(0), c.Node(1)
	switch {
	case strings.Contains(b.Text, restoresFiles):
		beta.MustShell("cd /srv/data && grep -x monday book && stat -c %u:%g book | grep -x 7:8 && ls newer")
		alpha.MustShell("stat -c %a /var/backups/data.tar.gz | grep -x 600")
	case strings.Contains(b.Text, readsSnapshot):
		alpha.MustShell("tar -xzOf /var/backups/data.tar.gz ./book | grep -x tuesday && grep -x wednesday /srv/data/book")
		alpha.MustShell("o2cb_ctl heartbeat status --json | jq -e 'length == 1' && ! o2cb_ctl status --json | grep volume-ambiguous")
	case strings.Contains(b.Text, startsAgain):
		for _, n := range []*lab.Node{alpha, beta} {
			n.MustShell("grep -x tuesday /srv/data/book && test ! -e /srv/data/too-new")
		}
	}
}
