// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// startThin boots a client and a server. The server has a thin volume of 32 MiB in a pool of 4 MiB.
func startThin(t *testing.T) (client, server *machine) {
	c, machines := start(t, 2, lab.Disk("pool", "4M"), lab.Disk("meta", "8M"))
	client, server = machines[0], machines[1]
	server.MustShell(`set -e
		modprobe dm-thin-pool
		dmsetup --noudevsync create pool --table '0 8192 thin-pool ` + c.Disk(1) + " " + c.Disk(0) + ` 128 0 1 error_if_no_space' && dmsetup mknodes
		dmsetup message pool 0 'create_thin 0'
		dmsetup --noudevsync create thin --table '0 65536 thin /dev/mapper/pool 0' && dmsetup mknodes`)
	server.configure()
	server.supervise()
	return client, server
}

// TestDiskError: when the pool fills, the client gets the error, and the server's status shows it.
func TestDiskError(t *testing.T) {
	client, server := startThin(t)
	const write = " | dd of=" + device + " bs=1M iflag=fullblock conv=fsync status=none"
	for _, option := range []string{"", "--cache"} {
		server.configure("server data 10809 /dev/mapper/thin --allow " + client.Addr() + " " + option)
		server.clnbd(0, "start")
		if client.supervisor == nil {
			client.attach(server, "-t 600")
		} else {
			client.await("the disk is attached again", "clnbd status && clnbd status --json | jq -e '.disks[0].reattached == 1'")
		}
		fits := "yes 'fits " + option + "' | head -c 1M"
		client.MustShell(fits + write)
		server.MustShell("test \"$(" + fits + " | cksum)\" = \"$(dd if=/dev/mapper/thin bs=1M count=1 iflag=direct status=none | cksum)\"")
		server.clnbd(0, "status")
		if r := client.Shell("yes | head -c 6M" + write); r.Status == 0 {
			t.Errorf("with %q, write and fsync succeed although the pool is full", option)
		}
		if said := server.clnbd(4, "status"); !strings.Contains(said, "/dev/mapper/thin has failed requests") {
			t.Errorf("with %q, the server's status is %s", option, said)
		}
		// status gives the supervisor less than a second, which a busy host can miss.
		server.await("o2cb_ctl status names the disk", rig.Tool(t, "o2cb_ctl")+" status | grep '/dev/mapper/thin has failed requests'")
		server.clnbd(0, "stop")
	}
}

// TestCacheLostAtRestart: the server ends with writes in its cache that the disk rejects. After a crash the
// client's next flush fails. After clnbd stop, that command fails.
func TestCacheLostAtRestart(t *testing.T) {
	client, server := startThin(t)
	server.configure("server data 10809 /dev/mapper/thin --cache --allow " + client.Addr())
	server.clnbd(0, "start")
	client.attach(server, "-t 5")
	const unflushed = "yes | head -c 6M | dd of=" + device + " bs=1M iflag=fullblock oflag=direct status=none"
	client.MustShell(unflushed)
	server.MustShell("kill -KILL $(cat /run/clnbd/server-data.pid)")
	client.reattached(1)
	if r := client.Run("sync", device); r.Status == 0 {
		t.Error("the flush succeeds although writes were lost")
	}
	server.clnbd(0, "stop")
	server.clnbd(0, "start")
	client.reattached(2)
	client.MustRun("sync", device)
	client.MustShell(unflushed)
	if said := server.clnbd(1, "stop"); !strings.Contains(said, "writes in the cache are lost") {
		t.Error(said)
	}
}
