// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"compress/gzip"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus/hooks/test"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// TestLateMountAfterAbortedStarts: other nodes abort two mounts until their limit of four minutes. During the second
// one, the other node unmounts the volume, as for fsck.ocfs2. The third attempt must wait until it has mounted it again.
func TestLateMountAfterAbortedStarts(t *testing.T) {
	disk := newImage(t)
	disk.setMounted(true)
	w := newWaiter(t, disk.Name())
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		mount := func(context.Context, []fstab.Line, fstab.Line) error {
			attempt := attempts.Add(1)
			if attempt == 3 {
				return nil
			}
			time.Sleep(4 * time.Minute)
			disk.setMounted(attempt == 1)
			return latemount.ErrMembersChanged
		}
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
		defer cancel()
		waitLock, err := w.point.Lock()
		if err != nil {
			t.Fatal(err)
		}
		defer waitLock.Close()
		done := make(chan error, 1)
		go func() { done <- w.wait(ctx, mount) }()
		for w.point.WaitsFor().Reason != latemount.Unmounted {
			if time.Sleep(time.Second); len(done) > 0 {
				t.Fatalf("the late mount has ended after %d attempts, without a wait for the other node: %v", attempts.Load(), <-done)
			}
		}
		if time.Sleep(3 * shortestPause); attempts.Load() != 2 {
			t.Errorf("%d attempts while the volume is unmounted, want 2", attempts.Load())
		}
		synctest.Wait()
		disk.setMounted(true)
		if err := <-done; err != nil || attempts.Load() != 3 {
			t.Errorf("%d attempts and the error %v, want 3 and none", attempts.Load(), err)
		}
	})
}

// An attempt can hang because of another node. The disk has answered by then.
func TestAttemptIsAnnounced(t *testing.T) {
	disk := newImage(t)
	disk.setMounted(true)
	w := newWaiter(t, disk.Name())
	waitLock, err := w.point.Lock()
	if err != nil {
		t.Fatal(err)
	}
	defer waitLock.Close()
	var event string
	err = w.wait(t.Context(), func(context.Context, []fstab.Line, fstab.Line) error {
		event = w.point.WaitsFor().Event
		return nil
	})
	if err != nil || !strings.HasPrefix(event, "attempt 1 of") {
		t.Errorf("during the attempt, the mount waits until %q; the error is %v", event, err)
	}
}

// newWaiter returns the late mount of a device, on a node that is online and has no heartbeat yet.
func newWaiter(t *testing.T, device string) *waiter {
	files := fixture.Online()
	maps.DeleteFunc(files, func(name, _ string) bool { return strings.Contains(name, "/R1/") })
	files["etc/fstab"], files["sbin/mount.ocfs2.ocfs2-tools"] = device+" /late ocfs2 _netdev\n", ""
	files["run/utmp"] = "" // for its folder
	root := fixture.Lay(t, files, nil)
	log, _ := test.NewNullLogger()
	return &waiter{point: latemount.MountPoint{Root: root, Path: "/late"}, log: log,
		needs: prerequisites{env: &front.Env{Root: root, Config: libo2cb.DefaultConfig}}}
}

// image is a volume that mkfs.ocfs2 has made. It is for a global heartbeat, so that no check watches it in real time.
type image struct {
	*os.File
	t                 *testing.T
	lastRead, slotMap int64
}

func newImage(t *testing.T) *image {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	packed, err := os.Open("../../../../libo2cb/volume/testdata/global-4096.img.gz")
	check(err)
	defer packed.Close()
	content, err := gzip.NewReader(packed)
	check(err)
	file, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	check(err)
	t.Cleanup(func() { file.Close() })
	_, err = io.Copy(file, content)
	check(err)
	check(file.Truncate(64 << 20)) // the packed file ends before the slot map
	disk := &image{File: file, t: t}
	slotMap, err := volume.FindSlotMap(disk)
	check(err)
	_, err = slotMap.Nodes(disk) // it reads the only block of the map
	check(err)
	disk.slotMap = disk.lastRead
	return disk
}

func (d *image) ReadAt(p []byte, offset int64) (int, error) {
	d.lastRead = offset
	return d.File.ReadAt(p, offset)
}

// setMounted gives the first slot to node 1, or frees it.
func (d *image) setMounted(mounted bool) {
	slot := []byte{0, 0, 0, 0, 1, 0, 0, 0} // struct ocfs2_extended_slot
	if mounted {
		slot[0] = 1
	}
	if _, err := d.WriteAt(slot, d.slotMap); err != nil {
		d.t.Error(err)
	}
}
