// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// TestFlakyDisk: the server's disk has a write cache, and fails writes at random. After a power cut it must
// have every write that was acknowledged.
//
// The images are thin, on ext4. In "mapped" another program has mapped the image, so that no page can be dropped.
// In "cache" the server has that option, and the writes have the flag FUA.
func TestFlakyDisk(t *testing.T) {
	_, machines := start(t, 1, lab.Memory("700M"))
	m := machines[0]
	m.MustShell(`set -e; modprobe nbd; modprobe ext4 || :; mkdir -p /mnt/live /mnt/after
		for i in 0 1; do [ -e /dev/nbd$i ] || mknod /dev/nbd$i b $(tr : ' ' </sys/block/nbd$i/dev); done`)
	p := m.StartSelf("flaky", "device", "image", "mapped", "cache")
	for line := range p.Lines() {
		t.Log(line)
	}
	if r := p.Wait(); r.Status != 0 {
		t.Errorf("status %d: %s", r.Status, r.Stderr)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func shell(script string) {
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		panic(fmt.Sprintf("%s: %v: %s", script, err, out))
	}
}

// flaky runs in a guest. Its arguments are the cases.
func flaky(cases []string) (status int) {
	runtime.GOMAXPROCS(8) // this process serves the disks on which its own system calls wait
	live, after := attachFlaky(0), attachFlaky(1)
	for _, kind := range cases {
		live.load(sectors{})
		resource, option := live.path, map[string]string{"cache": " --cache"}[kind]
		if kind != "device" {
			resource = "/mnt/live/image"
			shell("mkfs.ext4 -q -F -b 4096 /dev/nbd0; mount -t ext4 /dev/nbd0 /mnt/live; truncate -s 16M /mnt/live/image; sync")
		}
		check(os.WriteFile("/etc/clnbd.conf", []byte("server data 10809 "+resource+" --allow 127.0.0.1"+option+"\n"), 0o644))
		daemon := exec.Command("clnbd", "-d")
		check(daemon.Start())
		shell("until clnbd status; do sleep 0.2; done")
		var mapping []byte
		if kind == "mapped" {
			f := must(os.Open(resource))
			mapping = must(unix.Mmap(int(f.Fd()), 0, flakyArea, unix.PROT_READ, unix.MAP_SHARED|unix.MAP_POPULATE))
			f.Close()
		}
		live.setFaults(true, kind == "device")
		acknowledged, failed := writeToFlaky(kind == "cache")
		after.load(live.cutPower())
		live.setFaults(false, false)
		check(daemon.Process.Signal(unix.SIGTERM))
		_ = daemon.Wait() // it reports the errors
		if mapping != nil {
			check(unix.Munmap(mapping))
		}
		var content []byte
		if kind == "device" {
			content = must(os.ReadFile(after.path))
		} else {
			shell("umount /mnt/live; mount -t ext4 /dev/nbd1 /mnt/after")
			content = must(os.ReadFile("/mnt/after/image"))
			shell("umount /mnt/after")
		}
		lost := 0
		for at, data := range acknowledged {
			if !bytes.HasPrefix(content[at:], data) {
				lost++
			}
		}
		fmt.Printf("%s: %d writes failed, %d were acknowledged, and %d of those are lost\n", kind, failed, len(acknowledged), lost)
		if lost > 0 || failed == 0 || len(acknowledged) < 50 {
			status = 1
		}
	}
	return status
}

const (
	flakyArea = 12 << 20
	flakyMark = "DATA0" // only writes with it fail, so that the file system stays usable
)

// writeToFlaky fills flakyArea through eight connections. Like a real client, it repeats a write that has failed.
func writeToFlaky(fua bool) (acknowledged map[int64][]byte, failed int) {
	acknowledged = make(map[int64][]byte)
	be, sizes, command := binary.BigEndian, []int64{512, 512, 1024, 1024, 4096, 4096, 8192, 131072}, uint32(1)
	if fua {
		command |= 1 << 16
	}
	var mu sync.Mutex
	var next atomic.Int64
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			conn := must(net.Dial("tcp", "127.0.0.1:10809"))
			defer conn.Close()
			must(nbdclient.Negotiate(conn, "data"))
			for reply := make([]byte, 16); ; {
				n := sizes[rand.N(len(sizes))]
				at := next.Add(n) - n
				if at+n > flakyArea {
					return
				}
				data := bytes.Repeat(fmt.Appendf(nil, "%s%011d", flakyMark, at), int(n/16))
				head := be.AppendUint32(be.AppendUint32(nil, 0x25609513), command)
				head = be.AppendUint32(be.AppendUint64(be.AppendUint64(head, 0), uint64(at)), uint32(n))
				for try, done := 0, false; try < 2 && !done; try++ {
					must(conn.Write(append(head, data...)))
					must(io.ReadFull(conn, reply))
					mu.Lock()
					if done = be.Uint32(reply[4:]) == 0; done {
						acknowledged[at] = data
					} else {
						failed++
					}
					mu.Unlock()
				}
			}
		})
	}
	all.Wait()
	return acknowledged, failed
}

// sectors has the content of a disk, by offset.
type sectors map[int64][512]byte

// flakyDisk is an NBD device of 48 MiB with a volatile write cache.
type flakyDisk struct {
	path string
	fd   int

	mu                      sync.Mutex
	medium, cache           sectors
	failWrites, failFlushes bool
}

func attachFlaky(index int) *flakyDisk {
	d := &flakyDisk{path: fmt.Sprint("/dev/nbd", index), medium: sectors{}, cache: sectors{}}
	d.fd = must(unix.Open(d.path, unix.O_RDWR|unix.O_CLOEXEC, 0))
	pair := must(unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0))
	const setSocket, setBlockSize, doIt, setBlocks, setTimeout, setFlags = 0xab00, 0xab01, 0xab03, 0xab07, 0xab09, 0xab0a
	const hasFlush = 1 | 4
	for _, c := range [][2]int{{setBlockSize, 512}, {setBlocks, 48 << 11}, {setTimeout, 600}, {setFlags, hasFlush}, {setSocket, pair[0]}} {
		check(unix.IoctlSetInt(d.fd, uint(c[0]), c[1]))
	}
	go d.serve(os.NewFile(uintptr(pair[1]), "nbd"))
	go func() {
		// A signal would end the call, and with it the device.
		runtime.LockOSThread()
		var all unix.Sigset_t
		for i := range all.Val {
			all.Val[i]--
		}
		check(unix.PthreadSigmask(unix.SIG_BLOCK, &all, nil))
		check(unix.IoctlSetInt(d.fd, doIt, 0))
	}()
	for ; ; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(fmt.Sprintf("/sys/block/nbd%d/pid", index)); err == nil {
			return d
		}
	}
}

func (d *flakyDisk) serve(kernel *os.File) {
	const read, write, flush, eio = 0, 1, 3, 5
	be := binary.BigEndian
	for head := make([]byte, 28); ; {
		must(io.ReadFull(kernel, head))
		command, at, data := be.Uint16(head[6:]), int64(be.Uint64(head[16:])), make([]byte, be.Uint32(head[24:]))
		if command == write {
			must(io.ReadFull(kernel, data))
		}
		code := uint32(0)
		d.mu.Lock()
		switch {
		case command == flush && d.failFlushes && rand.N(10) == 0:
			clear(d.cache)
			code = eio
		case command == flush:
			maps.Copy(d.medium, d.cache)
			clear(d.cache)
		case command == write && d.failWrites && bytes.Contains(data, []byte(flakyMark)) && rand.N(20) == 0:
			code = eio
		default:
			for rest := data; len(rest) > 0; rest, at = rest[512:], at+512 {
				if command == write {
					d.cache[at] = [512]byte(rest)
					continue
				}
				sector, cached := d.cache[at]
				if !cached {
					sector = d.medium[at]
				}
				copy(rest, sector[:])
			}
		}
		d.mu.Unlock()
		reply := append(be.AppendUint32(be.AppendUint32(nil, 0x67446698), code), head[8:16]...)
		if command == read {
			reply = append(reply, data...)
		}
		must(kernel.Write(reply))
	}
}

func (d *flakyDisk) setFaults(writes, flushes bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failWrites, d.failFlushes = writes, flushes
}

// cutPower returns what a power cut would leave.
func (d *flakyDisk) cutPower() sectors {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.medium)
}

func (d *flakyDisk) load(content sectors) {
	check(unix.IoctlSetInt(d.fd, unix.BLKFLSBUF, 0))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.medium, d.cache = content, sectors{}
}
