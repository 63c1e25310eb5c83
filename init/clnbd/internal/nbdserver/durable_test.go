// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const page = 4096

func TestEveryChangeReportsItsSync(t *testing.T) {
	for _, cache := range []bool{false, true} {
		f := prepare(t, image(t, page), false, cache)
		syncs := f.holdSyncs()
		c := f.listen().attach()
		for _, command := range []uint16{cmdWrite, cmdTrim, cmdWriteZeroes} {
			for err, want := range map[error]uint32{nil: 0, syscall.EIO: errIO, syscall.ENOSPC: errNoSpace, syscall.EDQUOT: errNoSpace, syscall.EPERM: errIO} {
				r, payload := writing(0, "x")
				if r.command = command; command != cmdWrite {
					payload = nil
				}
				if cache {
					r.flags = cmdFlagFUA
				}
				c.post(r, payload)
				receive(t, syncs) <- err
				if _, code := c.result(); code != want {
					t.Errorf("cache %t, command %d, sync %v: error %d, want %d", cache, command, err, code, want)
				}
			}
		}
		if s := f.Status(); s.Errors != 12 || !strings.HasPrefix(s.LastError, "zero 1 bytes at 0 of /") || s.LostWrites != cache {
			t.Errorf("status: %+v", s)
		}
	}
}

// Linux reports the error to the sync that is running, even if the page belongs to a later write.
func TestFailedSyncReachesEveryWriteThatItMayCover(t *testing.T) {
	f := prepare(t, image(t, 1<<20), false, false)
	syncs := f.holdSyncs()
	first, second := f.listen().attach(), f.attach()
	first.post(writing(0, "a"))
	running := receive(t, syncs)
	second.post(writing(page, "b"))
	until(t, "the second write is in the page cache", func() bool { return f.content(page, 1) == "b" })
	running <- syscall.EIO
	receive(t, syncs) <- nil
	for _, c := range []*client{first, second} {
		if _, code := c.result(); code != errIO {
			t.Errorf("error %d, want EIO", code)
		}
	}
	second.post(writing(page, "c"))
	receive(t, syncs) <- nil
	if _, code := second.result(); code != 0 {
		t.Errorf("a write after the failure has the error %d", code)
	}
}

// After a failed sync, Linux can report success for a write that the disk does not have.
func TestWritesAfterAFailedSyncAreReadBack(t *testing.T) {
	const at, size = page - 7, 2*chunk + sector + 7 // the image ends within a page
	for _, cache := range []bool{false, true} {
		f := prepare(t, image(t, at+size), false, cache)
		syncs := f.holdSyncs()
		c := f.listen().attach()
		c.post(request{command: cmdTrim, flags: cmdFlagFUA, length: 1}, nil)
		receive(t, syncs) <- syscall.EIO
		c.result()
		for _, command := range []uint16{cmdWrite, cmdWriteZeroes} {
			for _, want := range []uint32{errIO, 0} {
				r, payload := writing(at, strings.Repeat("0123456789", size)[:size])
				if r.command = command; command != cmdWrite {
					payload = nil
				}
				c.post(r, payload)
				sync := receive(t, syncs) // also with the option cache
				if want == errIO {
					must(f.disk.file.WriteAt([]byte("?"), at+size-1))
				}
				sync <- nil
				if _, code := c.result(); code != want {
					t.Errorf("cache %t, command %d: error %d, want %d: %s", cache, command, code, want, f.Status().LastError)
				}
			}
		}
	}
}

// A newer write to the same place must not make the older one look lost.
func TestReadBackComesBeforeTheNextWrite(t *testing.T) {
	f := prepare(t, image(t, page), false, false)
	f.disk.syncer.failures.Add(1)
	syncs := f.holdSyncs()
	c := f.listen().attach()
	c.post(writing(0, "old"))
	first := receive(t, syncs)
	c.post(writing(0, "new"))
	f.queued(2)
	first <- nil
	receive(t, syncs) <- nil
	for range 2 {
		if _, code := c.result(); code != 0 {
			t.Errorf("error %d: %s", code, f.Status().LastError)
		}
	}
}

func TestWriteNeedsASyncThatStartsAfterIt(t *testing.T) {
	f := prepare(t, image(t, 1<<20), false, false)
	syncs := f.holdSyncs()
	c := f.listen().attach()
	c.post(writing(0, "a"))
	running := receive(t, syncs)
	c.post(writing(page, "b"))
	until(t, "the second write is in the page cache", func() bool { return f.content(page, 1) == "b" })
	running <- nil
	receive(t, syncs) <- syscall.EIO
	for range 2 {
		if cookie, code := c.result(); cookie == 2 && code != errIO {
			t.Errorf("error %d, want EIO", code)
		}
	}
}

func TestFlushNeverSucceedsAfterLostWrites(t *testing.T) {
	f := prepare(t, image(t, page), false, true)
	syncs := f.holdSyncs()
	writer, other := f.listen().attach(), f.attach()
	writer.write(0, 0, "a") // needs no sync
	for i, step := range []struct {
		c    *client
		sync error
		want uint32
	}{{other, nil, 0}, {other, syscall.EIO, errIO}, {writer, nil, errIO}, {f.attach(), nil, errIO}} {
		step.c.post(request{command: cmdFlush}, nil)
		receive(t, syncs) <- step.sync
		if _, code := step.c.result(); code != step.want {
			t.Errorf("flush %d: error %d, want %d", i, code, step.want)
		}
	}
}

func TestFailedSyncDropsThePageCache(t *testing.T) {
	var s syncer
	var result error
	drops := 0
	s.init(func() error { return result }, func() { drops++ })
	for i, step := range []struct {
		result error
		drops  int
	}{{nil, 0}, {syscall.EIO, 1}, {nil, 2}, {nil, 2}} {
		result = step.result
		if err := s.sync(s.failureCount()); !errors.Is(err, step.result) || drops != step.drops {
			t.Errorf("sync %d: %v and %d drops", i, err, drops)
		}
	}
}

func TestFullDisk(t *testing.T) {
	if err := unix.Access("/dev/full", unix.W_OK); errors.Is(err, unix.EACCES) {
		t.Skipf("/dev/full: %v", err) // some sandboxes let only root write to it
	}
	f := prepare(t, image(t, page), false, true)
	full := must(os.OpenFile("/dev/full", os.O_RDWR, 0))
	defer full.Close()
	c := f.listen().attach()
	if err := unix.Dup3(int(full.Fd()), f.disk.fd, unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	c.write(errNoSpace, 0, "x")
	if s := f.Status(); s.Errors != 1 || !strings.HasSuffix(s.LastError, "no space left on device") {
		t.Errorf("status: %+v", s)
	}
}

func TestCloseReportsOnlyANewLoss(t *testing.T) {
	for _, known := range []bool{false, true} {
		disk := must(Open(image(t, page), false, true))
		disk.syncer.call = func() error { return syscall.EIO }
		if known && disk.flush() == nil {
			t.Error("the flush succeeds")
		}
		if err := disk.Close(); (err == nil) != known {
			t.Errorf("known %t: %v", known, err)
		}
	}
}
