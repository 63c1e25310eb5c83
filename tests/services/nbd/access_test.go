// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// request asks a server for its disk: request ADDRESS... It prints "admitted" or "refused" for each.
func request(args []string) int {
	for _, address := range args {
		conn, err := net.Dial("tcp", net.JoinHostPort(address, "10809"))
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		_, err = nbdclient.Negotiate(conn, "data")
		_ = conn.Close()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			fmt.Println("refused")
		} else {
			fmt.Println("admitted")
		}
	}
	return 0
}

// expect checks the answers that a machine gets at addresses of the server.
func (m *machine) expect(when, want string, addresses ...string) {
	m.t.Helper()
	if r := m.RunSelf("request", addresses...); strings.Join(strings.Fields(r.Stdout), " ") != want {
		m.t.Errorf("%s: %s at %s: %q, want %s: %s", when, m.Name(), addresses, r.Stdout, want, r.Stderr)
	}
}

// TestAllow: the server admits the clients of --allow and no others, on every kind of socket.
func TestAllow(t *testing.T) {
	_, machines := start(t, 2)
	client, server := machines[0], machines[1]
	server.MustRun("truncate", "-s", "16M", image)
	line := func(options string) { server.configure("server data 10809 " + image + " " + options) }
	server.configure()
	server.supervise()
	for i, m := range machines {
		m.MustRun("ip", "addr", "add", fmt.Sprintf("fd00::%d/64", i+1), "dev", "vec0", "nodad")
	}
	both := " --listen " + server.Addr() + ",fd00::2"
	for _, c := range []struct{ v6only, options, want string }{
		{"0", "192.0.2.0/24,fd00::/64", "refused admitted"},
		{"0", "192.0.2.0/24 --listen ::", "refused refused"},
		{"0", "10.9.0.0/24,fd01::/64", "admitted refused"},
		{"0", client.Addr() + ",fd00::1", "admitted admitted"},
		{"0", "0.0.0.0/0 --listen ::", "admitted refused"},
		{"0", "::/0", "refused admitted"},
		{"0", "10.9.0.0/24" + both, "admitted refused"},
		{"0", "0.0.0.0/0" + both, "admitted refused"},
		{"0", "192.0.2.0/24,fd00::1" + both, "refused admitted"},
		{"1", "10.0.0.0/8,fd00::/64", "admitted admitted"},
		{"1", "192.0.2.0/24,fd01::/64", "refused refused"},
	} {
		server.MustRun("sysctl", "net.ipv6.bindv6only="+c.v6only)
		line("--allow " + c.options)
		server.clnbd(0, "start")
		client.expect("bindv6only="+c.v6only+", --allow "+c.options, c.want, server.Addr(), "fd00::2")
		server.clnbd(0, "stop")
	}
}

// TestRevoke: access that is taken away ends, and the other client notices nothing.
func TestRevoke(t *testing.T) {
	c, machines := start(t, 3, lab.Disk("data", "16M"))
	kept, removed, server := machines[0], machines[1], machines[2]
	server.MustShell("dmsetup --noudevsync create data --table '0 32768 linear " + c.Disk(0) + " 0' && dmsetup mknodes")
	allow := func(options string) { server.configure("server data 10809 /dev/mapper/data --allow " + options) }
	// A removed client connects again and is refused, so only the connections from before count.
	remember := func() { server.MustShell("ss -Htn state established | awk '{ print $4 }' >/tmp/before") }
	connected := func(m *machine) bool {
		return server.Shell("ss -Htn state established dst "+m.Addr()+" | grep -wFf /tmp/before").Status == 0
	}
	allow("10.9.0.0/24")
	server.supervise()
	server.await("the server runs", "clnbd status")
	kept.attach(server, "-t 600")
	removed.attach(server, "-t 600")
	writer := kept.StartSelf("write", device, "0")
	writer.WaitLine("writing")

	remember()
	allow(kept.Addr() + " -r")
	if said := server.clnbd(4, "start"); !strings.Contains(said, "still accepts writes") || connected(removed) {
		t.Errorf("connected: %t; %s", connected(removed), said)
	}
	server.clnbd(4, "status")
	removed.expect("after its removal", "refused", server.Addr())
	allow("10.9.0.0/24")
	server.clnbd(0, "start")
	removed.await("the disk is attached again", "clnbd status && clnbd status --json | jq -e '.disks[0].reattached == 1'")
	writer.Kill(syscall.SIGTERM)
	if r := writer.Wait(); r.Status != 0 {
		t.Errorf("%s%s", r.Stderr, kept.explain())
	}

	// A write that waits for the disk cannot be cancelled.
	removed.MustRun("dd", "if="+device, "of=/dev/null", "count=1") // the first open reads the partition table
	server.MustRun("dmsetup", "--noudevsync", "suspend", "data")
	removed.Start(lab.Command{Args: []string{"dd", "if=/dev/zero", "of=" + device, "bs=4096", "seek=3000", "count=1", "oflag=direct"}})
	removed.await("the write is sent", "awk '{ exit $2 == 0 }' /sys/block/nbd0/inflight")
	removed.await("the write has arrived", "ss -Htn state established | awk '$2 > 0 { exit 1 }'")
	server.await("the server has read it", "ss -Htn state established dst "+removed.Addr()+" | awk '$1 > 0 { exit 1 }'")
	server.await("the write waits for the disk", "grep -w D /proc/$(cat /run/clnbd/server-data.pid)/task/*/stat")
	remember()
	allow(kept.Addr())
	if said := server.clnbd(1, "start"); !strings.Contains(said, "the requests of "+removed.Addr()) {
		t.Error(said)
	}
	server.clnbd(4, "status")
	server.MustRun("dmsetup", "--noudevsync", "resume", "data")
	server.await("the write has ended", "clnbd status")
	if d := kept.disk(); connected(removed) || !connected(kept) || d.State != "attached" || d.Reattached != 0 {
		t.Errorf("the removed client is connected: %t; the other one: %+v", connected(removed), d)
	}

	ended := func(when string) {
		if r := server.Shell("ss -Htanp sport = 10809 | grep users:"); r.Status != 1 {
			t.Errorf("%s: %s%s", when, r.Stdout, r.Stderr)
		}
	}
	server.clnbd(0, "stop", "server", "data")
	ended("after the stop")

	// Another node may serve the disk as soon as clnbd serve has exited.
	allow(kept.Addr() + " --group disk")
	// clinit runs a table with a rule that it does not understand, so clnbd serve has to accept that too.
	server.WriteFile("/etc/cltab", []byte("disk:data:run,:respawn:clnbd serve data\n:::cluster:disk\n:::only:disk,web=node0\n"), 0o644)
	serve := server.Start(lab.Command{Args: []string{"env", "CLINIT_GROUP=disk", "clnbd", "serve", "data"}})
	kept.await("the disk is attached again", "clnbd status && clnbd status --json | jq -e '.disks[0].reattached == 1'")
	serve.Kill(syscall.SIGKILL)
	serve.Wait()
	ended("after SIGKILL for clnbd serve")
}
