// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestSupervisor: its death changes nothing, the next one has its disks, it sleeps while all
// is well, and short memory does not lock it up.
func TestSupervisor(t *testing.T) {
	c, machines := start(t, 2)
	client, server := machines[0], machines[1]
	server.serve(c, "100M")
	client.attach(server, "-t 5")
	writer := client.StartSelf("write", device, "0")
	writer.WaitLine("writing")

	t.Run("sleeps", func(t *testing.T) {
		const seconds = 20
		before := client.wakeups()
		time.Sleep(seconds * time.Second)
		n := client.wakeups() - before
		t.Logf("%d wake-ups in %d seconds under load", n, seconds)
		if n > 10*seconds { // on a busy machine Go's own threads wake each other more than once a second
			t.Error("the supervisor does not sleep")
		}
	})

	// A user cannot lock the pid file to block the next start, and hanfs may have switched leases off.
	client.kill()
	client.MustShell("echo 0 >/proc/sys/fs/leases-enable; setpriv --reuid=65534 flock /run/clnbd/pid true 2>&1 | grep 'Permission denied'")
	client.supervise()

	for range 2 {
		client.kill()
		if r := client.Shell("test -e /sys/block/nbd0/pid"); r.Status != 0 {
			t.Fatal("the disk went with its supervisor")
		}
		client.supervise()
	}
	if d := client.disk(); d.State != "attached" || d.Reattached != 0 {
		t.Errorf("after its death: %+v", d)
	}
	server.clnbd(0, "stop", "server")
	server.clnbd(0, "start", "server")
	client.await("the next supervisor gives the disk another connection", "clnbd status && clnbd status --json | jq -e '.disks[0].reattached == 1'")
	writer.Kill(syscall.SIGTERM)
	if r := writer.Wait(); r.Status != 0 {
		t.Errorf("%s%s", r.Stderr, client.explain())
	}

	t.Run("short memory", func(t *testing.T) {
		length := 8 * time.Second
		if rig.Soaking() {
			length = time.Duration(rig.Rounds(1)) * time.Minute
		}
		client.MustRun("mkfs.ext4", "-q", device)
		client.MustShell("mkdir -p /mnt/disk && mount " + device + " /mnt/disk")
		if r := client.Shell("grep -x -e -1000 /proc/$(cat /run/clnbd/pid)/oom_score_adj"); r.Status != 0 {
			t.Error("the kernel may kill the supervisor")
		}
		// More than the guest has, and the page cache has to be written meanwhile.
		client.MustRunCommand(lab.Command{Limit: length + patience, Args: []string{"sh", "-c", `
			end=$(($(date +%s) + ` + strconv.Itoa(int(length.Seconds())) + `))
			while [ $(date +%s) -lt $end ]; do
				dd if=/dev/zero of=/mnt/disk/file bs=1M count=60 conv=notrunc 2>/dev/null || exit 1
			done
			umount /mnt/disk`}})
	})
}

// wakeups returns how often the supervisor's threads have begun to wait.
func (m *machine) wakeups() int {
	m.t.Helper()
	text := m.MustShell("cat /proc/$(cat /run/clnbd/pid)/task/*/status | awk '/^voluntary_ctxt_switches/ { n += $2 } END { print n }'").Stdout
	n, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil {
		m.t.Fatal(err)
	}
	return n
}

// TestOtherDisk: a server that comes back with something else is refused, by name, and the
// disk waits; what the manual says then works.
func TestOtherDisk(t *testing.T) {
	c, machines := start(t, 2)
	client, server := machines[0], machines[1]
	server.serve(c, "32M")
	client.attach(server, "-t 5")
	server.MustRun("mkfs.ext4", "-q", image) // no program of the client opens its device
	client.await("the new format is known", `test "$(clnbd status --json | jq -r '.disks[0].identity.kind')" = ext4`)
	writer := client.StartSelf("write", device, "0")
	writer.WaitLine("writing")
	restart := func(change string) {
		server.clnbd(0, "stop", "server")
		server.MustShell(change)
		server.clnbd(0, "start", "server")
	}
	for _, other := range []struct{ change, words string }{
		{"mv " + image + " /srv/right && truncate -s 32M " + image + " && mkfs.ext4 -q " + image, "identity"},
		{"truncate -s 64M " + image, "a disk of 67108864 bytes"},
		{"cp /srv/right " + image + " && sed -i 's/$/ -r/' /etc/clnbd.conf", "read-only"},
	} {
		restart(other.change)
		client.await("refused: "+other.words, "clnbd status | grep -q refused && clnbd status | grep -q '"+other.words+"'")
	}
	restart("mv /srv/right " + image + " && sed -i 's/ -r$//' /etc/clnbd.conf")
	client.await("the right disk is attached again", "clnbd status")
	writer.Kill(syscall.SIGTERM)
	if r := writer.Wait(); r.Status != 0 {
		t.Errorf("%s%s", r.Stderr, client.explain())
	}

	restart("rm " + image + " && truncate -s 64M " + image)
	client.await("refused", "clnbd status | grep -q refused")
	client.clnbd(0, "detach", "--force", "data")
	client.clnbd(0, "attach", "data")
	if d := client.disk(); d.Size != 64<<20 || d.State != "attached" {
		t.Errorf("%+v", d)
	}

	for _, args := range [][]string{{"status"}, {"attach", "data"}, {"-d"}} {
		r := client.Run("setpriv", append([]string{"--reuid", "65534", "--clear-groups", "clnbd"}, args...)...)
		if r.Status != 1 || !strings.Contains(r.Stderr, "only root may do this") {
			t.Errorf("clnbd %s as nobody: status %d: %s", args, r.Status, r.Stderr)
		}
	}
}
