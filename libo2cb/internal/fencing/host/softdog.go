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

	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// This file implements [Watchdog] with the kernel module softdog. In watchdog fencing, a node promises to reset itself by
// a deadline, and the other nodes recover it after that time. softdog keeps that promise if the service hangs.
// So this file refuses a softdog that is known not to reset the machine, and one that cannot be stopped when the promise ends.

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
	// The options are checked first, because opening the device starts the watchdog.
	if err := l.checkSoftdogOptions(folder); err != nil {
		return nil, err
	}
	lockProgram()
	path := filepath.Join(l.root, "dev", filepath.Base(folder))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, unix.EBUSY) {
		return nil, &WatchdogError{
			Found: "another program uses softdog",
			Fix:   "find it with fuser -v " + path + " /dev/watchdog, and stop it or give it a hardware watchdog",
		}
	}
	if err != nil {
		return nil, err
	}
	return softdog{f}, nil
}

// checkSoftdogOptions fails if the module was loaded with options that do not suit watchdog fencing.
func (l *linux) checkSoftdogOptions(folder string) error {
	options := l.loggedSoftdogOptions()
	// With nowayout, softdog would reset a healthy machine after the service has ended. Some kernels also show it in sysfs.
	noWayOut, _ := smallfile.Read(folder + "/nowayout")
	if noWayOut == "1" || strings.Contains(options, "nowayout=1") {
		return &WatchdogError{
			Found: "softdog was loaded with nowayout=1, so it could not be stopped",
			Fix:   reloadSoftdog,
		}
	}
	// With soft_noboot, this node would still run when the other nodes take over its locks.
	if strings.Contains(options, "soft_noboot=") && !strings.Contains(options, "soft_noboot=0") {
		return &WatchdogError{
			Found: "softdog was loaded with soft_noboot, so it would not reset this machine",
			Fix:   reloadSoftdog,
		}
	}
	// With soft_reboot_cmd, the kernel first shuts its devices down. A hung disk can delay that beyond the promised time.
	if strings.Contains(options, "soft_reboot_cmd=") && !strings.Contains(options, "soft_reboot_cmd=<not set>") {
		return &WatchdogError{
			Found: "softdog was loaded with soft_reboot_cmd, so it could reset this machine too late",
			// loadSoftdog cannot override this option, because an empty value counts as set.
			Fix: "remove that option from /etc/modprobe.d and from the kernel's command line, and type rmmod softdog",
		}
	}
	return nil
}

// loggedSoftdogOptions returns the one or two lines that softdog has logged when it was last loaded. The module does not
// show its options in /sys/module. If the log no longer has these lines, the result is empty, and most options go unnoticed.
func (l *linux) loggedSoftdogOptions() string {
	options := ""
	for _, line := range klog.Read(filepath.Join(l.root, "dev/kmsg")) {
		text, isSoftdog := strings.CutPrefix(line.Text, "softdog:")
		if !isSoftdog {
			continue
		}
		text = strings.TrimSpace(text)
		switch {
		case strings.HasPrefix(text, "initialized."):
			options = text
		case strings.HasPrefix(text, "soft_reboot_cmd="):
			options += " " + text
		}
	}
	return options
}

// findSoftdog returns softdog's folder in sysfs, or "". It opens no device, because that would start the watchdog.
func (l *linux) findSoftdog() string {
	// softdog has no parent device, so it is below "virtual". Most hardware watchdogs have one.
	folders, _ := filepath.Glob(filepath.Join(l.root, "sys/devices/virtual/watchdog/watchdog*"))
	_, moduleErr := os.Stat(filepath.Join(l.root, "sys/module/softdog"))
	onlyCandidate := moduleErr == nil && len(folders) == 1
	for _, folder := range folders {
		identity, err := smallfile.Read(folder + "/identity")
		if identity == "Software Watchdog" {
			return folder
		}
		// Not every kernel shows the identity. A wrong guess would start another watchdog, which could reset the machine.
		if err != nil && onlyCandidate {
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
	if unitfile.HasSystemd("/") {
		run := []string{"systemd-run", "--quiet", "--service-type=oneshot", "--collect", "--property=DefaultDependencies=no"}
		words = append(run, words...)
	}
	out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput()
	if err == nil {
		return nil
	}
	found := fmt.Sprintf("the module softdog cannot be loaded: %v %s", err, out)
	return &WatchdogError{
		Found: strings.Join(strings.Fields(found), " "), // in one line
		Fix:   "type modprobe softdog nowayout=0; if it is missing, install the modules of the running kernel",
	}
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
		// The reset cannot be prevented, so it is delayed for as long as possible.
		_ = d.ioctl(unix.WDIOC_SETTIMEOUT, longest)
		return &WatchdogError{
			Found: "softdog cannot be stopped, so it resets this machine 18 hours after the service has ended",
			Fix:   "load it with nowayout=0, and reboot this node",
		}
	}
	// The next open starts the watchdog. With the short timeout of a promise, it could reset the machine too early.
	return d.ioctl(unix.WDIOC_SETTIMEOUT, usual)
}

func (d softdog) Close() { _ = d.File.Close() }
