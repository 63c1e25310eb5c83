// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// occupy listens on all ports that only root can bind, until it is killed.
func occupy([]string) int {
	for port := 1; port < 1024; port++ {
		l, err := net.Listen("tcp", fmt.Sprintf(":%d", port))
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer l.Close()
	}
	fmt.Println("occupied")
	time.Sleep(time.Hour)
	return 0
}

var admitCommand = regexp.MustCompile(`clnbd admit \S+ \S+`)

// admit waits for a refusal, and types the command that the status and the log name. It returns the command that
// undoes that.
func (m *machine) admit() (undo string) {
	m.t.Helper()
	m.await("the status names the command", "clnbd status | grep 'clnbd admit'")
	command := admitCommand.FindString(m.clnbd(0, "status"))
	m.await("the log names it too", "grep -F '"+command+"' /tmp/clnbd.log")
	_, undo, _ = strings.Cut(m.MustShell(command).Stdout, "type: ")
	if said := m.clnbd(0, "status"); admitCommand.MatchString(said) {
		m.t.Errorf("after %s: %s", command, said)
	}
	return undo
}

func (m *machine) restartServer() {
	m.t.Helper()
	m.clnbd(0, "stop", "server", "data")
	m.clnbd(0, "start", "server", "data")
}

// TestRootOnly: once a machine runs this version's client, the server refuses the ports that its users can bind.
// Each client that needs such a port works after the command that the server names.
func TestRootOnly(t *testing.T) {
	releases := rig.Releases(t)
	old, today := rig.BuildRelease(t, releases[len(releases)-1]).Program, rig.Tool(t, "o2cb_ctl")
	c, machines := start(t, 2)
	client, server := machines[0], machines[1]
	server.MustShell("umask 022; touch " + image)
	server.serve(c, "16M")
	server.MustShell("test $(stat -c %a " + image + ") = 600")

	client.use(old)
	client.attach(server, "-t 5")
	client.expect("beside a client of the last release", "admitted", server.Addr())
	end := client.write("0")
	client.use(today)
	server.await("the server knows the new client", "test -e "+image+".clients/"+client.Addr()+".root")
	client.expect("after the upgrade", "refused", server.Addr())
	end()
	if d := client.disk(); d.Reattached != 0 {
		t.Errorf("the upgrade has closed the connection: %+v", d)
	}
	client.clnbd(0, "detach", "data")
	server.restartServer()
	client.expect("after a restart of the server", "refused", server.Addr())
	client.clnbd(0, "attach", "data")

	// A second client at the same address has the last release. The first one does not end its admission.
	client.Push(old, "/tmp/clnbd")
	client.WriteFile("/tmp/second.conf", []byte("client second /dev/nbd1 "+server.Addr()+" 10809\n"), 0o644)
	const second = "/tmp/clnbd -c /tmp/second.conf --dir /run/second "
	client.Start(lab.Command{Args: strings.Fields(second + "-d")})
	client.await("the second client is refused", second+"status | grep refused")
	undo := server.admit()
	client.MustShell(second + "attach || true")
	client.await("the second client has the disk", second+"status")
	client.clnbd(0, "detach", "data")
	client.clnbd(0, "attach", "data")
	client.MustShell(second + "detach second && " + second + "attach && " + second + "detach second")
	server.MustShell(undo)
	client.expect("after "+undo, "refused", server.Addr())

	// The client finds no free port.
	client.clnbd(0, "detach", "data")
	server.restartServer() // so that its status and its limit on messages forget the refusals
	occupier := client.StartSelf("occupy")
	occupier.WaitLine("occupied")
	client.clnbd(4, "attach", "data")
	undo = server.admit()
	client.await("the disk is attached from an ordinary port", "clnbd attach")
	occupier.Kill(syscall.SIGKILL)
	server.MustShell(undo)

	// The machine goes back to nbd-client.
	client.clnbd(0, "detach", "data")
	server.restartServer()
	stock := "nbd-client -N data " + server.Addr() + " " + device
	client.MustShell("! " + stock)
	server.admit()
	client.MustShell(stock + " && dd if=" + device + " of=/dev/null count=1 iflag=direct && nbd-client -d " + device)
}
