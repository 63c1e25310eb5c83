// SPDX-License-Identifier: Apache-2.0

// Package legacy controls an nbd-server that an earlier version of clnbd has started, until its last
// process has ended.
//
// The first process of nbd-server listens, and forks one process for each connection. These continue to
// serve when the first one is killed. So clnbd's own server can take the port without ending a connection.
package legacy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
	"github.com/o2cb-go/o2cb/init/clnbd/tcp"
	"github.com/o2cb-go/o2cb/internal/procfs"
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

// Exists reports whether the server has a process. It also returns true if the processes cannot be listed.
func (s Server) Exists() bool {
	all, err := s.processes()
	return err != nil || len(all) > 0
}

// listener returns the first process, which listens.
func (s Server) listener() (process, bool) {
	number, _ := smallfile.Read(s.Files + ".pid") // without the file there is no number
	pid, err := strconv.Atoi(number)
	if err != nil || pid <= 0 {
		return process{}, false
	}
	return find(s.Root, s.Files+".conf", pid)
}

// PID returns the ID of the first process, or 0.
func (s Server) PID() int {
	if p, ok := s.listener(); ok {
		return p.pid
	}
	return 0
}

// Group returns the group of clinit whose line has started the first process, or "".
func (s Server) Group() string {
	p, ok := s.listener()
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
	first, ok := s.listener()
	if ok {
		if err := killAll([]process{first}, timeout); err != nil {
			return err
		}
	}
	// A process that was just forked still has the port.
	return s.killIf(timeout, func(c socket) bool { return c.listening })
}

// Stop kills all processes. It repeats the search, because the first process forks until it is dead.
func (s Server) Stop(timeout time.Duration) error {
	for {
		all, err := s.processes()
		if err != nil || len(all) == 0 {
			return err
		}
		if err := killAll(all, timeout); err != nil {
			return err
		}
	}
}

// Allow ends the connections of clients that are not in the list, and makes the first process refuse them.
func (s Server) Allow(list allow.List, timeout time.Duration) error {
	var writeErr error
	first := s.PID() // it holds a connection only until it has forked
	if first != 0 {
		writeErr = s.writeList(list) // before the kill, so that the client cannot connect again
	}
	return errors.Join(writeErr, s.killIf(timeout, func(c socket) bool {
		return !c.listening && c.owner.pid != first && !list.Contains(c.client)
	}))
}

// writeList writes the list in the form that the server's sockets need. The configuration does not always
// determine them: for "::, 0.0.0.0" they depend on the machine's addresses and on net.ipv6.bindv6only.
func (s Server) writeList(list allow.List) error {
	all, failed := s.sockets()
	listens := func(on func(netip.Addr) bool) bool {
		return slices.ContainsFunc(all, func(c socket) bool { return c.listening && on(c.local) })
	}
	// The list needs both forms only if there are sockets of both families.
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

// killIf kills the processes that have a matching socket.
func (s Server) killIf(timeout time.Duration, matches func(socket) bool) error {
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
	return killAll(owners, timeout)
}

// killAll kills processes. The error names those that remain, with their clients.
func killAll(all []process, timeout time.Duration) error {
	remaining, err := kill(all, timeout)
	if len(remaining) == 0 {
		return nil
	}
	open, _ := sockets(remaining) // the IDs are enough to act on
	var names []string
	for _, p := range remaining {
		name := fmt.Sprintf("process %d", p.pid)
		if i := slices.IndexFunc(open, func(c socket) bool { return c.owner == p && !c.listening }); i >= 0 {
			name += fmt.Sprintf(" (client %s)", open[i].client)
		}
		names = append(names, name)
	}
	return errors.Join(fmt.Errorf("SIGKILL has not ended %s of nbd-server: check whether its disk hangs, then repeat the command",
		strings.Join(slices.Compact(names), ", ")), err)
}

// Settings returns the line with which the server runs. Settings that its files lack are taken from current,
// the line in the configuration.
func (s Server) Settings(current config.Server) (config.Server, error) {
	conf, err := os.ReadFile(s.Files + ".conf")
	if err != nil {
		return current, err
	}
	line, ok := parseConf(string(conf), current)
	if !ok {
		return current, fmt.Errorf("%s.conf is not a configuration of nbd-server", s.Files)
	}
	list, _ := os.ReadFile(s.Files + ".allow") // without it no client is known to be allowed
	line.Allow = allow.Parse(string(list))
	return line, nil
}

// parseConf reads a configuration of nbd-server as any version of clnbd has written it.
func parseConf(conf string, current config.Server) (config.Server, bool) {
	settings := make(map[string]string)
	for text := range strings.Lines(conf) {
		if name, value, found := strings.Cut(strings.TrimSuffix(text, "\n"), " = "); found {
			settings[name] = value
		}
	}
	unescape := strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r").Replace // GKeyFile of GLib
	line := current
	line.Port, _ = strconv.Atoi(settings["port"]) // 0 is refused below
	line.Resource = unescape(settings["exportname"])
	line.TLS = unescape(settings["keyfile"])
	line.ReadOnly = settings["readonly"] == "true"
	if sync, found := settings["sync"]; found { // the first version did not know --cache
		line.Cache = sync != "true"
	}
	line.Listen = nil
	// Earlier versions wrote one of these two wildcard values for a line without --listen. Take them literally only
	// if the current line has that option.
	listen := settings["listenaddr"]
	isWildcard := listen == "0.0.0.0" || listen == "::, 0.0.0.0"
	if len(current.Listen) > 0 || !isWildcard {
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

// process is a process of nbd-server.
type process struct {
	pid   int
	dir   string // in /proc
	start string // distinguishes it from a later process with the same ID
}

// findAll returns the processes of this user that run nbd-server with a configuration file.
func findAll(root, conf string) ([]process, error) {
	var all []process
	proc := procfs.New(root)
	err := proc.Each(context.Background(), func(pid int) {
		// The name is checked first: reading the arguments of a process that waits for a disk can block.
		if procfs.Command(proc.Process(pid)) != "nbd-server" {
			return
		}
		if p, ok := find(root, conf, pid); ok {
			all = append(all, p)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list the processes of nbd-server: %w", err)
	}
	return all, nil
}

// find returns the process with an ID, if it belongs to this user and has that configuration file.
func find(root, conf string, pid int) (process, bool) {
	p := process{pid: pid, dir: procfs.New(root).Process(pid)}
	var owner unix.Stat_t
	stat, err := procfs.ReadStat(p.dir)
	if err != nil || unix.Stat(p.dir, &owner) != nil || int(owner.Uid) != os.Geteuid() {
		return process{}, false
	}
	p.start = stat.Start
	for _, thread := range p.threads() {
		line, _ := os.ReadFile(filepath.Join(thread, "cmdline")) // empty while the thread exits
		args := strings.Split(string(line), "\x00")
		// -C is nbd-server's option for its configuration file.
		if i := slices.Index(args, "-C"); i >= 0 && i+1 < len(args) {
			return p, namesFile(args[i+1], conf)
		}
	}
	return process{}, false
}

// namesFile reports whether an argument of nbd-server names the file conf. Earlier versions of clnbd could pass a
// relative path. nbd-server has changed its working directory since, so only the end of such a path can be compared.
func namesFile(arg, conf string) bool {
	return arg == conf || !filepath.IsAbs(arg) && strings.HasSuffix(conf, filepath.Join("/", arg))
}

// threads returns the directories of the threads that have not exited. After SIGKILL, a thread that
// waits for the disk remains, and its write can still arrive there.
func (p process) threads() []string {
	if stat, err := procfs.ReadStat(p.dir); err != nil || stat.Start != p.start {
		return nil
	}
	var live []string
	entries, _ := os.ReadDir(filepath.Join(p.dir, "task")) // none if it has just exited
	for _, e := range entries {
		dir := filepath.Join(p.dir, "task", e.Name())
		// Z (zombie) and X (dead) are the states of a thread that has exited.
		if stat, err := procfs.ReadStat(dir); err == nil && stat.State != "Z" && stat.State != "X" {
			live = append(live, dir)
		}
	}
	return live
}

// kill kills processes and waits for them. It returns those that still exist after the timeout.
func kill(all []process, timeout time.Duration) ([]process, error) {
	exited := func(p process) bool { return len(p.threads()) == 0 }
	remaining := slices.DeleteFunc(slices.Clone(all), exited)
	var failed error
	for _, p := range remaining {
		// SIGTERM would wait for a stopped process to continue. nbd-server has nothing to save.
		if err := procfs.Signal(p.pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			failed = errors.Join(failed, fmt.Errorf("kill process %d: %w", p.pid, err))
		}
	}
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		remaining = slices.DeleteFunc(remaining, exited)
		if len(remaining) == 0 || time.Now().After(deadline) {
			return remaining, failed
		}
	}
}

// socket is a TCP socket of a process.
type socket struct {
	owner     process
	ends      tcp.Ends
	name      string // such as "socket:[123]"
	listening bool
	local     netip.Addr // as the socket has it: ::ffff:a.b.c.d on an IPv6 socket
	client    netip.Addr // a.b.c.d for IPv4 on any socket; not valid if listening
}

// sockets returns the TCP sockets of these processes.
func sockets(all []process) ([]socket, error) {
	var found []socket
	tables := make(map[string]map[string]socket) // by network namespace
	for _, p := range all {
		for _, thread := range p.threads() {
			links := descriptors(thread)
			if len(links) == 0 { // the thread is exiting
				continue
			}
			namespace, _ := os.Readlink(filepath.Join(thread, "ns/net")) // a kernel can lack namespaces
			if len(tables[namespace]) == 0 {
				table, err := readTables(thread)
				if err != nil {
					return nil, fmt.Errorf("list the connections of process %d: %w", p.pid, err)
				}
				tables[namespace] = table
			}
			for _, link := range links {
				if s, ok := tables[namespace][link]; ok {
					s.owner, s.name = p, link
					found = append(found, s)
				}
			}
			break // all threads have the same descriptors
		}
	}
	return found, nil
}

// descriptors returns what a thread has open, such as "socket:[123]".
func descriptors(thread string) []string {
	var links []string
	entries, _ := os.ReadDir(filepath.Join(thread, "fd")) // none if it has just exited
	for _, e := range entries {
		if link, err := os.Readlink(filepath.Join(thread, "fd", e.Name())); err == nil {
			links = append(links, link)
		}
	}
	return links
}

// readTables returns the TCP sockets of a thread's network namespace, by the text of their links.
// See proc_pid_net(5).
func readTables(thread string) (map[string]socket, error) {
	table := make(map[string]socket)
	for _, name := range []string{"net/tcp", "net/tcp6"} {
		all, err := procfs.Connections(filepath.Join(thread, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel without IPv6, or a thread that has exited
			return nil, err
		}
		for _, c := range all {
			s := socket{
				ends:      tcp.Ends{Local: c.Local, Remote: c.Remote},
				local:     c.Local.Addr(),
				listening: c.State == unix.BPF_TCP_LISTEN,
			}
			if name == "net/tcp6" {
				s.local = netip.AddrFrom16(s.local.As16())
			}
			if !s.listening {
				s.client = c.Remote.Addr()
			}
			table[fmt.Sprintf("socket:[%d]", c.Inode)] = s
		}
	}
	return table, nil
}
