// SPDX-License-Identifier: Apache-2.0

package host

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

const watchdogs = "sys/devices/virtual/watchdog/"

// A promise needs a softdog that resets the machine, and that can be stopped.
func TestSoftdogOptions(t *testing.T) {
	logged := func(options string) string { return "6,1,1,-;softdog: initialized. " + options + "\n" }
	withCommand := func(command string) string {
		return logged("soft_noboot=0 (nowayout=0)") + "6,2,2,-;softdog:              soft_reboot_cmd=" + command + " soft_active_on_boot=0\n"
	}
	for name, tt := range map[string]struct{ log, nowayout, refusal string }{
		"usable":             {log: logged("soft_noboot=0 (nowayout=0)")},
		"no line in the log": {},
		"nowayout in sysfs":  {nowayout: "1", refusal: "could not be stopped"},
		"nowayout in log":    {log: logged("soft_noboot=0 (nowayout=1)"), refusal: "could not be stopped"},
		"soft_noboot":        {log: logged("soft_noboot=1 (nowayout=0)") + "6,2,2,-;another line\n", refusal: "would not reset"},
		"no reboot command":  {log: withCommand("<not set>")},
		"reboot command":     {log: withCommand("recovery"), refusal: "too late"},
		"command removed":    {log: withCommand("recovery") + withCommand("<not set>")},
		"loaded again":       {log: logged("soft_noboot=1 (nowayout=1)") + logged("soft_noboot=0 (nowayout=0)")},
	} {
		t.Run(name, func(t *testing.T) {
			l := &linux{root: fixture.Lay(t, map[string]string{
				watchdogs + "watchdog1/identity": "Software Watchdog",
				watchdogs + "watchdog1/nowayout": tt.nowayout,
				"dev/watchdog1":                  "",
				"dev/kmsg":                       tt.log,
			}, nil)}
			if l.findSoftdog() == "" {
				t.Fatal("softdog is not found") // OpenWatchdog would load the real module
			}
			device, err := l.OpenWatchdog(t.Context())
			if tt.refusal != "" {
				fixture.Says(t, err, tt.refusal)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			device.Close()
		})
	}
}

// Opening another watchdog would start it, and so reset the machine.
func TestFindSoftdog(t *testing.T) {
	const module = "sys/module/softdog/refcnt"
	for name, tt := range map[string]struct {
		files map[string]string
		want  string
	}{
		"by its identity":  {map[string]string{watchdogs + "watchdog0/identity": "other", watchdogs + "watchdog1/identity": "Software Watchdog"}, "watchdog1"},
		"another identity": {map[string]string{module: "", watchdogs + "watchdog0/identity": "other"}, "."},
		"the only one":     {map[string]string{module: "", watchdogs + "watchdog0/dev": ""}, "watchdog0"},
		"no module":        {map[string]string{watchdogs + "watchdog0/dev": ""}, "."},
		"one of two":       {map[string]string{module: "", watchdogs + "watchdog0/dev": "", watchdogs + "watchdog1/dev": ""}, "."},
	} {
		l := &linux{root: fixture.Lay(t, tt.files, nil)}
		if got := filepath.Base(l.findSoftdog()); got != tt.want {
			t.Errorf("%s: it finds %q, want %q", name, got, tt.want)
		}
	}
}

// A plain file refuses each ioctl. A node must make no promise with a watchdog that has not started.
func TestSoftdogRefuses(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "watchdog"))
	fixture.Must(t, err)
	device := softdog{f}
	defer device.Close()
	fixture.Says(t, device.Start(5*time.Second), "set "+f.Name())
	fixture.Says(t, device.Stop(), "cannot be stopped")
}
