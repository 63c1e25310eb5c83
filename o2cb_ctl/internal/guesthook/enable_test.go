// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/reexec"
)

func TestEnableAndDisable(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	alpha.launch(g)
	if got := alpha.only(); got.State != Unprotected || alpha.Enabled() {
		t.Errorf("before: %+v", got)
	}
	alpha.enable()
	if got := alpha.only(); got.State != Protected || !alpha.Enabled() {
		t.Errorf("after: %+v", got)
	}
	if again := alpha.enable(); len(again) > 0 {
		t.Errorf("a second run: %q", again)
	}
	beta.refuses(g, "it runs on alpha:")
	s, err := beta.Survey(t.Context())
	if missing := s.Without([]string{"Alpha.example.org", "gamma"}); err != nil || !slices.Equal(missing, []string{"gamma"}) {
		t.Errorf("hosts without the hook: %q, %v", missing, err)
	}
	alpha.perform(alpha.Disable(t.Context()))
	if again := alpha.perform(alpha.Disable(t.Context())); len(again) > 0 || alpha.Enabled() || alpha.only().State != Unprotected {
		t.Errorf("after disable: %q, %+v", again, alpha.only())
	}
	w.must(beta.start(g))
}

func TestGuestAlreadyRunsTwice(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	for _, m := range []*machine{alpha, beta} {
		m.launch(g)
		m.enable()
	}
	if got := beta.only(); got.State != Conflict || !strings.Contains(got.Problem, "also runs on alpha") || !strings.Contains(got.Fix, "failed migration") {
		t.Errorf("%+v", got)
	}
	alpha.stop(g)
	if got := beta.only(); got.State != Protected {
		t.Errorf("%+v", got)
	}
}

func TestEnableReloadsTheDaemon(t *testing.T) {
	w := newWorld(t)
	alpha := w.machine("alpha")
	// Like a libvirtd that is still starting, it ignores the first signal.
	alpha.daemon(`trap 'trap "echo ` + filepath.Dir(alpha.path(guestlock.HookFile)) + `/* >` + alpha.path("read") + `" HUP' HUP; echo; for i in $(seq 20); do read line; done`)
	w.must(os.Chtimes(alpha.path("run/libvirtd.pid"), time.Time{}, time.Now().Add(-time.Minute)))
	w.must(alpha.writeScript(script(reexec.Program)))
	if s, _ := alpha.Survey(t.Context()); !slices.Equal(s.Stale, []string{"libvirtd"}) {
		t.Errorf("%+v", s)
	}
	if steps := alpha.enable(); !slices.Contains(steps, "reload libvirtd") {
		t.Errorf("%q", steps)
	}
	w.await("the daemon reads the directory", func() bool { _, err := os.Stat(alpha.path("read")); return err == nil })
	if again := alpha.enable(); len(again) > 0 {
		t.Errorf("a second run: %q", again)
	}
}

func TestEnableContinuesAfterAnUnreadableGuest(t *testing.T) {
	w := newWorld(t)
	alpha, g := w.machine("alpha"), w.guest(2, w.disk("b"))
	alpha.launch(w.guest(1, "<unclosed>"))
	alpha.launch(g)
	alpha.enable()
	if s, err := alpha.Survey(t.Context()); err == nil || len(s.Guests) != 1 || s.Guests[0].State != Protected {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestProgramWithoutTheHook(t *testing.T) {
	w := newWorld(t)
	alpha := w.machine("alpha")
	program := alpha.path("it's o2cb_ctl")
	w.must(alpha.writeScript(script(program)))
	for _, code := range []string{"", "a later version with " + keeperJob, "0.1.0", keeperJob} {
		if code != "" {
			w.write(program, code)
			w.must(os.Chmod(program, 0o755))
		}
		s, err := alpha.Survey(t.Context())
		if want := strings.Contains(code, keeperJob); err != nil || s.Enabled != want || strings.Contains(s.Broken, program) == want {
			t.Errorf("program %q: %+v, %v", code, s, err)
		}
	}
}

func TestDisableReportsAVolumeThatItCouldNotRead(t *testing.T) {
	w := newWorld(t)
	alpha := w.machine("alpha")
	alpha.enable()
	w.must(os.Remove(alpha.path("proc/self/mountinfo")))
	w.must(os.Mkdir(alpha.path("proc/self/mountinfo"), 0o755))
	steps, err := alpha.Disable(t.Context())
	w.must(err)
	for _, step := range steps {
		err = step.Do(t.Context())
	}
	if err == nil || alpha.Enabled() {
		t.Errorf("the hook must be removed, and the remaining record reported: %v", err)
	}
}

func TestForeignHookIsKept(t *testing.T) {
	w := newWorld(t)
	alpha := w.machine("alpha")
	w.write(alpha.path(guestlock.HookFile), "#!/bin/sh\n")
	_, enable := alpha.Enable(t.Context(), "/bin/sh")
	_, disable := alpha.Disable(t.Context())
	if enable == nil || disable == nil || alpha.Enabled() {
		t.Errorf("%v, %v", enable, disable)
	}
}

// This test is not parallel: a fork elsewhere would keep a new program busy.
func TestScriptFailsOnlyToRefuse(t *testing.T) {
	for name, c := range map[string]struct {
		program string
		refuses bool
	}{
		"removed":    {"", false},
		"downgraded": {"echo unknown command; exit 1", false},
		"allows":     {"exit 0", false},
		"refuses":    {"exit 77", true},
		"crashes":    {`[ "$5" = probe ] && echo supported || kill -9 $$`, true},
	} {
		program := filepath.Join(t.TempDir(), "it's o2cb_ctl")
		if c.program != "" {
			if err := os.WriteFile(program, []byte("#!/bin/sh\n"+c.program), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		// The script finds this logger, and not that of the system.
		dir := filepath.Dir(program)
		if err := os.WriteFile(dir+"/logger", []byte("#!/bin/sh\necho \"$*\" >>\"$0.out\"; exit 1"), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, operation := range []string{"migrate", "prepare", "start", "started", "reconnect", "restore", "stopped", "release", "new"} {
			cmd := exec.Command("sh", "-c", string(script(program)), "o2cb", "vm1", operation, "begin", "-")
			cmd.Env = []string{"PATH=" + dir}
			err := cmd.Run()
			if want := c.refuses && slices.Contains([]string{"migrate", "prepare", "start"}, operation); (err != nil) != want {
				t.Errorf("%s, %s: %v", name, operation, err)
			}
		}
		logged, _ := os.ReadFile(dir + "/logger.out")
		if want := name == "removed" || name == "downgraded"; (strings.Count(string(logged), "vm1 starts without locks") == 1) != want {
			t.Errorf("%s: the log has %q", name, logged)
		}
	}
}

// TestScriptOfRPM: after a downgrade, a hook that names /usr/libexec would start guests without locks.
func TestScriptOfRPM(t *testing.T) {
	if text := string(script("/usr/libexec/o2cb/sbin/o2cb_ctl")); !strings.Contains(text, "program='/usr/lib/o2cb/sbin/o2cb_ctl'") {
		t.Error(text)
	}
}
