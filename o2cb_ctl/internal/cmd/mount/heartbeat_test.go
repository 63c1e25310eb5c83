// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/copies"
)

func TestHasOwnHeartbeat(t *testing.T) {
	for _, test := range []struct {
		volume volume.Volume
		want   bool
	}{
		{volume.Volume{Stack: "o2cb"}, true},
		{volume.Volume{Stack: "o2cb", GlobalHeartbeat: true}, false},
		{volume.Volume{Stack: "pcmk"}, false},
		{volume.Volume{LocalMount: true}, false},
	} {
		if got := hasOwnHeartbeat(&test.volume); got != test.want {
			t.Errorf("%+v: got %t, want %t", test.volume, got, test.want)
		}
	}
}

// The device is missing, so any attempt to start a heartbeat would fail.
func TestSingleNodeVolumeNeedsNoHeartbeat(t *testing.T) {
	device := filepath.Join(t.TempDir(), "missing")
	release, err := thisMachine().admit(t.Context(), device, &volume.Volume{Device: device, LocalMount: true}, io.Discard)
	fixture.Must(t, err)
	fixture.Must(t, release())
}

// The device and the folder are missing, so a real mount would fail.
func TestFakeMountDoesNothing(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	var output strings.Builder
	status := Run(t.Context(), []string{missing, missing, "-f"}, cli.Streams{Out: &output, Err: &output})
	if status != 0 || output.Len() > 0 {
		t.Errorf("status %d, output %q", status, output.String())
	}
}

// A mount with trust-disks skips the checks, but must still take the start lock and register its key.
func TestJoins(t *testing.T) {
	for options, want := range map[string]bool{"rw": true, "trust-disks": true, "remount": false, "nocluster": false} {
		l, err := parse([]string{"/dev/sdb", "/srv", "-o", options})
		if err != nil || l.joins() != want {
			t.Errorf("%s: got %t, %v, want %t", options, l.joins(), err, want)
		}
	}
}

// The message must not suggest starting a heartbeat on a disk that other machines use.
func TestRefusalOffersOverride(t *testing.T) {
	for reason, want := range map[error]bool{
		admission.ErrCached:      true,
		volume.ErrUnsupported:    true,
		admission.ErrOtherNodes:  false,
		admission.ErrNumberTaken: false,
		volume.ErrOccupied:       false,
	} {
		message := refusal(line{folder: "/srv"}, fmt.Errorf("check: %w", reason))
		if strings.Contains(message, trustOption) != want {
			t.Errorf("%q: want the override: %t", message, want)
		}
	}
}

// The job of mount -a must release its heartbeats even if the caller of mount(8) never collects that process.
func TestExitedMountIsNotRunning(t *testing.T) {
	if !isRunning(os.Getpid()) {
		t.Error("this process does not run")
	}
	cmd := exec.Command("true")
	fixture.Must(t, cmd.Start())
	var err error = unix.EINTR
	for err == unix.EINTR {
		err = unix.Waitid(unix.P_PID, cmd.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	fixture.Must(t, err)
	if isRunning(cmd.Process.Pid) {
		t.Error("a zombie runs")
	}
	fixture.Must(t, cmd.Wait())
	if isRunning(-1) {
		t.Error("a missing process runs")
	}
}

// A stale link of udev would start the heartbeat on a former copy of the volume.
func TestCheckLink(t *testing.T) {
	given := copies.Device{Name: "sdb", Path: "/dev/sdb", Label: []byte("copy")}
	original := copies.Device{Name: "sdc", Path: "/dev/sdc", Label: []byte("data")}
	source := fstab.Line{Source: "LABEL=data"}
	fixture.Says(t, checkLink(source, given, []copies.Device{given, original}, true), "is on /dev/sdc", "links it to /dev/sdb")
	if err := checkLink(source, given, []copies.Device{given, original}, false); err != nil {
		t.Errorf("the link did not select the device: %v", err)
	}
	if err := checkLink(source, given, []copies.Device{given}, true); err != nil {
		t.Errorf("no disk has the label: %v", err)
	}
}
