// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/klog"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// WatchdogError says why softdog cannot be used, and what to do about it.
type WatchdogError struct{ Found, Fix string }

func (e *WatchdogError) Error() string { return e.Found + "; " + e.Fix }

// reloadSoftdog is the advice for a softdog that was loaded with the wrong options.
const reloadSoftdog = "type rmmod softdog; the service then loads it with the right options"

// softdog is the kernel's software watchdog. It is exact, and can be stopped. A hardware watchdog need not be either,
// and is left to systemd.
type softdog struct{ *os.File }

func (l *linux) OpenWatchdog(ctx context.Context) (Watchdog, error) {
	folder := l.findSoftdog()
	if folder == "" {
		if err := loadSoftdog(ctx); err != nil {
			return nil, err
		}
		folder = l.findSoftdog()
		if folder == "" {
			return nil, &WatchdogError{
				Found: "softdog is loaded, but has no device",
				Fix:   "look for a line about it in /etc/modprobe.d",
			}
		}
	}
	// Only the kernel's log shows all options of the module. Some kernels also have nowayout in sysfs.
	options := ""
	for _, line := range klog.Read(filepath.Join(l.root, "dev/kmsg")) {
		if strings.HasPrefix(line.Text, "softdog: initialized.") {
			options = line.Text
		}
	}
	if forever, _ := smallfile.Read(folder + "/nowayout"); forever == "1" || strings.Contains(options, "nowayout=1") {
		return nil, &WatchdogError{"softdog was loaded with nowayout=1, so it could not be stopped", reloadSoftdog}
	}
	if strings.Contains(options, "soft_noboot=") && !strings.Contains(options, "soft_noboot=0") {
		return nil, &WatchdogError{
			Found: "softdog was loaded with soft_noboot, so it would not reset this machine",
			Fix:   reloadSoftdog,
		}
	}
	lockProgram()
	path := filepath.Join(l.root, "dev", filepath.Base(folder))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, unix.EBUSY) {
		return nil, &WatchdogError{
			Found: "another program uses softdog",
			Fix:   "find it with fuser -v " + path + " /dev/watchdog, and stop it or give it a hardware watchdog",
		}
	} else if err != nil {
		return nil, err
	}
	return softdog{f}, nil
}

// findSoftdog returns softdog's folder in sysfs, or "". It opens no device, because that would start the watchdog.
func (l *linux) findSoftdog() string {
	// A hardware watchdog has a parent device, so it is not below "virtual".
	folders, _ := filepath.Glob(filepath.Join(l.root, "sys/devices/virtual/watchdog/watchdog*"))
	_, moduleErr := os.Stat(filepath.Join(l.root, "sys/module/softdog"))
	onlyCandidate := moduleErr == nil && len(folders) == 1
	for _, folder := range folders {
		identity, err := smallfile.Read(folder + "/identity") // not every kernel has it
		if identity == "Software Watchdog" || (err != nil && onlyCandidate) {
			return folder
		}
	}
	return ""
}

// loadSoftdog loads the module. Under systemd it uses systemd-run, because the service's unit must not load modules.
func loadSoftdog(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	words := []string{"/sbin/modprobe", "softdog", "nowayout=0", "soft_noboot=0"}
	if _, err := os.Stat("/run/systemd/system"); err == nil {
		words = append([]string{"systemd-run", "--quiet", "--service-type=oneshot", "--collect", "--property=DefaultDependencies=no"}, words...)
	}
	out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput()
	if err == nil {
		return nil
	}
	return &WatchdogError{strings.Join(strings.Fields(fmt.Sprintf("the module softdog cannot be loaded: %v %s", err, out)), " "),
		"type modprobe softdog nowayout=0; if it is missing, install the modules of the running kernel"}
}

// lockProgram locks the program's pages in memory, so that a stalled disk cannot block the code that keeps a promise.
// It ignores errors, because softdog keeps the promise in that case.
func lockProgram() {
	program, err := os.Executable()
	if err != nil {
		return
	}
	maps, _ := os.ReadFile("/proc/self/maps")
	for line := range bytes.Lines(maps) {
		var from, to uintptr
		n, _ := fmt.Sscanf(string(line), "%x-%x r", &from, &to)
		if n == 2 && bytes.Contains(line, []byte(" "+program)) {
			_, _, _ = unix.Syscall(unix.SYS_MLOCK, from, to-from, 0)
		}
	}
}

func (d softdog) ioctl(request uint, value int) error {
	if err := unix.IoctlSetPointerInt(int(d.Fd()), request, value); err != nil {
		return fmt.Errorf("set %s: %w", d.Name(), err)
	}
	return nil
}

func (d softdog) Start(timeout time.Duration) error {
	if err := d.ioctl(unix.WDIOC_SETTIMEOUT, int(timeout/time.Second)); err != nil {
		return err
	}
	return d.ioctl(unix.WDIOC_SETOPTIONS, unix.WDIOS_ENABLECARD)
}

func (d softdog) Stop() error {
	const usual, longest = 60, 65535 // seconds
	if err := d.ioctl(unix.WDIOC_SETOPTIONS, unix.WDIOS_DISABLECARD); err != nil {
		_ = d.ioctl(unix.WDIOC_SETTIMEOUT, longest)
		return &WatchdogError{"softdog cannot be stopped, so it resets this machine 18 hours after the service has ended",
			"load it with nowayout=0, and reboot this node"}
	}
	return d.ioctl(unix.WDIOC_SETTIMEOUT, usual) // the next open starts it
}

func (d softdog) Close() { _ = d.File.Close() }
