// SPDX-License-Identifier: Apache-2.0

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
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/tcp"
	"github.com/o2cb-go/o2cb/internal/procfs"
)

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
		if i := slices.Index(args, "-C"); i >= 0 && i+1 < len(args) {
			return p, names(args[i+1], conf)
		}
	}
	return process{}, false
}

// names reports whether an argument names the file conf. Earlier versions of clnbd passed a relative
// path on, and nbd-server has left the directory to which it was relative.
func names(arg, conf string) bool {
	return arg == conf || !filepath.IsAbs(arg) && strings.HasSuffix(conf, filepath.Join("/", arg))
}

// threads returns the directories of the threads that have not exited. After SIGKILL, a thread that
// waits for the disk remains, and its write can still arrive there.
func (p process) threads() []string {
	if stat, err := procfs.ReadStat(p.dir); err != nil || stat.Start != p.start {
		return nil
	}
	var living []string
	entries, _ := os.ReadDir(filepath.Join(p.dir, "task")) // none if it has just exited
	for _, e := range entries {
		dir := filepath.Join(p.dir, "task", e.Name())
		if stat, err := procfs.ReadStat(dir); err == nil && stat.State != "Z" && stat.State != "X" {
			living = append(living, dir)
		}
	}
	return living
}

// kill kills processes and waits for them. It returns those that still exist after the timeout.
func kill(all []process, timeout time.Duration) ([]process, error) {
	exited := func(p process) bool { return len(p.threads()) == 0 }
	left := slices.DeleteFunc(slices.Clone(all), exited)
	var failed error
	for _, p := range left {
		// SIGTERM would wait for a stopped process to continue. nbd-server has nothing to save.
		if err := unix.Kill(p.pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			failed = errors.Join(failed, fmt.Errorf("kill process %d: %w", p.pid, err))
		}
	}
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		if left = slices.DeleteFunc(left, exited); len(left) == 0 || time.Now().After(deadline) {
			return left, failed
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
			s := socket{ends: tcp.Ends{Local: c.Local, Remote: c.Remote}, local: c.Local.Addr(), listening: c.State == unix.BPF_TCP_LISTEN}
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
