// SPDX-License-Identifier: Apache-2.0

// Package netns gives a package, which is one NFS server of hanfs, its own network namespace. The kernel has an
// NFS server for each namespace, with its own clients, locks and grace period. So a node can serve several
// packages, and each starts and stops without the others.
//
// Namespaces belong to threads. A function that this package calls runs on a dedicated thread, and the programs
// that it starts inherit the namespaces. Goroutines that it starts run outside them.
package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/internal/sys/thread"
)

// Namespace is the directory that has the files and mounts of a namespace. It is in /run/hanfs, and contains:
//
//	net                  a bind mount that keeps the network namespace alive
//	nfsd, pipes          the mounts of its NFS server
//	addresses, routes    what Create has recorded
//	exports, exports.d   mounted over those in /etc by Enter
//	state                mounted over /var/lib/nfs by Enter
//	run                  mounted over /run by Enter
//	hosts                mounted over /etc/hosts by EnterWithHosts
type Namespace string

// Path returns the path of a file of the namespace.
func (n Namespace) Path(name string) string { return filepath.Join(string(n), name) }

// Exists reports whether Create has begun, and Remove has not finished.
func (n Namespace) Exists() bool {
	info, err := os.Stat(string(n))
	return err == nil && info.IsDir()
}

// Server returns the NFS server of the namespace.
func (n Namespace) Server() nfsd.Server {
	return nfsd.Server{Control: n.Path("nfsd"), Pipes: n.Path("pipes")}
}

// Addresses returns the addresses that Create was given.
func (n Namespace) Addresses() ([]string, error) {
	text, err := os.ReadFile(n.Path("addresses"))
	return strings.Fields(string(text)), err
}

// Create makes the namespace, with a copy of each interface that the addresses name. They have the form
// ADDRESS/LENGTH@INTERFACE. Create records the addresses, but does not add them.
func (n Namespace) Create(addresses []string) error {
	for _, dir := range []string{"state", "exports.d", "run/hanfs"} {
		if err := os.MkdirAll(n.Path(dir), 0o755); err != nil {
			return err
		}
	}
	files := map[string]string{
		"exports":     "",
		"net":         "",
		"state/etab":  "",
		"state/rmtab": "",
		"addresses":   strings.Join(addresses, "\n") + "\n",
	}
	for name, text := range files {
		if err := os.WriteFile(n.Path(name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	err := thread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		return bind("/proc/thread-self/ns/net", n.Path("net"), 0)
	})
	if err != nil {
		return err
	}
	if err := n.addLinks(addresses); err != nil {
		return err
	}
	return n.inNetwork(n.Server().Mount)
}

// Enter calls do in the namespace, with its own /run and its own list of exports. Without these, all servers of
// a machine would share one list, and the socket of rpcbind(8) in /run.
func (n Namespace) Enter(do func() error) error {
	return n.inNetwork(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return fmt.Errorf("create a mount namespace: %w", err)
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return fmt.Errorf("separate the mounts of %s from the machine's: %w", n, err)
		}
		for _, m := range []struct {
			from, to string
			flags    uintptr
		}{
			{n.Path("nfsd"), nfsd.Proc, 0},
			{n.Path("state"), "/var/lib/nfs", 0},
			{n.Path("exports.d"), "/etc/exports.d", 0},
			{n.Path("exports"), "/etc/exports", 0},
			// This comes before the new /run, so that /run/hanfs stays visible in it.
			{"/run/hanfs", n.Path("run/hanfs"), unix.MS_REC},
			{n.Path("run"), "/run", unix.MS_REC},
		} {
			if err := bind(m.from, m.to, m.flags); err != nil {
				return err
			}
		}
		return do()
	})
}

// EnterWithHosts is Enter with more lines in /etc/hosts. Only do and its programs see them.
func (n Namespace) EnterWithHosts(lines string, do func() error) error {
	hosts, err := os.ReadFile("/etc/hosts")
	if err != nil {
		return n.Enter(do) // there is no file to cover
	}
	if err := os.WriteFile(n.Path("hosts"), fmt.Appendf(hosts, "\n%s", lines), 0o644); err != nil {
		return err
	}
	return n.Enter(func() error {
		if err := bind(n.Path("hosts"), "/etc/hosts", 0); err != nil {
			return err
		}
		return do()
	})
}

// Remove removes the namespace, or what an interrupted Create has made.
func (n Namespace) Remove() error {
	if !n.Exists() {
		return nil
	}
	for _, name := range []string{"nfsd", "pipes", "net"} {
		// Unmount lazily, because a monitor can still use the mount for a moment. EINVAL and ENOENT mean that
		// nothing is mounted there.
		err := unix.Unmount(n.Path(name), unix.MNT_DETACH)
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("unmount %s: %w", n.Path(name), err)
		}
	}
	return os.RemoveAll(string(n))
}

func bind(from, to string, flags uintptr) error {
	if err := unix.Mount(from, to, "", unix.MS_BIND|flags, ""); err != nil {
		return fmt.Errorf("mount %s on %s: %w", from, to, err)
	}
	return nil
}

// inNetwork calls do in the network namespace, with the mounts of the machine.
func (n Namespace) inNetwork(do func() error) error {
	return thread.Do(func() error {
		f, err := os.Open(n.Path("net"))
		if err != nil {
			return err
		}
		defer f.Close()
		if err := unix.Setns(int(f.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter %s: %w", f.Name(), err)
		}
		return do()
	})
}

func ip(args ...string) error { return program.Do(time.Minute, "ip", args...) }

// addLinks gives the namespace its interfaces, and saves their routes for AddRoutes.
func (n Namespace) addLinks(addresses []string) error {
	links, routes := []string{"lo"}, ""
	for _, a := range addresses {
		link := a[strings.LastIndex(a, "@")+1:]
		if slices.Contains(links, link) {
			continue
		}
		links = append(links, link)
		// ipvlan shares the hardware address of the node's interface. That matters because a virtual machine is
		// often allowed only one.
		// It gets its name afterwards, because older kernels refuse a name that the machine's own namespace has.
		const temporary = "hanfs-new"
		if err := ip("link", "add", "link", link, "name", temporary, "netns", n.Path("net"), "type", "ipvlan", "mode", "l2"); err != nil {
			return err
		}
		if err := n.inNetwork(func() error { return ip("link", "set", "dev", temporary, "name", link) }); err != nil {
			return err
		}
		for _, family := range []string{"-4", "-6"} {
			table, _ := program.Output(time.Minute, "ip", family, "route", "show", "dev", link) // IPv6 may be off
			for line := range strings.Lines(table) {
				// Keep only the routes through a gateway: "DESTINATION via GATEWAY ...".
				if f := strings.Fields(line); len(f) > 2 && f[1] == "via" {
					routes += fmt.Sprintln(family, "route replace", f[0], "via", f[2], "dev", link)
				}
			}
		}
	}
	if err := os.WriteFile(n.Path("routes"), []byte(routes), 0o644); err != nil {
		return err
	}
	return n.inNetwork(func() error {
		for _, link := range links {
			if err := ip("link", "set", link, "up"); err != nil {
				return err
			}
		}
		return nil
	})
}

// AddRoutes lets the package answer clients in other networks. The caller has entered the namespace,
// and has added the addresses.
func (n Namespace) AddRoutes() error {
	routes, err := os.ReadFile(n.Path("routes"))
	for line := range strings.Lines(string(routes)) {
		err = errors.Join(err, ip(strings.Fields(line)...))
	}
	return err
}
