// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

const clusterFile = "/etc/ocfs2/cluster.conf"

// host is the real machine.
type host struct{ locks guestlock.Host }

func (h host) protected() bool { return h.locks.Enabled() }

func (h host) pid(name string) int {
	pid, _ := h.locks.Process(name)
	return pid
}

func (h host) definition(name, file string) error {
	b, wrong := load(h.locks, name, cltab.Guest{File: file})
	if wrong != nil {
		return wrong
	}
	if m := withoutLibvirt(); m != nil {
		return m
	}
	// Leave this error to boot, which explains a missing image better than unshared does.
	if unsafeBoot(b, file, true) != nil {
		return nil
	}
	if m := unshared(h.locks, b.Domain); m != nil {
		return m
	}
	return nil
}

func (h host) boot(name, file string) (*guestlock.Element, error) {
	b, wrong := load(h.locks, name, cltab.Guest{File: file})
	if wrong != nil {
		return nil, wrong
	}
	if m := cmp.Or(unsafeBoot(b, file, false), unshared(h.locks, b.Domain)); m != nil {
		return nil, m
	}
	for _, change := range b.Changes {
		fmt.Println(change)
	}
	if err := b.Begin(); err != nil {
		fmt.Println(err) // the record still names the right images
	}
	doc, err := guestlock.ParseElement(b.XML)
	if err != nil {
		return nil, err
	}
	return doc, useThreads(h.locks, b.Domain, doc)
}

// useThreads sets io='threads' for the disks on volumes that use asynchronous direct I/O. With that, OCFS2 loses
// flushed writes to holes in a power cut, and any image can get holes through a snapshot or a discard.
func useThreads(locks guestlock.Host, d guestlock.Domain, doc *guestlock.Element) error {
	for _, disk := range doc.All("devices/disk") {
		source := disk.First("source")
		image := guestlock.Image{File: source.Attr("file"), Pool: source.Attr("pool"), Volume: source.Attr("volume")}
		if !slices.Contains(d.Async, image) {
			continue
		}
		files, err := locks.Locate([]guestlock.Image{image})
		if err != nil {
			return err
		}
		if driver := disk.First("driver"); len(files) > 0 && driver != nil {
			fmt.Printf("%s uses io='threads' in place of io='%s', so that a power cut loses no flushed write\n",
				files[0].Path, driver.Attr("io"))
			driver.SetAttr("io", "threads")
		}
	}
	return nil
}

func (h host) holders(name, file string) (others []string, here bool, err error) {
	b, wrong := load(h.locks, name, cltab.Guest{File: file})
	if wrong != nil {
		return nil, false, wrong
	}
	all, err := b.Hosts()
	here = slices.Contains(all, h.locks.Name())
	return slices.DeleteFunc(all, func(host string) bool { return host == h.locks.Name() }), here, err
}

func (host) kill(pid int, signal syscall.Signal) { _ = procfs.Signal(pid, signal) } // the caller looks at the result

func (host) virsh(ctx context.Context, args ...string) (string, error) {
	var errs strings.Builder
	cmd := exec.CommandContext(ctx, "virsh", slices.Concat([]string{"--quiet", "--connect", "qemu:///system"}, args)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "LC_ALL=C"), &errs
	cmd.WaitDelay = time.Second // its ssh may keep the pipe open
	out, err := cmd.Output()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return strings.TrimSpace(string(out)), nil
	}
	if text := oneLine(errs.String()); text != "" {
		return "", errors.New(text)
	}
	return "", fmt.Errorf("virsh %s: %w", args[0], err)
}

// oneLine joins virsh's messages.
func oneLine(text string) string {
	var parts []string
	for line := range strings.Lines(strings.ToValidUTF8(text, "?")) {
		line = strings.TrimPrefix(line, "error: ")
		isSpaceOrControl := func(r rune) bool { return r <= ' ' || r >= 0x7f && r < 0xa0 }
		if words := strings.FieldsFunc(line, isSpaceOrControl); len(words) > 0 {
			parts = append(parts, strings.Join(words, " "))
		}
	}
	return strings.Join(parts, ": ")
}

func (host) resolve(node string) (address string, named bool) {
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	found, _ := net.DefaultResolver.LookupHost(ctx, node)
	if file, _, err := conf.Load(clusterFile); err == nil {
		for _, c := range file.Clusters() {
			if n := c.Node(node); n != nil && address == "" {
				address = n.Address.String()
			}
		}
	}
	return address, len(found) > 0
}
