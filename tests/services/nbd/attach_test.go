// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// TestAttach: a disk comes and goes, and says what lies on it.
func TestAttach(t *testing.T) {
	c, machines := start(t, 2)
	client, server := machines[0], machines[1]
	server.serve(c, "64M")
	client.attach(server)
	d := client.disk()
	if d.State != "attached" || d.Size != 64<<20 || d.Identity.String() != "size only" || d.Route != server.Addr()+":10809" {
		t.Errorf("%+v", d)
	}
	client.MustRun("mkfs.ext4", "-q", device)
	client.MustShell("mkdir /mnt/disk && mount " + device + " /mnt/disk && echo hello > /mnt/disk/file")
	if said := client.clnbd(1, "detach", "data"); !strings.Contains(said, "mounted on /mnt/disk") || !strings.Contains(said, "--force") {
		t.Errorf("detach in use: %s", said)
	}
	client.MustRun("umount", "/mnt/disk")
	client.clnbd(0, "detach", "data")
	if r := client.Shell("blockdev --getsize64 " + device); strings.TrimSpace(r.Stdout) != "0" {
		t.Errorf("after detach the device has %s bytes", r.Stdout)
	}
	client.MustShell("{ sleep 2 >/dev/null 2>&1 & } 3<" + device + "; clnbd attach data") // udev opens a device like that
	uuid := strings.TrimSpace(client.MustRun("blkid", "-p", "-s", "UUID", "-o", "value", device).Stdout)
	if d := client.disk(); d.Identity.Kind != "ext4" || d.Identity.UUID != uuid {
		t.Errorf("identity %v, and blkid says %s", d.Identity, uuid)
	}
	client.MustShell("mount " + device + " /mnt/disk && grep -q hello /mnt/disk/file && umount /mnt/disk")

	// Over IPv6, too.
	for i, m := range machines {
		m.MustRun("ip", "addr", "add", fmt.Sprintf("fd00::%d/64", i+1), "dev", "vec0", "nodad")
	}
	client.clnbd(0, "detach", "data")
	server.clnbd(0, "stop", "server")
	server.configure("server data 10809 " + image + " --allow fd00::1")
	server.clnbd(0, "start", "server")
	client.configure("client data " + device + " fd00::2 10809")
	client.await("the disk is attached over IPv6", "clnbd attach data") // on a busy machine it takes two
	if d := client.disk(); d.State != "attached" || d.Route != "[fd00::2]:10809" {
		t.Errorf("over IPv6: %+v", d)
	}
}

// TestStockKernel: the kernel of Debian 12 does not load its driver by itself. It encrypts a connection, and
// can reset one whose server hangs, which User Mode Linux cannot.
func TestStockKernel(t *testing.T) {
	_, machines := start(t, 1, lab.QEMU())
	m := machines[0]
	m.MustShell("head -c 1M /dev/urandom >" + image)
	m.clnbd(0, "key", keyFile)
	m.configure("server image 10809 "+image+" --allow 127.0.0.1 --tls "+keyFile, "client data "+device+" 127.0.0.1 10809 -r -t 5 --tls "+keyFile)
	m.supervise()
	m.await("the disk is attached", "clnbd status")
	m.MustRun("cmp", image, device)
	m.outlast(m)
	if log := m.MustRun("cat", "/tmp/clnbd.log").Stdout; strings.Contains(log, "waiting for the old connection to time out") {
		t.Errorf("a connection was not reset: %s", log)
	}
}
