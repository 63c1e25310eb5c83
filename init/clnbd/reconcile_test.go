// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
)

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
	away := "client data /dev/nbd0 127.0.0.1 1 -r\n"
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

// TestRestartDuringRequest: a request waits for a disk without the supervisor's lock, while another one restarts
// that disk. It is a test for the race detector.
func TestRestartDuringRequest(t *testing.T) {
	k := newFakeKernel(t)
	c := Config{Dir: t.TempDir(), Root: k.root, open: func() (kernel, error) { return connection{k, make(chan struct{})}, nil }}
	s := &supervisor{config: c.complete(), ctx: t.Context(), disks: map[string]*disk{}}
	file, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 127.0.0.1 1 -r")
	begun, err := s.start(file, Request{})
	if err != nil || len(begun) != 1 {
		t.Fatalf("%d disks, %v", len(begun), err)
	}
	d := s.disks["data"]
	var request sync.WaitGroup
	request.Go(func() { settle(t.Context(), begun) })
	d.stop()
	d.start(d.parent)
	request.Wait()
	d.stop()
}

// TestConfirmed: when the server stops during a format, a person has to say that the disk is the right one. Its users
// get no error.
func TestConfirmed(t *testing.T) {
	b := newBench(t, "-r")
	b.until(Attached, "")
	b.server.become(func() { b.server.disk = ext4(1<<20, 0xaa) })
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
	b.server.become(func() { b.server.disk = ext4(1<<20, 0xbb) })
	b.until(Refused, "write -i "+uuidOf(0xbb))
	start(0xcc)
	b.until(Refused, "the disk here is "+uuidOf(0xcc))
	start(0xbb)
	b.until(Attached, "")
	b.sockets(3)

	// A wrong one changes nothing as long as the connection lives, and status warns.
	start(0xcc)
	b.warned("the configuration still wants " + uuidOf(0xcc))
	b.known(0xbb)
	start(0xbb)
	if w := b.until(Attached, "").Warning; strings.Contains(w, "wants") {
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
