// SPDX-License-Identifier: Apache-2.0

// Package legacy controls an nbd-server that an earlier version of clnbd has started, until its last
// process has ended.
//
// The first process of nbd-server listens, and forks one process for each connection. These continue to
// serve when the first one is killed. So clnbd's own server can take the port without ending a connection.
package legacy

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// Server is the nbd-server of one line. It need not exist.
type Server struct {
	Root  string // where procfs is
	Files string // the path of its files, without .conf, .pid or .allow
}

func (s Server) processes() ([]process, error) { return findAll(s.Root, s.Files+".conf") }

func (s Server) sockets() ([]socket, error) {
	all, err := s.processes()
	if err != nil {
		return nil, err
	}
	return sockets(all)
}

// Exists reports whether the server may have a process.
func (s Server) Exists() bool {
	all, err := s.processes()
	return err != nil || len(all) > 0
}

func (s Server) first() (process, bool) {
	number, _ := smallfile.Read(s.Files + ".pid") // without the file there is no number
	pid, err := strconv.Atoi(number)
	if err != nil || pid <= 0 {
		return process{}, false
	}
	return find(s.Root, s.Files+".conf", pid)
}

// PID returns the ID of the first process, or 0.
func (s Server) PID() int {
	if p, ok := s.first(); ok {
		return p.pid
	}
	return 0
}

// Group returns the group of clinit whose line has started the first process, or "".
func (s Server) Group() string {
	p, ok := s.first()
	if !ok {
		return ""
	}
	environment, _ := os.ReadFile(p.dir + "/environ") // empty if it has just exited
	for variable := range strings.SplitSeq(string(environment), "\x00") {
		if group, found := strings.CutPrefix(variable, "CLINIT_GROUP="); found {
			return group
		}
	}
	return ""
}

// Clients returns the addresses that have a connection, sorted.
func (s Server) Clients() []netip.Addr {
	all, _ := s.sockets() // the list is for a report
	var clients []netip.Addr
	for _, c := range all {
		if !c.listening {
			clients = append(clients, c.client)
		}
	}
	slices.SortFunc(clients, netip.Addr.Compare)
	return slices.Compact(clients)
}

// ReleasePort kills the processes that listen. The connections continue.
func (s Server) ReleasePort(timeout time.Duration) error {
	first, ok := s.first()
	if ok {
		if err := end([]process{first}, timeout); err != nil {
			return err
		}
	}
	// A process that was just forked still has the port.
	return s.endIf(timeout, func(c socket) bool { return c.listening })
}

// Stop kills all processes. It repeats the search, because the first process forks until it is dead.
func (s Server) Stop(timeout time.Duration) error {
	for {
		all, err := s.processes()
		if err != nil || len(all) == 0 {
			return err
		}
		if err := end(all, timeout); err != nil {
			return err
		}
	}
}

// Allow ends the connections of clients that are not in the list, and has the first process refuse them.
func (s Server) Allow(list allow.List, timeout time.Duration) error {
	var unwritten error
	first := s.PID() // it holds a connection only until it has forked
	if first != 0 {
		unwritten = s.writeList(list) // before the kill, so that the client cannot connect again
	}
	return errors.Join(unwritten, s.endIf(timeout, func(c socket) bool {
		return !c.listening && c.owner.pid != first && !list.Contains(c.client)
	}))
}

// writeList writes the list in the form that the server's sockets need. The configuration does not always
// tell which it has: for "::, 0.0.0.0" that depends on the machine's addresses and on net.ipv6.bindv6only.
func (s Server) writeList(list allow.List) error {
	all, failed := s.sockets()
	listens := func(on func(netip.Addr) bool) bool {
		return slices.ContainsFunc(all, func(c socket) bool { return c.listening && on(c.local) })
	}
	kind := allow.Separate
	switch {
	case !listens(netip.Addr.Is4) || listens(netip.Addr.Is4In6):
		kind = allow.IPv6 // also the safe form if the sockets are unknown
	case !listens(netip.Addr.Is6):
		kind = allow.IPv4
	}
	if err := smallfile.Write(s.Files+".allow", []byte(list.Text(kind)), 0o600); err != nil {
		return fmt.Errorf("write the list of clients: %w", err)
	}
	return failed
}

// endIf kills the processes that have a matching socket.
func (s Server) endIf(timeout time.Duration, matches func(socket) bool) error {
	all, err := s.sockets()
	if err != nil {
		return err
	}
	var owners []process
	for _, c := range all {
		if matches(c) {
			owners = append(owners, c.owner)
		}
	}
	return end(owners, timeout)
}

// end kills processes. The error names those that remain, with their clients.
func end(all []process, timeout time.Duration) error {
	left, err := kill(all, timeout)
	if len(left) == 0 {
		return nil
	}
	open, _ := sockets(left) // the IDs are enough to act on
	var names []string
	for _, p := range left {
		name := fmt.Sprintf("process %d", p.pid)
		if i := slices.IndexFunc(open, func(c socket) bool { return c.owner == p && !c.listening }); i >= 0 {
			name += fmt.Sprintf(" (client %s)", open[i].client)
		}
		names = append(names, name)
	}
	return errors.Join(fmt.Errorf("SIGKILL has not ended %s of nbd-server: check whether its disk hangs, then repeat the command",
		strings.Join(slices.Compact(names), ", ")), err)
}

// Settings returns the line with which the server runs. What its files do not say is taken from current,
// the line in the configuration.
func (s Server) Settings(current config.Server) (config.Server, error) {
	conf, err := os.ReadFile(s.Files + ".conf")
	if err != nil {
		return current, err
	}
	line, ok := parse(string(conf), current)
	if !ok {
		return current, fmt.Errorf("%s.conf is not a configuration of nbd-server", s.Files)
	}
	list, _ := os.ReadFile(s.Files + ".allow") // without it no client is known to be allowed
	line.Allow = allow.Parse(string(list))
	return line, nil
}

// parse reads a configuration of nbd-server as any version of clnbd has written it.
func parse(conf string, current config.Server) (config.Server, bool) {
	settings := make(map[string]string)
	for text := range strings.Lines(conf) {
		if name, value, found := strings.Cut(strings.TrimSuffix(text, "\n"), " = "); found {
			settings[name] = value
		}
	}
	unescape := strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r").Replace // GKeyFile of GLib
	line := current
	line.Port, _ = strconv.Atoi(settings["port"]) // 0 is refused below
	line.Resource, line.TLS = unescape(settings["exportname"]), unescape(settings["keyfile"])
	line.ReadOnly = settings["readonly"] == "true"
	if sync, found := settings["sync"]; found { // the first version did not know --cache
		line.Cache = sync != "true"
	}
	line.Listen = nil
	// These two were written for a line without --listen.
	if listen := settings["listenaddr"]; len(current.Listen) > 0 || listen != "0.0.0.0" && listen != "::, 0.0.0.0" {
		for word := range strings.SplitSeq(listen, ", ") {
			address, err := netip.ParseAddr(word)
			if err != nil {
				return current, false
			}
			line.Listen = append(line.Listen, address)
		}
	}
	return line, line.Port > 0 && line.Port <= 65535 && line.Resource != ""
}
