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

// TestRootOnly: once a machine runs clnbd's client, the server refuses the ports that its users can bind.
// Each client that needs such a port works after the command that the server names.
func TestRootOnly(t *testing.T) {
	c, machines := start(t, 2)
	client, server := machines[0], machines[1]
	server.MustShell("umask 022; touch " + image)
	server.serve(c, "16M")
	server.MustShell("test $(stat -c %a " + image + ") = 600")

	const otherDevice = "/dev/nbd1"
	stock := "nbd-client -N data " + server.Addr() + " " + otherDevice
	read := "dd if=" + otherDevice + " of=/dev/null count=1 iflag=direct"
	const disconnect = "nbd-client -d " + otherDevice
	client.MustShell(stock)
	client.expect("beside nbd-client", "admitted", server.Addr())
	client.attach(server, "-t 5")
	server.await("the server knows the new client", "test -e "+image+".clients/"+client.Addr()+".root")
	client.expect("beside clnbd", "refused", server.Addr())
	client.MustShell(read + " && " + disconnect) // a connection from before stays open
	client.clnbd(0, "detach", "data")
	server.restartServer()
	client.expect("after a restart of the server", "refused", server.Addr())
	client.clnbd(0, "attach", "data")

	// nbd-client is a second client at the same address. The first one does not end its admission.
	client.MustShell("! " + stock)
	undo := server.admit()
	client.await("nbd-client is admitted", stock)
	client.MustShell(read)
	client.clnbd(0, "detach", "data")
	client.clnbd(0, "attach", "data")
	client.MustShell(disconnect)
	client.await("nbd-client connects again", stock)
	client.MustShell(read + " && " + disconnect)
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
	client.MustShell("! " + stock)
	server.admit()
	client.MustShell(stock + " && " + read + " && " + disconnect)
}
