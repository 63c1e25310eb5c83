// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestUnreachablePeer takes a node down while another one beats that it cannot talk to. To
// join a domain then takes the kernel a minute, and nobody who stops may wait for who does.
func TestUnreachablePeer(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Online(t, c)
	rig.Format(c)
	n, peer, tool := c.Node(0), c.Node(1), rig.Tool(t, "o2cb_ctl")
	peer.MustRun(tool, "heartbeat", "start", c.Disk(0))
	right := rig.Config(c)
	for i, tt := range []struct{ name, config string }{
		{"an address with a typing error", strings.Replace(right, "10.9.0.2", "10.9.0.22", 1)},
		{"a number that the other one does not know", strings.Replace(right, "number = 0", "number = 3", 1)},
		{"dropped packets", right},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if i > 0 {
				rig.Soak(t) // CI runs the first cause
			}
			n.MustRun(tool, "offline")
			n.WriteFile(rig.ConfigPath, []byte(tt.config), 0o644)
			if tt.config == right {
				c.Cut(0, 1)
			}
			for _, stop := range []string{"heartbeat stop " + c.Disk(0) + " && TOOL offline && TOOL unload", "service force-offline && TOOL service stop"} {
				n.MustRun(tool, "online")
				rig.Hasten(n)
				n.MustRun(tool, "heartbeat", "start", c.Disk(0))
				look := n.Start(lab.Command{Args: []string{tool, "status"}}) // compares the configurations
				n.MustShell("sleep 1")
				began := time.Now()
				n.MustShell(strings.ReplaceAll("TOOL "+stop, "TOOL", tool))
				took := time.Since(began)
				t.Logf("%s: %v", stop, took.Round(10*time.Millisecond))
				if took > wait {
					t.Errorf("%s took %v", stop, took)
				}
				look.Wait()
			}
		})
	}
	peer.MustShell(fmt.Sprintf("%s heartbeat stop %s", tool, c.Disk(0)))
}

// wait is less than the minute that the kernel waits for a node that does not answer. The stops
// take two seconds, and half of this on a machine that is very busy.
const wait = 55 * time.Second
