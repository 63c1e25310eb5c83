// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPowerCut: the server's machine loses its power while a client writes and never calls fsync. Each
// write that was acknowledged is there afterwards. Another machine has the same disk and serves it, and
// is not used instead: its memory can have old data. With O2CB_SOAK there are ten cuts.
func TestPowerCut(t *testing.T) {
	cuts := 1
	if rig.Soaking() {
		cuts = 10
	}
	c, machines := start(t, 3, lab.Disk("data", "96M"))
	client, server, other := machines[0], machines[1], machines[2]
	serve := func(m *machine) {
		m.configure(fmt.Sprintf("server data 10809 %s --allow %s", c.Disk(0), client.Addr()))
		m.supervise()
		m.await("the server runs", "clnbd status")
	}
	serve(server)
	serve(other)
	client.configure(fmt.Sprintf("client data %s %s,%s 10809 -t 5", device, server.Addr(), other.Addr()))
	client.supervise()
	client.await("the second server is noticed", "clnbd status | grep -q '"+other.Addr()+":10809 is not used: this address belongs to a different machine'")
	writer := client.StartSelf("write", device, "0")
	writer.WaitLine("writing")
	for range cuts {
		before := client.disk().Reattached
		time.Sleep(3 * time.Second) // of writes
		server.PowerOff()
		client.await("the second server is refused", "clnbd status | grep -q '"+other.Addr()+":10809: this address belongs to a different machine'")
		server.Boot()
		server.install()
		serve(server)
		rig.Until(t, "another connection", func() bool {
			d := client.disk()
			return d.Reattached > before && d.State == "attached" && d.Route == server.Addr()+":10809"
		})
	}
	time.Sleep(time.Second) // of writes over what the cut has left
	writer.Kill(syscall.SIGTERM)
	r := writer.Wait()
	if r.Status != 0 {
		t.Errorf("%s%s\n%s", r.Stdout, r.Stderr, client.explain())
	}
	t.Logf("%d power cuts: %s", cuts, strings.TrimSpace(r.Stdout))
}
