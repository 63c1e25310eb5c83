// SPDX-License-Identifier: Apache-2.0

// Package supervision defines what the supervisor passes to its managers of disks and servers: its
// configuration, its time limits, and the selection of a request. It also defines their reports.
package supervision

import (
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
)

// Config is a clnbd.Config with its defaults filled in.
type Config struct {
	File, Dir, Root string
	Log             logrus.FieldLogger
	Timing          Timing
}

// Timing has the intervals and timeouts of a supervisor. Only tests change them.
type Timing struct {
	Poll      time.Duration // between periodic checks of connections, identities and servers
	Retry     time.Duration // between attempts to reach a server
	SlowRetry time.Duration // between attempts after a refusal, and between starts of a server
	Response  time.Duration // for a server to accept a connection or to reply, without the round trips
	Drain     time.Duration // the minimum from the end of the kernel's connection until it gets the next one
	Exit      time.Duration // for a server's process to exit, or for a client's last write to complete
}

// DefaultTiming is the timing outside of tests.
//
// After a reset, the last packets of a connection may still be in flight, and the server may be about to
// write their data. A Drain of two seconds was enough on a network that delayed packets by one second.
var DefaultTiming = Timing{Poll: 5 * time.Second, Retry: time.Second, SlowRetry: 5 * time.Second, Response: 5 * time.Second,
	Drain: 2 * time.Second, Exit: 10 * time.Second}

// Limits of the control sockets.
const (
	SocketTimeout = 10 * time.Second // for reading a request, and for writing its reply
	StartTimeout  = 30 * time.Second // how long a start waits for the first result of a disk or a server
	MaxRequest    = 4 << 10          // bytes of a request to the supervisor or the relay
)

// The values of Selection.Kind, as in clnbd.Kind.
const (
	Disks   = "client"
	Servers = "server"
)

// Selection names the disks and servers to which a request applies. An empty field matches all.
type Selection struct{ Kind, ID string }

// HasDisk reports whether the selection includes a disk.
func (s Selection) HasDisk(id string) bool { return s.has(Disks, id) }

// HasServer reports whether the selection includes a server.
func (s Selection) HasServer(id string) bool { return s.has(Servers, id) }

func (s Selection) has(kind, id string) bool {
	kindMatches := s.Kind == "" || s.Kind == kind
	idMatches := s.ID == "" || s.ID == id
	return kindMatches && idMatches
}

// JoinLines joins the texts that are not empty, for a report.
func JoinLines(lines ...string) string {
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}
