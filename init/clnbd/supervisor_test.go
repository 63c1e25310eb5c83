// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/key"
	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// TestRestart: a server that restarts gets its disk's connection back.
func TestRestart(t *testing.T) {
	b := newBench(t, "-r")
	if d := b.until(Attached, ""); d.Size != 1<<20 || d.Reattached != 0 {
		t.Errorf("%+v", d)
	}
	b.server.stop()
	b.until(Stalled, "connection refused")
	b.server.start()
	if d := b.until(Attached, ""); d.Reattached != 1 || d.Resent != 3 || b.kernel.taken() != 2 {
		t.Errorf("%+v, %d sockets", d, b.kernel.taken())
	}
}

// TestMissingDriver: the disk waits for the driver, and says so; servers start without it.
func TestMissingDriver(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	ctx := t.Context()
	if _, err := b.client.Stop(ctx, Disks, "data", false); err != nil {
		t.Fatal(err)
	}
	b.end()
	b.missing.Store(true)
	text, err := os.ReadFile(b.config.File)
	if err != nil {
		t.Fatal(err)
	}
	text = append(text, "server image 10809 /nowhere --allow 192.0.2.1\n"...)
	if err := os.WriteFile(b.config.File, text, 0o644); err != nil {
		t.Fatal(err)
	}
	b.run()
	b.until(Attaching, "this kernel has no nbd driver")
	if r, err := b.client.Status(ctx); err != nil || len(r.Servers) != 1 || !strings.Contains(r.Servers[0].Why, "/nowhere does not exist") {
		t.Errorf("the server was not tried: %+v, %v", r, err)
	}
	if _, err := b.client.Start(ctx, Disks, "data"); err == nil || !strings.Contains(err.Error(), "this kernel has no nbd driver") {
		t.Errorf("attach without a driver: %v", err)
	}
	b.missing.Store(false)
	b.until(Attached, "")
}

// TestOpenDevice: a start outlasts udev's probe of a new device, and reports a device that stays open.
func TestOpenDevice(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	start := func(opened int) Disk {
		if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
			t.Fatal(err)
		}
		b.kernel.mu.Lock()
		b.kernel.opened = opened
		b.kernel.mu.Unlock()
		r, _ := b.client.Start(t.Context(), Disks, "data") // the report has the result
		if len(r.Disks) != 1 {
			t.Fatalf("%+v", r)
		}
		return r.Disks[0]
	}
	if d := start(3); d.State != Attached {
		t.Errorf("open for a moment: %+v", d)
	}
	if d := start(1e6); d.State != Attaching || !strings.Contains(d.Why, "busy") {
		t.Errorf("always open: %+v", d)
	}
}

// TestOtherDisk: a server that comes back with something else does not get its place.
func TestOtherDisk(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) }) // it was empty, and was formatted
	b.until(Attached, "")
	b.sockets(2)
	if d := b.until(Attached, ""); d.Identity.UUID != uuidOf(0xaa) {
		t.Errorf("identity %v", d.Identity)
	}
	for words, change := range map[string]func(){
		"a disk of 2097152 bytes, but this machine expects one of 1048576": func() { b.server.disk = ext4(2<<20, 0xbb) },
		"a disk of 524288 bytes, but this machine expects one of 1048576":  func() { b.server.disk = ext4(1<<19, 0xaa) },
		"the identity ext4 " + uuidOf(0xbb) + ", but":                      func() { b.server.disk = ext4(1<<20, 0xbb) },
		"the identity size only, but":                                      func() { b.server.disk = make([]byte, 1<<20) },
		"a disk without fua":                                               func() { b.server.flags = nbdclient.HasFlags | nbdclient.Flush },
	} {
		before := b.kernel.taken()
		b.server.restartWith(change)
		b.until(Refused, words)
		if b.kernel.taken() != before {
			t.Errorf("%s: the kernel got it", words)
		}
		b.server.restartWith(func() { b.server.disk, b.server.flags = ext4(1<<20, 0xaa), goodFlags })
		b.until(Attached, "")
	}
}

// TestLargerDisk: a disk with a known UUID may grow. The device gets the new size when it is attached again.
func TestLargerDisk(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.restartWith(func() { b.server.disk = make([]byte, 2<<20) })
	b.until(Refused, "a disk of 2097152 bytes")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) })
	b.known(0xaa)

	before := b.kernel.taken()
	b.server.restartWith(func() { b.server.disk = ext4(2<<20, 0xaa) })
	b.sockets(before + 1)
	if d := b.until(Attached, ""); d.Size != 1<<20 {
		t.Errorf("after the reconnect: %+v", d)
	}

	if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
		t.Fatal(err)
	}
	if _, err := b.client.Start(t.Context(), Disks, "data"); err != nil {
		t.Fatal(err)
	}
	if d := b.until(Attached, ""); d.Size != 2<<20 {
		t.Errorf("after detach and attach: %+v", d)
	}
}

// TestTakeover: the next supervisor has the disks of one that died, also when their server
// went away in between.
func TestTakeover(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.end()
	b.run()
	if b.until(Attached, ""); b.kernel.taken() != 1 {
		t.Errorf("%d sockets", b.kernel.taken())
	}
	b.server.restartWith(func() {})
	b.sockets(2)
	b.until(Attached, "")
	b.end()
	b.server.restartWith(func() {})
	b.run()
	b.sockets(3)
	if d := b.until(Attached, ""); d.Reattached != 2 {
		t.Errorf("%+v", d)
	}
}

// TestFormatted: a disk that was formatted anywhere is known by its new identity. No program of this
// machine has to open its device for that.
func TestFormatted(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) })
	b.sockets(2)
	b.until(Attached, "")
	b.watched() // else it could be another disk
	b.server.format(ext4(4096, 0xbb))
	b.known(0xbb)
	b.server.restartWith(func() {})
	b.sockets(3)
	b.until(Attached, "")
}

// TestFormattedHere: a disk that this machine has formatted is known at once, not only at the next periodic read.
// The server can restart before.
func TestFormattedHere(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) })
	b.sockets(2)
	b.watched()
	if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
		t.Fatal(err)
	}
	b.end()
	if err := os.Remove(filepath.Join(b.kernel.root, "dev/nbd0")); err != nil {
		t.Fatal(err)
	}
	usual := b.config.timing
	b.config.timing.Poll = time.Hour
	b.run()
	b.known(0xaa)
	for _, uuid := range []byte{0xbb, 0xcc} {
		b.server.format(ext4(4096, uuid))
		b.kernel.writeFile("dev/nbd0", "formatted")
		b.known(uuid)
	}
	b.end()
	b.config.timing = usual
	b.server.restartWith(func() {})
	b.run()
	b.until(Attached, "")
	b.sockets(4)
}

// TestNewImage: a server can give another disk to new clients while the kernel's connection still has the
// old one. The new disk is not taken for the old one, neither then nor after the server's restart.
func TestNewImage(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) })
	b.sockets(2)
	b.known(0xaa)
	b.server.replace(ext4(1<<20, 0xbb))
	b.end() // this closes the probe
	b.run()
	b.warned("now offers a different disk, ext4 " + uuidOf(0xbb))
	b.known(0xaa)
	b.server.restartWith(func() {})
	b.until(Refused, uuidOf(0xbb))
}

// TestOneConnection: a server that gives each client one connection is found out before the network fails.
func TestOneConnection(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.setHandler(func(c net.Conn) { _ = c.Close() })
	b.end()
	b.run()
	b.warned("the server refuses a second connection")
	b.server.setHandler(nil)
	b.end()
	b.run()
	for b.until(Attached, "").Warning != "" {
		time.Sleep(time.Millisecond)
	}
}

// TestLargestRequest: the kernel sends no larger requests than the server takes, and another server that
// takes less is refused: what waits could be larger. After the detach all is as before.
func TestLargestRequest(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
		t.Fatal(err)
	}
	const file = "sys/block/nbd0/queue/max_sectors_kb"
	if err := os.MkdirAll(filepath.Dir(filepath.Join(b.kernel.root, file)), 0o755); err != nil {
		t.Fatal(err)
	}
	b.kernel.writeFile(file, "1280\n")
	is := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(filepath.Join(b.kernel.root, file)); err != nil || string(got) != want {
			t.Errorf("requests of %q kB, %v, want %q", got, err, want)
		}
	}
	b.server.restartWith(func() { b.server.maxRequest = 65535 })
	if _, err := b.client.Start(t.Context(), Disks, "data"); err != nil {
		t.Fatal(err)
	}
	b.until(Attached, "")
	is("60\n")
	b.server.restartWith(func() { b.server.maxRequest = 32768 })
	b.until(Refused, "accepts at most 32768 bytes in a request")
	b.server.restartWith(func() { b.server.maxRequest = 0 })
	b.until(Attached, "")
	if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
		t.Fatal(err)
	}
	is("1280\n")
}

// TestPinned: with -i only that disk is attached.
func TestPinned(t *testing.T) {
	b := newBench(t, "-r -i "+strings.ToUpper(uuidOf(0xaa)))
	b.until(Refused, "finds no UUID")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) })
	b.until(Attached, "")
}

// TestThisMachine: a disk of is on this machine cannot be written over the network.
func TestThisMachine(t *testing.T) {
	b := newBench(t, "")
	b.until(Refused, "is on this machine")
	if b.kernel.taken() != 0 {
		t.Error("the kernel got it")
	}
}

// TestStrangeServers: whatever answers, the supervisor says what is wrong and goes on
// trying.
func TestStrangeServers(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	for words, handler := range map[string]func(net.Conn){
		"not an NBD server": func(c net.Conn) { _, _ = c.Write([]byte("SSH-2.0-OpenSSH_9.2p1\r\n")) },
		"closed the conne":  func(c net.Conn) { _ = c.Close() },
	} {
		b.server.restartWith(func() { b.server.handler = handler })
		b.until(Stalled, words)
	}
	b.server.restartWith(func() { b.server.handler = nil })
	b.until(Attached, "")
}

// TestDetach: only an unused disk is detached, unless it is forced.
func TestDetach(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	ctx := context.Background()
	b.kernel.writeFile("proc/self/mountinfo", "36 35 43:0 / /srv rw - ocfs2 /dev/nbd0 rw\n")
	if _, err := b.client.Stop(ctx, Disks, "data", false); err == nil || !strings.Contains(err.Error(), "mounted on /srv") {
		t.Errorf("a mounted disk: %v", err)
	}
	b.until(Attached, "")
	region := "sys/kernel/config/cluster/web/heartbeat/ABCD"
	if err := os.MkdirAll(filepath.Join(b.kernel.root, region), 0o755); err != nil {
		t.Fatal(err)
	}
	b.kernel.writeFile("proc/self/mountinfo", "")
	b.kernel.writeFile(region+"/dev", "nbd0\n")
	if _, err := b.client.Stop(ctx, Disks, "data", false); err == nil || !strings.Contains(err.Error(), "heartbeat ABCD") {
		t.Errorf("a disk with a heartbeat: %v", err)
	}
	if _, err := b.client.Stop(ctx, Disks, "date", false); err == nil || !strings.Contains(err.Error(), "no client date") {
		t.Errorf("an unknown disk: %v", err)
	}
	if r, err := b.client.Stop(ctx, Disks, "data", true); err != nil || len(r.Disks) != 0 {
		t.Errorf("by force: %v, %v", r, err)
	}
	// The kernel keeps it until the last program has closed it.
	b.kernel.writeFile("sys/block/nbd0/backend", "clnbd data 1\n")
	b.kernel.writeFile("sys/block/nbd0/pid", "1\n")
	if r, err := b.client.Start(ctx, Disks, "data"); err != nil || len(r.Disks) != 1 || !strings.Contains(r.Disks[0].Why, "from an earlier attach") {
		t.Errorf("while it is open: %v, %v", r, err)
	}
	for _, name := range []string{"pid", "backend"} {
		if err := os.Remove(filepath.Join(b.kernel.root, "sys/block/nbd0", name)); err != nil {
			t.Fatal(err)
		}
	}
	b.until(Attached, "")
	if r, err := b.client.Start(ctx, Disks, "data"); err != nil || len(r.Disks) != 1 || r.Disks[0].State != Attached {
		t.Errorf("again: %v, %v", r, err)
	}
}

// TestOne: there is one supervisor at a time.
func TestOne(t *testing.T) {
	b := newBench(t, "-r")
	if err := Run(context.Background(), b.config); !errors.Is(err, ErrRunning) {
		t.Errorf("a second one: %v", err)
	}
	b.end()
	if _, err := b.client.Status(context.Background()); !errors.Is(err, ErrNoSupervisor) {
		t.Errorf("without one: %v", err)
	}
}

// TestNoTLS: a disk whose line asks for TLS is not attached without it.
func TestNoTLS(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clnbd.key")
	b := newBench(t, "-r --tls "+file)
	b.until(Attaching, file+" does not exist")
	if err := key.Make(file); err != nil {
		t.Fatal(err)
	}
	b.until(Refused, "the server does not offer TLS")
	if b.kernel.taken() != 0 {
		t.Error("the kernel got it")
	}
	if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
		t.Error(err)
	}
	if left, err := filepath.Glob(filepath.Join(b.config.Dir, "*.tls")); err != nil || len(left) > 0 {
		t.Errorf("copies of the key are left: %v, %v", left, err)
	}
}

// TestChangedDisk: an attached disk keeps its line, and start says so. One that is not attached takes the
// new line at once.
func TestChangedDisk(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	line, err := os.ReadFile(b.config.File)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ text, want string }{
		{strings.Replace(string(line), " -r", " -r -t 30", 1), "type clnbd detach data and clnbd attach data"},
		{string(line), ""},
		{"# nothing\n", "has no line for this disk any more"},
	} {
		if err := os.WriteFile(b.config.File, []byte(c.text), 0o644); err != nil {
			t.Fatal(err)
		}
		r, err := b.client.Start(t.Context(), "", "")
		if err != nil || len(r.Disks) != 1 || !strings.Contains(r.Disks[0].Outdated, c.want) || (c.want == "") != (r.Disks[0].Outdated == "") {
			t.Errorf("%s: %+v, %v", c.text, r, err)
		}
	}
	if r, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil || len(r.Disks) != 0 {
		t.Errorf("%+v, %v", r, err)
	}

	// A server that is not there, and then another line.
	away := "client data /dev/nbd0 " + strings.Replace(fixture.ReservePort(t).String(), ":", " ", 1) + " -r\n"
	for _, text := range []string{away, string(line)} {
		if err := os.WriteFile(b.config.File, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		r, err := b.client.Start(t.Context(), "", "")
		if want := map[bool]State{true: Attaching, false: Attached}[text == away]; err != nil || len(r.Disks) != 1 || r.Disks[0].State != want || r.Disks[0].Outdated != "" {
			t.Errorf("%s: %+v, %v", text, r, err)
		}
	}
}

// TestConfirmed: when the server stops during a format, a person has to say that the disk is the right one. Its users
// get no error.
func TestConfirmed(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xaa) })
	b.sockets(2)
	b.known(0xaa)
	line, err := os.ReadFile(b.config.File)
	if err != nil {
		t.Fatal(err)
	}
	start := func(uuid byte) {
		t.Helper()
		if err := os.WriteFile(b.config.File, []byte(strings.TrimSpace(string(line))+" -i "+uuidOf(uuid)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if r, err := b.client.Start(t.Context(), "", ""); err != nil || len(r.Disks) != 1 || r.Disks[0].Outdated != "" {
			t.Errorf("%+v, %v", r, err)
		}
	}
	b.server.restartWith(func() { b.server.disk = ext4(1<<20, 0xbb) })
	b.until(Refused, "write -i "+uuidOf(0xbb))
	start(0xcc)
	b.until(Refused, "this machine expects "+uuidOf(0xcc))
	start(0xbb)
	b.until(Attached, "")
	b.sockets(3)

	// A wrong one changes nothing as long as the connection lives, and status warns.
	start(0xcc)
	b.warned("still has -i " + uuidOf(0xcc))
	b.known(0xbb)
	start(0xbb)
	if w := b.until(Attached, "").Warning; strings.Contains(w, "still has -i") {
		t.Error(w)
	}
	b.sockets(3)
}

// TestChangedOther: a disk that waits for its server takes its new line also when another line is started.
func TestChangedOther(t *testing.T) {
	b := newBench(t, "-r -i "+uuidOf(0xaa))
	b.until(Refused, "")
	line, err := os.ReadFile(b.config.File)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(b.config.File, []byte(strings.Replace(string(line), " -i "+uuidOf(0xaa), "", 1)), 0o644); err != nil {
		t.Fatal(err)
	}
	if r, err := b.client.Start(t.Context(), Servers, ""); err != nil || len(r.Disks) != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	b.until(Attached, "")
}

// TestStartAfterRepair: start reports a new attempt, not the failure from before a repair.
func TestStartAfterRepair(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clnbd.key")
	b := newBench(t, "-r --tls "+file)
	start := func(state State, why string) {
		t.Helper()
		r, err := b.client.Start(t.Context(), Disks, "data")
		if err != nil || len(r.Disks) != 1 || r.Disks[0].State != state || !strings.Contains(r.Disks[0].Why, why) {
			t.Fatalf("%+v, %v; want %s and %q", r.Disks, err, state, why)
		}
	}
	b.until(Attaching, file)
	b.end()
	b.config.timing.Retry, b.config.timing.SlowRetry = time.Hour, time.Hour // only a start causes an attempt
	b.run()
	b.until(Attaching, file)
	if err := key.Make(file); err != nil {
		t.Fatal(err)
	}
	start(Refused, "the server does not offer TLS")

	// The same holds for a disk that waits for a new connection.
	b = newBench(t, "-r")
	b.until(Attached, "")
	b.end()
	b.config.timing.SlowRetry = time.Hour
	b.run()
	b.server.restartWith(func() { b.server.disk = make([]byte, 2<<20) })
	b.until(Refused, "2097152 bytes")
	b.server.restartWith(func() { b.server.disk = make([]byte, 1<<20) })
	start(Attached, "")
}
