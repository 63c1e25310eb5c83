// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/client"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/driver"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/supervision"
	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// fakeKernel is the driver as far as a supervisor sees it: it keeps a socket until that is
// dead, and shows in sysfs what it has. It outlives supervisors.
type fakeKernel struct {
	root string
	t    *testing.T

	mu      sync.Mutex
	disk    driver.Disk
	socket  int // a duplicate; 0 without a disk
	sockets int // how many it has taken
	opened  int // for how many more attempts to attach another program has the device open
}

func newFakeKernel(t *testing.T) *fakeKernel {
	root := t.TempDir()
	for _, dir := range []string{"proc/self", "sys/block/nbd0", "dev"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	k := &fakeKernel{root: root, t: t}
	k.writeFile("proc/self/mountinfo", "")
	k.writeFile("sys/block/nbd0/dev", "43:0\n")
	// The connections are real ones.
	if err := os.Symlink("/proc/net", filepath.Join(root, "proc/net")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if k.socket != 0 {
			_ = unix.Close(k.socket)
		}
	})
	return k
}

func (k *fakeKernel) writeFile(name, text string) {
	if err := os.WriteFile(filepath.Join(k.root, name), []byte(text), 0o644); err != nil {
		k.t.Error(err)
	}
}

// take keeps a duplicate of a socket and marks it, as the driver does.
func (k *fakeKernel) take(socket int) error {
	if err := unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &unix.Timeval{Sec: 20}); err != nil {
		return err
	}
	if k.socket != 0 {
		if err := unix.Close(k.socket); err != nil {
			return err
		}
	}
	var err error
	k.socket, err = unix.FcntlInt(uintptr(socket), unix.F_DUPFD_CLOEXEC, 3)
	k.sockets++
	return err
}

func (k *fakeKernel) Connect(disk driver.Disk, socket int) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.opened > 0 {
		k.opened--
		return unix.EBUSY
	}
	if k.socket != 0 {
		return unix.EBUSY
	}
	k.disk = disk
	k.writeFile("dev/nbd0", "") // the driver makes most devices only now
	k.writeFile("sys/block/nbd0/pid", "1\n")
	k.writeFile("sys/block/nbd0/backend", disk.Backend+"\n")
	k.writeFile("sys/block/nbd0/inflight", "       1        2\n")
	return k.take(socket)
}

func (k *fakeKernel) Reconnect(_ int, backend string, socket int) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.socket == 0 || backend != k.disk.Backend {
		return unix.EINVAL
	}
	info, err := unix.GetsockoptTCPInfo(k.socket, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return err
	}
	if info.State == 1 { // it lives, and the new one is dropped
		k.t.Error("the kernel got a connection while the old one lived")
		return nil
	}
	return k.take(socket)
}

func (k *fakeKernel) Disconnect(int) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	err := errors.Join(unix.Close(k.socket), os.Remove(filepath.Join(k.root, "sys/block/nbd0/pid")), os.Remove(filepath.Join(k.root, "sys/block/nbd0/backend")))
	k.socket = 0
	return err
}

func (k *fakeKernel) taken() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.sockets
}

// connection is one supervisor's connection to the fake kernel, which never reports dead connections:
// the supervisor has to poll.
type connection struct {
	*fakeKernel
	end chan struct{}
}

func (c connection) Dead() (int, error) { <-c.end; return 0, net.ErrClosed }
func (c connection) Close() error       { close(c.end); return nil }

// fakeServer gives a disk over the protocol, until it is stopped. It can be started again
// at the same port.
type fakeServer struct {
	t       *testing.T
	address string

	mu         sync.Mutex
	disk       []byte
	flags      nbdclient.Flags
	maxRequest uint32         // bytes of a request; 0: it names no limit
	handler    func(net.Conn) // instead of the protocol
	l          net.Listener
	conns      []net.Conn

	watched bool // a client reads what lies on the disk again and again
}

const goodFlags = nbdclient.HasFlags | nbdclient.Flush | nbdclient.FUA

func newFakeServer(t *testing.T) *fakeServer {
	s := &fakeServer{t: t, address: fixture.ReservePort(t).String(), disk: make([]byte, 1<<20), flags: goodFlags}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *fakeServer) start() {
	s.t.Helper()
	l, err := net.Listen("tcp", s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.l = l
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.mu.Lock()
			s.conns = append(s.conns, conn)
			handler := s.handler
			s.mu.Unlock()
			if handler == nil {
				handler = s.serve
			}
			go handler(conn)
		}
	}()
}

// stop ends the server and its connections, as the end of its process does.
func (s *fakeServer) stop() {
	_ = s.l.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	s.conns, s.watched = nil, false
}

// restartWith restarts the server with something changed.
func (s *fakeServer) restartWith(change func()) {
	s.t.Helper()
	s.stop()
	s.mu.Lock()
	change()
	s.mu.Unlock()
	s.start()
}

// replace gives another disk to new clients. The old ones keep theirs.
func (s *fakeServer) replace(disk []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk = disk
}

// format writes to the start of the disk, as another client does.
func (s *fakeServer) format(head []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	copy(s.disk, head)
}

// setHandler changes how new connections are served.
func (s *fakeServer) setHandler(handler func(net.Conn)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handler = handler
}

// serve answers one option and then reads. It knows no other request.
func (s *fakeServer) serve(conn net.Conn) {
	defer conn.Close()
	s.mu.Lock()
	disk, flags, maxRequest := s.disk, s.flags, s.maxRequest
	s.mu.Unlock()
	send := func(values ...any) {
		var b bytes.Buffer
		for _, v := range values {
			_ = binary.Write(&b, binary.BigEndian, v)
		}
		_, _ = conn.Write(b.Bytes())
	}
	send([]byte("NBDMAGICIHAVEOPT"), uint16(3))
	var option struct {
		Client         uint32
		Magic          [8]byte
		Option, Length uint32
	}
	if binary.Read(conn, binary.BigEndian, &option) != nil {
		return
	}
	if _, err := io.CopyN(io.Discard, conn, int64(option.Length)); err != nil {
		return
	}
	const magic = uint64(0x3e889045565a9)
	send(magic, option.Option, uint32(3), uint32(12), uint16(0), uint64(len(disk)), uint16(flags))
	if maxRequest > 0 {
		send(magic, option.Option, uint32(3), uint32(14), uint16(3), uint32(1), uint32(4096), maxRequest)
	}
	send(magic, option.Option, uint32(1), uint32(0))
	var request struct {
		Magic        uint32
		Type         uint32
		Handle, From uint64
		Length       uint32
	}
	for reads := 1; binary.Read(conn, binary.BigEndian, &request) == nil; reads++ {
		s.mu.Lock()
		data := bytes.Clone(disk[request.From : request.From+uint64(request.Length)])
		s.watched = s.watched || reads > 4 // an attach takes three
		s.mu.Unlock()
		send(uint32(0x67446698), uint32(0), request.Handle, data)
	}
}

// ext4 returns a disk with a file system of that UUID.
func ext4(size int, uuid byte) []byte {
	disk := make([]byte, size)
	copy(disk[1024+56:], "\x53\xef")
	copy(disk[1024+104:], bytes.Repeat([]byte{uuid}, 16))
	return disk
}

func uuidOf(b byte) string {
	return fmt.Sprintf("%x-%[2]x-%[2]x-%[2]x-%x", bytes.Repeat([]byte{b}, 4), bytes.Repeat([]byte{b}, 2), bytes.Repeat([]byte{b}, 6))
}

// bench is a supervisor with a fake kernel and a fake server. Its disk is read-only, because the
// server is on the same machine.
type bench struct {
	*testing.T
	config Config
	kernel *fakeKernel
	server *fakeServer
	client Client
	end    func()

	missing atomic.Bool // the kernel's driver
}

func newBench(t *testing.T, options string) *bench {
	b := &bench{T: t, kernel: newFakeKernel(t), server: newFakeServer(t)}
	dir := t.TempDir()
	host, port, err := net.SplitHostPort(b.server.address)
	if err != nil {
		t.Fatal(err)
	}
	b.config = Config{File: filepath.Join(dir, "clnbd.conf"), Dir: filepath.Join(dir, "run"), Root: b.kernel.root,
		timing: supervision.Timing{Poll: 10 * time.Millisecond, Retry: 10 * time.Millisecond, SlowRetry: 10 * time.Millisecond, Response: time.Minute, Drain: 20 * time.Millisecond}}
	log := logrus.New()
	log.SetOutput(t.Output())
	b.config.Log = log
	b.client.Config = b.config
	if err := os.WriteFile(b.config.File, []byte("client data /dev/nbd0 "+host+" "+port+" "+options+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	b.run()
	t.Cleanup(func() { b.end() })
	return b
}

// run starts a supervisor. end ends it as its death does: nothing is detached.
func (b *bench) run() {
	b.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan struct{})
	c := b.config
	c.openKernel = func() (client.Kernel, error) {
		if b.missing.Load() {
			return nil, driver.ErrMissing
		}
		return connection{b.kernel, make(chan struct{})}, nil
	}
	c.Notify = func(string) { close(ready) }
	done := make(chan error, 1)
	go func() { done <- Run(ctx, c) }()
	select {
	case <-ready:
	case err := <-done:
		b.Fatal(err)
	}
	b.end = func() {
		cancel()
		if err := <-done; err != nil {
			b.Error(err)
		}
		b.end = func() {}
	}
}

// until waits for a state of the disk whose reason has certain words.
func (b *bench) until(state State, words string) Disk {
	b.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // only a bug takes so long
	defer cancel()
	for {
		r, err := b.client.Status(ctx)
		if err != nil {
			b.Fatalf("not %s, %q: %v", state, words, err)
		}
		if len(r.Disks) == 1 && r.Disks[0].State == state && strings.Contains(r.Disks[0].Why, words) {
			return r.Disks[0]
		}
		if ctx.Err() != nil {
			b.Fatalf("not %s, %q: %+v", state, words, r)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// sockets waits until the kernel has taken so many.
func (b *bench) sockets(n int) {
	b.Helper()
	for end := time.Now().Add(time.Minute); b.kernel.taken() != n; time.Sleep(time.Millisecond) {
		if time.Now().After(end) { // only a bug takes so long
			b.Fatalf("%d sockets, want %d", b.kernel.taken(), n)
		}
	}
}

// watched waits until the supervisor watches the disk of the server that runs now.
func (b *bench) watched() {
	b.Helper()
	is := func() bool {
		b.server.mu.Lock()
		defer b.server.mu.Unlock()
		return b.server.watched
	}
	for end := time.Now().Add(time.Minute); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) { // only a bug takes so long
			b.Fatal("the disk is not watched")
		}
	}
}

// known waits until the disk has an identity.
func (b *bench) known(uuid byte) {
	b.Helper()
	for end := time.Now().Add(time.Minute); b.until(Attached, "").Identity.UUID != uuidOf(uuid); time.Sleep(time.Millisecond) {
		if time.Now().After(end) { // only a bug takes so long
			b.Fatalf("the disk is not known as %s", uuidOf(uuid))
		}
	}
}

// warned waits until status warns of the disk.
func (b *bench) warned(words string) {
	b.Helper()
	warns := func(d Disk) bool {
		return strings.Contains(d.Warning, words) && strings.Contains(d.ReconnectRisk, words)
	}
	for end := time.Now().Add(time.Minute); !warns(b.until(Attached, "")); time.Sleep(time.Millisecond) {
		if time.Now().After(end) { // only a bug takes so long
			b.Fatalf("no warning of %q: %+v", words, b.until(Attached, ""))
		}
	}
}
