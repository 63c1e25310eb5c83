// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/procfs"
)

// runningServer is a server that an earlier supervisor or a group has started. Its processes are shells
// with the name, the arguments and the sockets of nbd-server. tests/nbd has the real program.
type runningServer struct {
	*testing.T
	*server
	supervisor *supervisor
	listener   *net.TCPListener
	firstPID   int
}

func parseServers(t *testing.T, line string) *config.File {
	t.Helper()
	file, findings := config.Parse("clnbd.conf", line)
	if len(findings) > 0 {
		t.Fatal(findings)
	}
	return file
}

// newRunningServer starts one with the rest of a line. edit changes its configuration of nbd-server.
func newRunningServer(t *testing.T, rest string, edit ...string) *runningServer {
	c := Config{Dir: t.TempDir()}.complete()
	r := &runningServer{T: t, server: &server{config: c, line: parseServers(t, "server data 10809 "+rest).Servers[0]},
		supervisor: &supervisor{config: c, ctx: t.Context(), servers: map[string]*server{}}}
	var err error
	if r.listener, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.listener.Close() })
	r.firstPID = r.spawn(r.listener)
	var list string
	for _, p := range r.line.Allow {
		list += config.Address(p) + "\n"
	}
	r.write(".pid", strconv.Itoa(r.firstPID)+"\n")
	r.write(".conf", strings.NewReplacer(edit...).Replace(r.text()))
	r.write(".allow", list)
	return r
}

func (r *runningServer) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *runningServer) write(suffix, text string) {
	r.must(os.WriteFile(r.path(suffix), []byte(text), 0o600))
}

// spawn starts a process that holds a socket, and returns its ID.
func (r *runningServer) spawn(socket interface{ File() (*os.File, error) }) int {
	file, err := socket.File()
	r.must(err)
	defer file.Close()
	program := filepath.Join(r.TempDir(), "nbd-server")
	r.must(os.Symlink("/bin/sh", program))
	cmd := &exec.Cmd{Path: program, Args: []string{"sh", "-c", "echo; read line", "-C", r.path(".conf")}, ExtraFiles: []*os.File{file}}
	_, err = cmd.StdinPipe()
	r.must(err)
	out, err := cmd.StdoutPipe()
	r.must(err)
	r.must(cmd.Start())
	r.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	_, err = bufio.NewReader(out).ReadByte()
	r.must(err)
	return cmd.Process.Pid
}

// connect returns the process that serves a new connection from an address.
func (r *runningServer) connect(from string) int {
	client, err := net.DialTCP("tcp4", &net.TCPAddr{IP: net.ParseIP(from)}, r.listener.Addr().(*net.TCPAddr))
	r.must(err)
	r.Cleanup(func() { _ = client.Close() })
	conn, err := r.listener.AcceptTCP()
	r.must(err)
	defer conn.Close()
	return r.spawn(conn)
}

// apply does what clnbd start does with a configuration, and returns the server's report.
func (r *runningServer) apply(line string) Server {
	r.Helper()
	_, err := r.supervisor.start(parseServers(r.T, line), Request{})
	r.must(err)
	report := r.supervisor.report()
	if len(report.Servers) != 1 {
		r.Fatalf("%+v", report)
	}
	return report.Servers[0]
}

func (r *runningServer) wantList(want string) {
	r.Helper()
	if got, err := os.ReadFile(r.path(".allow")); err != nil || string(got) != want {
		r.Errorf("the list is %q, want %q: %v", got, want, err)
	}
}

func alive(pid int) bool {
	stat, err := procfs.ReadStat(procfs.New("/").Process(pid))
	return err == nil && stat.State != "Z"
}

// TestRemovedClient: a client that is removed from --allow loses its connections, whatever else differs.
// The other client keeps its own.
func TestRemovedClient(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		edit                []string
		outdated            bool
	}{
		{name: "only the list"},
		{name: "another setting", after: " --cache", outdated: true},
		{name: "a group's server", before: " --group disk", after: " --group disk"},
		{name: "started without sync", edit: []string{"sync = true\n", "", "virtstyle = none\n", ""}, outdated: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRunningServer(t, "/srv/x --allow 127.0.0.0/24"+c.before, c.edit...)
			kept, removed, second := r.connect("127.0.0.2"), r.connect("127.0.0.3"), r.connect("127.0.0.3")
			got := r.apply("server data 10809 /srv/x --allow 127.0.0.2,192.0.2.0/24" + c.after)
			if got.State != Running || got.PID != r.firstPID || got.Exposed != "" || (got.Outdated != "") != c.outdated {
				t.Errorf("%+v", got)
			}
			if !alive(kept) || alive(removed) || alive(second) {
				t.Errorf("connections: allowed %t, removed %t and %t", alive(kept), alive(removed), alive(second))
			}
			r.wantList("127.0.0.2\n192.0.2.0/24\n")
		})
	}
}

// TestChangedServer: a server keeps its settings until it restarts. If they give more access than its
// line, it says so and accepts no added clients.
func TestChangedServer(t *testing.T) {
	const allow = " --allow 127.0.0.2,192.0.2.1"
	for _, c := range []struct{ before, after, exposed string }{
		{"/srv/x", "/srv/x -r", "still accepts writes;"},
		{"/srv/x", "/srv/x --tls /etc/clnbd.key", "still accepts clients without TLS;"},
		{"/srv/x", "/srv/x --listen 127.0.0.1", "still listens on 0.0.0.0;"},
		{"/srv/x", "/srv/new -r", "still gives /srv/x and accepts writes;"},
		{"/srv/x -r", "/srv/x", ""},
		{"/srv/x --listen 127.0.0.1", "/srv/x --listen 0.0.0.0", ""},
	} {
		r := newRunningServer(t, c.before+" --allow 127.0.0.0/24")
		kept, removed := r.connect("127.0.0.2"), r.connect("127.0.0.3")
		got := r.apply("server data 10809 " + c.after + allow)
		if got.Resource != "/srv/x" || !strings.Contains(got.Outdated, "gives /srv/x: to use the line in /etc/clnbd.conf, type clnbd stop server data") ||
			!strings.Contains(got.Exposed, c.exposed) || (got.Exposed == "") != (c.exposed == "") || !alive(kept) || alive(removed) {
			t.Errorf("%s: %+v; connections: allowed %t, removed %t", c.after, got, alive(kept), alive(removed))
		}
		if c.exposed != "" {
			r.wantList("127.0.0.2\n")
			if got := r.apply("server data 10809 " + c.before + allow); got.Exposed != "" || got.Outdated != "" {
				t.Errorf("with the old settings again: %+v", got)
			}
		}
		r.wantList("127.0.0.2\n192.0.2.1\n")
	}
}

// TestRemovedServer: a file that was saved empty takes no disk away. A server without a line keeps its
// clients, is reported, and is not started again.
func TestRemovedServer(t *testing.T) {
	const line = "server data 10809 /srv/x --allow 127.0.0.2"
	for _, known := range []bool{true, false} { // to the supervisor, before the line was removed
		r := newRunningServer(t, "/srv/x --allow 127.0.0.2")
		client := r.connect("127.0.0.2")
		if known {
			r.apply(line + ",192.0.2.1 -r") // the added client has to wait for a restart
		}
		got := r.apply("")
		if got.Port != 10809 || got.Resource != "/srv/x" || !strings.Contains(got.Outdated, "clnbd stop server data") || got.Exposed == "" || !alive(client) {
			t.Errorf("%+v; connection: %t", got, alive(client))
		}
		r.wantList("127.0.0.2\n")
		r.must(os.Remove(r.path(".allow")))
		r.supervisor.tend()
		r.wantList("127.0.0.2\n")
		if got := r.apply(line); got.Exposed != "" || got.Outdated != "" || !alive(client) {
			t.Errorf("with its line again: %+v; connection: %t", got, alive(client))
		}
		r.apply("")
		r.must(r.killAll())
		if r.supervisor.tend(); len(r.supervisor.report().Servers) > 0 {
			t.Errorf("after its death: %+v", r.supervisor.report())
		}
	}
}

// TestMissingList: the supervisor restores the list, and ends the connections that were made without it.
// So a server that an earlier version has started without the guard needs no restart.
func TestMissingList(t *testing.T) {
	r := newRunningServer(t, "/srv/x --allow 127.0.0.2")
	unguarded, _, _ := strings.Cut(r.text(), "prerun")
	r.write(".conf", unguarded)
	if got := r.apply("server data 10809 /srv/x --allow 127.0.0.2"); got.Outdated != "" {
		t.Errorf("%+v", got)
	}
	r.must(os.Remove(r.path(".allow")))
	stranger := r.connect("127.0.0.3")
	r.supervisor.tend()
	r.wantList("127.0.0.2\n")
	for end := time.Now().Add(time.Minute); alive(stranger); time.Sleep(time.Millisecond) {
		if time.Now().After(end) { // only a bug takes so long
			t.Fatal("the connection continues")
		}
	}
}

// TestUnwritableList: start fails if the list cannot be written, and the supervisor retries.
func TestUnwritableList(t *testing.T) {
	r := newRunningServer(t, "/srv/x --allow 127.0.0.0/24")
	r.must(os.Mkdir(r.path(".allow.new"), 0o700))
	_, err := r.supervisor.start(parseServers(t, "server data 10809 /srv/x --allow 127.0.0.2"), Request{})
	if err == nil || !strings.Contains(err.Error(), "write the list of clients") || r.supervisor.report().Servers[0].Exposed == "" {
		t.Errorf("%v, %+v", err, r.supervisor.report())
	}
	r.must(os.Remove(r.path(".allow.new")))
	r.supervisor.tend()
	r.wantList("127.0.0.2\n")
	if got := r.supervisor.report().Servers[0]; got.Exposed != "" {
		t.Errorf("%+v", got)
	}
}

// TestStopServer: stop ends the processes that the first one does not know, and no other server's.
func TestStopServer(t *testing.T) {
	r, other := newRunningServer(t, "/srv/x --allow 127.0.0.2"), newRunningServer(t, "/srv/x --allow 127.0.0.2")
	orphan := r.connect("127.0.0.2")
	r.apply("server data 10809 /srv/x --allow 127.0.0.2")
	r.must(r.supervisor.stop(Request{Kind: Servers, ID: "data"}))
	if alive(r.firstPID) || alive(orphan) || !alive(other.firstPID) {
		t.Errorf("first process %t, orphan %t, other server %t", alive(r.firstPID), alive(orphan), alive(other.firstPID))
	}
}

// TestClear: connections outlive their first process only if the next one has the same settings.
func TestClear(t *testing.T) {
	r := newRunningServer(t, "/srv/x --allow 127.0.0.2")
	client := r.connect("127.0.0.2")
	if r.must(r.clear()); alive(r.firstPID) || !alive(client) {
		t.Errorf("the same settings: listener %t, connection %t", alive(r.firstPID), alive(client))
	}
	r.line.ReadOnly = true
	if r.must(r.clear()); alive(client) {
		t.Error("a writable connection outlives the restart with -r")
	}
}

// TestRelativeDir: nbd-server gets absolute paths.
func TestRelativeDir(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	v := &server{config: Config{Dir: "state"}.complete(), line: config.Server{ID: "data", TLS: "/etc/clnbd.key"}}
	for _, name := range []string{"authfile", "keyfile"} {
		if got := setting(v.text(), name); filepath.Dir(got) != filepath.Join(dir, "state") {
			t.Errorf("%s = %s", name, got)
		}
	}
}
