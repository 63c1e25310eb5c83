// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// TestIsTransient: an error that is not known to be transient ends the late mount.
func TestIsTransient(t *testing.T) {
	for err, want := range map[error]bool{
		volume.ErrNotOCFS2:                                  false,
		fmt.Errorf("read: %w", syscall.EIO):                 true,
		errClusterUnreadable:                                true,
		libo2cb.ErrNoCluster:                                true,
		&admission.Refusal{Err: admission.ErrOtherNodes}:    false,
		&admission.Refusal{Err: admission.ErrNumberTaken}:   false,
		volume.ErrOccupied:                                  false,
		errors.New("a check that a later version may have"): false,
	} {
		if isTransient(err) != want {
			t.Errorf("%v: transient is %t", err, !want)
		}
	}
}

// TestAbortedStartIsTransient: the late mount stays pending after other nodes have aborted each attempt of a start.
func TestAbortedStartIsTransient(t *testing.T) {
	aborted := &heartbeat.Error{Op: "start", Err: errors.Join(latemount.ErrMembersChanged, syscall.EIO)}
	if fromChild := reexec.Describe(aborted, child.Reasons()...).Err(child.Reasons()...); !isTransient(fromChild) {
		t.Errorf("%v cancels the late mount", fromChild)
	}
}

func TestCheckFolder(t *testing.T) {
	dir := t.TempDir()
	for folder, want := range map[string]error{dir: nil, dir + "/none": syscall.ENOENT, "/dev/null": syscall.ENOTDIR, "/dev/null/x": syscall.ENOTDIR} {
		if err := (line{folder: folder}).checkFolder(); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", folder, err, want)
		}
		if err := (line{folder: folder, options: []string{"remount"}}).checkFolder(); err != nil {
			t.Errorf("remount of %s: %v", folder, err)
		}
	}
}

func TestIsMountRoot(t *testing.T) {
	var proc syscall.Stat_t
	if err := syscall.Stat("/proc", &proc); err != nil {
		t.Fatal(err)
	}
	for folder, want := range map[string]bool{"/proc": true, "/proc/self": false, "/": false, "/proc/none": false} {
		if isMountRoot(folder, uint64(proc.Dev)) != want {
			t.Errorf("%s is the root of procfs: %t", folder, !want)
		}
	}
}
