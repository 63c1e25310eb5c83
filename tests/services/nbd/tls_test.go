// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const keyFile = "/etc/clnbd.key"

// encrypt makes a machine the server of a disk for a client, over encrypted connections only.
func (m *machine) encrypt(client *machine, resource string) {
	m.t.Helper()
	m.clnbd(0, "key", keyFile)
	client.WriteFile(keyFile, []byte(m.MustRun("cat", keyFile).Stdout), 0o600)
	m.configure(fmt.Sprintf("server data 10809 %s --allow %s --tls %s", resource, client.Addr(), keyFile))
	m.supervise()
	m.await("the server runs", "clnbd status")
}

// outlast stops the server's process and reads from the disk. It returns the reader, which still waits, when
// the client has given the connection up. The server's machine acknowledges all that arrives meanwhile.
func (m *machine) outlast(server *machine) *lab.Process {
	m.t.Helper()
	server.MustRun("pkill", "-STOP", "-x", "clnbd-server")
	reader := m.Start(lab.Command{Args: []string{"dd", "if=" + device, "of=/dev/null", "bs=4096", "count=1", "iflag=direct"}})
	m.await("the request takes too long", "grep -q 'the connection has died' /tmp/clnbd.log")
	return reader
}

// TestTLS: a disk over an encrypted connection survives a server that hangs, and neither side continues
// without TLS. make soak adds a dead network, and runs the kernel of Debian 12.
func TestTLS(t *testing.T) {
	var kernel []lab.Option
	if rig.Soaking() {
		kernel = append(kernel, lab.QEMU())
	}
	c, machines := start(t, 2, kernel...)
	client, server := machines[0], machines[1]
	server.MustRun("truncate", "-s", "64M", image)
	server.encrypt(client, image)
	if rig.Soaking() {
		loseNothing(t, c, client, server, "-t 5 --tls "+keyFile)
	} else {
		client.attach(server, "-t 5 --tls "+keyFile)
	}
	if d := client.disk(); d.Cipher != "TLS_CHACHA20_POLY1305_SHA256" || d.Warning != "" {
		t.Errorf("%+v", d)
	}
	reader := client.outlast(server)
	server.MustRun("pkill", "-CONT", "-x", "clnbd-server")
	if r := reader.Wait(); r.Status != 0 {
		t.Errorf("%s%s", r.Stderr, client.explain())
	}
	before := client.disk().Reattached
	client.MustRun("rm", keyFile) // as if it were on the disk that is away
	server.clnbd(0, "stop", "server")
	server.clnbd(0, "start", "server")
	rig.Until(t, "another connection", func() bool { d := client.disk(); return d.Reattached > before && d.State == "attached" })

	if r := client.RunSelf("stranger", server.Addr()+":10809"); r.Status != 0 || !strings.Contains(r.Stdout, "does not accept this machine's certificate") && !strings.Contains(r.Stdout, "tls: ") {
		t.Errorf("a client without a certificate: %s%s", r.Stdout, r.Stderr)
	}
	client.clnbd(0, "detach", "data")
	client.configure("client data " + device + " " + server.Addr() + " 10809")
	if said := client.clnbd(4, "attach", "data"); !strings.Contains(said, "the server requires TLS") {
		t.Errorf("without --tls: %s", said)
	}
	client.clnbd(0, "key", keyFile)
	client.configure("client data " + device + " " + server.Addr() + " 10809 --tls " + keyFile)
	if said := client.clnbd(4, "attach", "data"); !strings.Contains(said, "the server's certificate is not accepted") {
		t.Errorf("with another key: %s", said)
	}
	server.clnbd(0, "stop", "server")
	server.configure(fmt.Sprintf("server data 10809 %s --allow %s", image, client.Addr()))
	server.clnbd(0, "start", "server")
	client.await("the server is refused without TLS", "clnbd status | grep -q 'the server does not offer TLS'")
	client.acceptsTickets(server)
}

// TestTLSMemory: most of a machine's memory is data for its encrypted disk when the server is killed. The
// disk does not wait for itself, and all data arrives.
func TestTLSMemory(t *testing.T) {
	c, machines := start(t, 2, lab.Memory("320M"), lab.Disk("data", "1G"))
	client, server := machines[0], machines[1]
	server.encrypt(client, c.Disk(0))
	client.attach(server, "-t 5 --tls "+keyFile)
	client.MustShell(`set -e
		mkfs.ext4 -q -F ` + device + `
		mkdir -p /mnt/disk && mount ` + device + ` /mnt/disk
		sysctl -q vm.dirty_ratio=90 vm.dirty_background_ratio=80 vm.dirty_expire_centisecs=60000`)
	const each = "for i in 1 2 3 4; do seq 1${i}000000 20000000 | head -c 100M | "
	fill := client.Start(lab.Command{Limit: patience, Args: []string{"sh", "-c", each + "cat > /mnt/disk/$i || exit 1; done; sync"}})
	client.await("data fills the memory", `awk '/^MemTotal/ { all = $2 } /^Dirty|^Writeback:/ { data += $2 } END { printf "%d %%\n", 100 * data / all > "/tmp/full"; exit data < 0.6 * all }' /proc/meminfo`)
	server.MustRun("pkill", "-KILL", "-x", "clnbd-server") // clnbd starts it again
	if r := fill.Wait(); r.Status != 0 {
		t.Fatalf("%s%s", r.Stderr, client.explain())
	}
	client.MustShell("echo 3 > /proc/sys/vm/drop_caches; " + each + "cmp - /mnt/disk/$i || exit 1; done")
	t.Logf("%s of the memory was data; attached again %d times", strings.TrimSpace(client.MustRun("cat", "/tmp/full").Stdout), client.disk().Reattached)
}

// stranger asks a server for its disk over TLS, without a certificate: stranger ADDRESS. It fails when it
// gets the disk.
func stranger(args []string) int {
	conn, err := net.Dial("tcp", args[0])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer conn.Close()
	through := &struct{ io.ReadWriter }{conn}
	e, err := nbdclient.NegotiateTLS(through, "data", func() error {
		t := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		through.ReadWriter = t
		return t.Handshake()
	})
	if err == nil {
		fmt.Fprintf(os.Stderr, "%+v\n", e)
		return 1
	}
	fmt.Println(err)
	return 0
}
