// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// awaitResult waits until the last line of "locker keys" in a unit begins with a text.
func awaitResult(t *testing.T, n *lab.Node, unit, text string) {
	t.Helper()
	log := "journalctl -o cat -u " + unit
	rig.Await(t, n, "keys are "+text, log+" | grep '^granted\\|^refused' | tail -n 1 | grep '^"+text+"'", log+" | head -n 40")
}

// The guide's container has Podman's default limit of tasks, and gets new keys while the other node is dead.
func TestContainerBesideDeadNode(t *testing.T) {
	rig.Soak(t)
	c := bootCluster(t, 2)
	n := c.Node(0)
	c.Node(1).MustRun(locker, "release", "shop", "0s")
	n.MustShell(`tar -C /usr/local/bin -cf /tmp/image.tar locker && podman import --change 'CMD ["/locker", "keys", "shop", "50"]' /tmp/image.tar localhost/mailer`)
	unit := regexp.MustCompile(`--pids-limit \d+|Restart=always`).ReplaceAllString(block(t, "ini", "podman run"), "")
	n.WriteFile("/etc/systemd/system/mailer.service", []byte(unit), 0o644)
	n.MustShell("systemctl start mailer")
	awaitResult(t, n, "mailer", "granted")

	c.Node(1).PowerOff()
	cut := time.Now()
	awaitResult(t, n, "mailer", "refused.*limit of 2048 threads")
	t.Logf("refused after %v", time.Since(cut).Round(time.Second))
	awaitResult(t, n, "mailer", "granted")
	threads := n.MustShell("grep Threads /proc/$(pgrep -x locker)/status").Stdout
	t.Logf("granted after %v; %s", time.Since(cut).Round(time.Second), strings.TrimSpace(threads))
	booted.Await(t, n, "test $(grep -ls dlmfs_ /proc/$(pgrep -x locker)/task/*/stack | wc -l) -lt 50")
	n.MustShell("systemctl is-active mailer")
}
