// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestFlush cuts the power after QEMU has written a new cluster and flushed it. The settings that
// docs/virtual-machines.md calls safe must keep the data. sync is the attribute that the hook sets. For the others the test logs what the kernel does.
func TestFlush(t *testing.T) {
	rig.Soak(t)
	cases := []struct {
		format, preallocation, cache, io string
		sync, safe                       bool
	}{
		{"qcow2", "off", "none", "threads", false, false},
		{"qcow2", "off", "none", "native", false, false},
		{"qcow2", "metadata", "none", "threads", false, false},
		{"qcow2", "falloc", "none", "native", false, false},
		{"raw", "off", "none", "threads", false, false},
		{"qcow2", "off", "writeback", "threads", false, true},
		{"qcow2", "metadata", "writeback", "threads", false, true},
		{"raw", "off", "writeback", "threads", false, true},
		{"raw", "off", "none", "threads", true, true},
		{"qcow2", "off", "none", "threads", true, true},
		{"qcow2", "falloc", "none", "threads", true, true},
		{"raw", "off", "directsync", "threads", true, true},
		{"raw", "off", "none", "native", true, false},
		{"qcow2", "full", "none", "threads", false, true},
		{"raw", "full", "none", "native", false, true},
	}
	for name, kernel := range map[string][]lab.Option{"newer": nil, "older": {lab.OlderKernel()}} {
		t.Run(name, func(t *testing.T) {
			if os.Getuid() != 0 {
				t.Skip("a clean Debian needs root")
			}
			c := lab.Start(t, append(kernel, lab.Nodes(1), lab.Disk("data", "128M"), lab.Userland(booted.Root(t, virt.Debian12+"-systemd-libvirt")))...)
			n := c.Node(0)
			n.MustRun("mkfs.ocfs2", "-q", "-x", "-M", "local", c.Disk(0))
			// The journal's timer must not commit before the power cut.
			mount := "mount -t ocfs2 -o commit=600 " + c.Disk(0) + " /mnt"
			n.MustShell(mount)
			for _, s := range cases {
				qemu := fmt.Sprintf("qemu-io -f %s -t %s -i %s /mnt/image", s.format, s.cache, s.io)
				n.MustShell(fmt.Sprintf("rm -f /mnt/image && qemu-img create -q -f %s -o preallocation=%s /mnt/image 8M", s.format, s.preallocation))
				if s.sync {
					n.MustRun("chattr", "+S", "/mnt/image")
				}
				n.MustShell(qemu + " -c 'write 0 64k' && sync && " + qemu + " -c 'write -P 1 4M 64k' -c flush")
				n.Reboot()
				r := n.Shell(mount + " && " + qemu + " -r -c 'read -P 1 4M 64k'")
				lost := strings.Contains(r.Stdout, "verification failed")
				t.Logf("%+v: lost: %v", s, lost)
				if r.Status != 0 && (s.safe || !lost) {
					t.Errorf("%+v: status %d: %s%s", s, r.Status, r.Stdout, r.Stderr)
				}
			}
		})
	}
}
