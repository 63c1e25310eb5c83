// SPDX-License-Identifier: Apache-2.0

package shutdown

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// No test here may use the type linux or skipToEnd: they would reboot the machine that runs the test.

const idleTimeout = 30 * time.Second

// model is a machine with its init system. Its forced stop, its sync and its reboot hang.
type model struct {
	stopsAt      string // the step that stops the heartbeat
	alone        bool
	unknownOrder bool

	mu    sync.Mutex // guards the fields below
	steps []string
	times map[string]time.Time
}

func (m *model) record(step string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.steps, m.times[step] = append(m.steps, step), time.Now()
}

func (m *model) heartbeat() (bool, time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.Contains(m.steps, m.stopsAt), idleTimeout
}

func (*model) goal() goal                             { return powerOff }
func (*model) clusterStopIsOver(context.Context) bool { return true }
func (m *model) awaitServices(context.Context) bool   { m.record("await"); return !m.unknownOrder }
func (m *model) skipToEnd(context.Context) error      { m.record("skip"); return nil }
func (m *model) hasPeers(context.Context) bool        { return !m.alone }
func (*model) grace(context.Context) time.Duration    { return maxGrace }
func (m *model) writeNotes(context.Context)           { m.record("notes") }
func (*model) warn(string)                            {}
func (m *model) sync()                                { m.record("sync"); time.Sleep(time.Hour) }
func (m *model) end(g goal)                           { m.record(string(g)); time.Sleep(time.Hour) }
func (m *model) reset(string)                         { m.record("reset") }

func (m *model) forceOffline(ctx context.Context, _ time.Duration) error {
	m.record("force")
	<-ctx.Done()
	return ctx.Err()
}

func TestTimeBeforeLastPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &model{stopsAt: "skip", times: map[string]time.Time{}}
		finish(t.Context(), m, m)
		time.Sleep(time.Hour) // for the abandoned calls
		force, sync := m.times["sync"].Sub(m.times["force"]), m.times["skip"].Sub(m.times["sync"])
		if force <= maxGrace*3/2 || sync < 5*time.Minute || force+sync > min(20*time.Minute, stopTimeout-idleTimeout) {
			t.Errorf("the forced stop gets %v, and the sync %v", force, sync)
		}
	})
}

func TestGrace(t *testing.T) {
	for span, want := range map[string]time.Duration{
		"": 90 * time.Second, "2min 30s": 150 * time.Second, "45s": 45 * time.Second, "500ms": 10 * time.Second,
		"1h": maxGrace, "2d": maxGrace, "infinity": maxGrace, "0": maxGrace,
	} {
		if got := parseGrace(span); got != want {
			t.Errorf("%q: got %v, want %v", span, got, want)
		}
	}
}

func TestFinish(t *testing.T) {
	for name, c := range map[string]struct {
		model *model
		want  string
	}{
		"ordinary":                {&model{stopsAt: "notes"}, "notes"},
		"services may still run":  {&model{unknownOrder: true}, "notes await"},
		"a process was left":      {&model{stopsAt: "force"}, "notes await force notes"},
		"no other node":           {&model{alone: true}, "notes await force notes"},
		"the last phase unmounts": {&model{stopsAt: "skip"}, "notes await force notes sync skip"},
		"everything hangs":        {&model{}, "notes await force notes sync skip sync poweroff reset"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := c.model
			m.times = map[string]time.Time{}
			finish(t.Context(), m, m)
			time.Sleep(time.Hour) // for the abandoned calls
			if got := strings.Join(m.steps, " "); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
			if took := m.times["reset"].Sub(m.times["skip"]); took >= idleTimeout {
				t.Errorf("%s: the heartbeat has outlived the network by %v", name, took)
			}
		})
	}
}

func TestGoal(t *testing.T) {
	for jobs, want := range map[string]goal{
		"": "",
		"7 o2cb-cluster.service stop running\n9 rescue.target start waiting":  "",
		"8 shutdown.target start waiting\n9 soft-reboot.target start waiting": "",
		"9 reboot.target stop waiting":                                        "",
		"9 reboot.target start waiting":                                       reboot,
		"9 poweroff.target start waiting":                                     powerOff,
	} {
		if got := goalOf(daemon.ParseJobs(jobs)); got != want {
			t.Errorf("%q: got %q, want %q", jobs, got, want)
		}
	}
}

func TestAwaitServices(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	const idle = "1 reboot.target start waiting\n2 o2cb-cluster.service stop running\n3 networking.service stop waiting\n4 dev-sda.device stop running\n"
	const busy, between = idle + "5 db.service stop running", idle + "5 db.service stop waiting"
	for want, lists := range map[bool][]string{
		true:  {between, busy, busy, "", busy, idle, idle},
		false: {idle, "", "", "", "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := systemd{reboot, func(context.Context) (jobs []daemon.Job) {
				jobs, lists = daemon.ParseJobs(lists[0]), lists[1:]
				return jobs
			}}
			if got := s.awaitServices(t.Context()); got != want || len(lists) > 0 {
				t.Errorf("got %t with %d lists left, want %t", got, len(lists), want)
			}
		})
	}
}

func TestScriptOrder(t *testing.T) {
	for links, want := range map[string]bool{"K02sendsigs K04o2cb": true, "K02sendsigs K02o2cb": false, "K19o2cb K64mysql": false} {
		s := sysvinit{reboot, t.TempDir()}
		for name := range strings.FieldsSeq(links) {
			if err := os.WriteFile(filepath.Join(s.links, name), nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.awaitServices(t.Context()); got != want {
			t.Errorf("%s: got %t", links, got)
		}
	}
}
