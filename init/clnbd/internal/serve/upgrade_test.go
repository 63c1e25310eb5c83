// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/identity"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/supervision"
	"github.com/o2cb-go/o2cb/internal/procfs"
)

// oldServer is a server that an earlier version has started. Its processes are shells with the name, the
// arguments and the sockets of nbd-server. tests/services/nbd has the real program.
type oldServer struct {
	*host
	first   int
	clients map[string]int // the process of each address
	group   string
	ends    map[string][2]net.Conn // of each connection: the client's and the server's
}

// newOldServer starts one with the options of a line. 127.0.0.2 and 127.0.0.3 are connected to it.
// more names further connections, each by its address and a word.
func newOldServer(t *testing.T, options string, more ...string) *oldServer {
	h := newHost(t)
	line := h.configure(options).Servers[0]
	o := &oldServer{host: h, clients: map[string]int{}, ends: map[string][2]net.Conn{}, group: line.Group}
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: h.port})
	h.must(err)
	defer l.Close()
	o.first = o.spawn(l)
	for _, name := range append([]string{"127.0.0.2", "127.0.0.3"}, more...) {
		client, err := h.dial(strings.Fields(name)[0])
		h.must(err)
		conn, err := l.AcceptTCP()
		h.must(err)
		t.Cleanup(func() { _ = conn.Close() })
		o.clients[name], o.ends[name] = o.spawn(conn), [2]net.Conn{client, conn}
	}
	conf := fmt.Sprintf("[generic]\nport = %d\nlistenaddr = 127.0.0.1\n[data]\nexportname = %s\nsync = true\nreadonly = false\n", h.port, strings.ReplaceAll(h.image, `\`, `\\`))
	for suffix, content := range map[string]string{".pid": strconv.Itoa(o.first), ".conf": conf, ".allow": allow.New(line.Allow).Text(allow.IPv4)} {
		h.must(os.WriteFile(h.files.path(suffix), []byte(content), 0o600))
	}
	return o
}

// spawn starts a process that holds a socket, and returns its ID.
func (o *oldServer) spawn(socket interface{ File() (*os.File, error) }) int {
	file, err := socket.File()
	o.must(err)
	defer file.Close()
	program := filepath.Join(o.TempDir(), "nbd-server")
	o.must(os.Symlink("/bin/sh", program))
	cmd := &exec.Cmd{Path: program, Args: []string{"sh", "-c", "echo; read line", "-C", o.files.path(".conf")},
		Env: []string{"CLINIT_GROUP=" + o.group}, ExtraFiles: []*os.File{file}}
	_, err = cmd.StdinPipe()
	o.must(err)
	out, err := cmd.StdoutPipe()
	o.must(err)
	o.must(cmd.Start())
	o.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	_, err = bufio.NewReader(out).ReadByte()
	o.must(err)
	return cmd.Process.Pid
}

// want checks which of the first process and the two connections are alive.
func (o *oldServer) want(alive string) {
	o.Helper()
	var got []bool
	for _, pid := range []int{o.first, o.clients["127.0.0.2"], o.clients["127.0.0.3"]} {
		stat, err := procfs.ReadStat(procfs.New("/").Process(pid))
		got = append(got, err == nil && stat.State != "Z")
	}
	if fmt.Sprint(got) != "["+alive+"]" {
		o.Errorf("processes of nbd-server: %v, want %s", got, alive)
	}
}

// TestTakeOver: our server takes the port of nbd-server. The old connections continue, and --allow, status
// and stop cover them.
func TestTakeOver(t *testing.T) {
	o, other := newOldServer(t, "--allow 127.0.0.0/24"), newOldServer(t, "--allow 127.0.0.0/24")
	o.must(os.WriteFile(o.image, append([]byte("QFI\xfb"), make([]byte, 1020)...), 0o600)) // a client wrote that
	got := o.apply("--allow 127.0.0.0/24")
	if got.State != running || got.PID != o.files.pid() || got.Outdated != "" || got.Exposed != "" ||
		!strings.Contains(got.Warning, "still serves 127.0.0.2, 127.0.0.3") || !works(o.attach("127.0.0.4")) {
		t.Errorf("%+v", got)
	}
	o.want("false true true")
	o.restart(o.config)
	if got := o.apply("--allow 127.0.0.2"); !strings.Contains(got.Warning, "still serves 127.0.0.2:") {
		t.Errorf("%+v", got)
	}
	o.want("false true false")
	o.must(o.stop(supervision.Selection{}))
	o.want("false false false")
	other.want("true true true")
	if got := o.apply("--allow 127.0.0.2"); got.State != running || got.Warning != "" {
		t.Errorf("%+v", got)
	}
}

// TestMoveClients: only an address with clnbd's two connections loses them.
func TestMoveClients(t *testing.T) {
	o := newOldServer(t, "--allow 127.0.0.0/24", "127.0.0.2 probe", "127.0.0.3 probe", "127.0.0.3 qemu", "127.0.0.4 kernel")
	o.apply("--allow 127.0.0.0/24")
	transfer := func(from, to net.Conn, bytes int) {
		_, err := from.Write(make([]byte, bytes))
		o.must(err)
		_, err = io.ReadFull(to, make([]byte, bytes))
		o.must(err)
	}
	probe := o.attach("127.0.0.4")
	for range 4 {
		o.want("false true true")
		for _, name := range []string{"127.0.0.2 probe", "127.0.0.3 probe"} {
			ends := o.ends[name]
			transfer(ends[0], ends[1], 56)
			transfer(ends[1], ends[0], 16416)
		}
		o.maintain()
	}
	o.want("false false true")
	if got := o.status(); !strings.Contains(got.Warning, "still serves 127.0.0.3, 127.0.0.4:") {
		t.Errorf("%+v", got)
	}
	// A clnbd that has started since the upgrade reads the identity from our server.
	for range 3 {
		_, err := identity.Fetch(probe, 1<<20)
		o.must(err)
		o.maintain()
	}
	if got := o.status(); !strings.Contains(got.Warning, "still serves 127.0.0.3:") {
		t.Errorf("%+v", got)
	}
}

// TestTakeOverChanged: the new server has the settings of the old one, also if the line is another one or is gone.
func TestTakeOverChanged(t *testing.T) {
	for _, c := range []struct{ options, alive string }{{"--allow 127.0.0.2,127.0.0.4 -r", "false true false"}, {"", "false true true"}} {
		o := newOldServer(t, "--allow 127.0.0.2,127.0.0.3")
		image := o.image
		o.image += ".new"
		for range 2 {
			got := o.apply(c.options)
			if got.State != running || got.Resource != image || got.Exposed == "" || got.Outdated == "" || !works(o.attach("127.0.0.2")) || o.attach("127.0.0.4") != nil {
				t.Errorf("%q: %+v", c.options, got)
			}
			o.want(c.alive)
			if c.options != "" { // it comes back with the settings of the old connections
				o.must(unix.Kill(got.PID, unix.SIGKILL))
				<-o.exits
			}
		}
	}
}

// TestTakeOverFails: nbd-server keeps its port while our server cannot open the disk.
func TestTakeOverFails(t *testing.T) {
	o := newOldServer(t, "--allow 127.0.0.0/24")
	o.must(os.Rename(o.image, o.image+".away"))
	if got := o.apply("--allow 127.0.0.2"); got.PID != o.first || !strings.Contains(got.Warning, "does not exist") {
		t.Errorf("%+v", got)
	}
	o.want("true true false")
	o.must(os.Rename(o.image+".away", o.image))
	o.apply("--allow 127.0.0.2")
	o.want("false true false")
}

// TestOldGroupServer: the nbd-server of a group gets the new list, and is replaced when the group starts its line again.
func TestOldGroupServer(t *testing.T) {
	o := newOldServer(t, "--allow 127.0.0.0/24 --group disk")
	o.must(os.Mkdir(o.files.path(".allow.new"), 0o700))
	if err := o.try("--allow 127.0.0.2 --group disk"); err == nil || !strings.Contains(o.status().Exposed, "write the list of clients") {
		t.Errorf("%v, %+v", err, o.status())
	}
	o.must(os.Remove(o.files.path(".allow.new")))
	o.maintain()
	if got := o.status(); got.PID != o.first || got.Outdated != "" || got.Exposed != "" || !strings.Contains(got.Warning, "clinit restart disk") {
		t.Errorf("%+v", got)
	}
	if list, err := os.ReadFile(o.files.path(".allow")); string(list) != "127.0.0.2\n" {
		t.Errorf("the list is %q: %v", list, err)
	}
	o.want("true true false")
	defer o.serve()()
	o.want("false false false")
	if got := o.status(); got.Warning != "" || !works(o.attach("127.0.0.2")) {
		t.Errorf("%+v", got)
	}
}

// TestOldServerOutsideGroup: an nbd-server that ran before its line got --group is stopped.
func TestOldServerOutsideGroup(t *testing.T) {
	o := newOldServer(t, "--allow 127.0.0.0/24")
	if got := o.apply("--allow 127.0.0.0/24 --group disk"); got.State != standby {
		t.Errorf("%+v", got)
	}
	o.want("false false false")
}
