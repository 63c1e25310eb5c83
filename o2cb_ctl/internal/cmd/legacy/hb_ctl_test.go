// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// Only the kernel's command line may count as an unmount, because that stop does not wait for a mount in progress.
func TestParseHeartbeatControl(t *testing.T) {
	region, device := libo2cb.Target{Region: "R1"}, libo2cb.Target{Device: "/dev/sdb"}
	for line, want := range map[string]heartbeatControl{
		"-K -u R1":            {action: 'K', target: region, service: "ocfs2", unmount: true},
		"-K -u R1 ocfs2":      {action: 'K', target: region, service: "ocfs2"},
		"-K -d /dev/sdb o2cb": {action: 'K', target: device, service: "o2cb"},
		"-S -u R1 o2cb":       {action: 'S', target: region, service: "o2cb"},
		"-K -S -u R1 o2cb":    {action: 'S', target: region, service: "o2cb"},
		"-K -I -u R1":         {action: 'I', target: region},
		"-K -u R1 -h":         {action: 'h'},
		"-K -u R1 -V":         {action: 'V'},
	} {
		if got, err := parseHeartbeatControl(strings.Fields(line)); got != want || err != nil {
			t.Errorf("%s: got %+v, %v, want %+v", line, got, err, want)
		}
	}
	for line, want := range map[string]string{
		"-u R1 o2cb":                "is missing",
		"-S -u R1":                  "the service is missing",
		"-K -d /dev/sdb":            "the service is missing",
		"-K o2cb":                   "name one volume",
		"-K -u R1 -d /dev/sdb o2cb": "name one volume",
		"-K -u R1 o2cb R2":          "unexpected argument",
	} {
		if _, err := parseHeartbeatControl(strings.Fields(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// A start or a stop that has failed is a success only in global mode.
func TestIsNoOp(t *testing.T) {
	global := fmt.Errorf("cluster web: %w", heartbeat.ErrGlobal)
	for action, want := range map[byte]bool{'S': true, 'K': true, 'I': false, 'P': false} {
		c := heartbeatControl{action: action}
		if got := c.isNoOp(global); got != want {
			t.Errorf("-%c in global mode: got %t, want %t", action, got, want)
		}
		if c.isNoOp(&libo2cb.InUseError{Cluster: "web"}) {
			t.Errorf("-%c: a refusal counts as a success", action)
		}
	}
}

// recordingManager records its calls, and answers each with err.
type recordingManager struct {
	calls []string
	err   error
}

func (m *recordingManager) record(call string) error {
	m.calls = append(m.calls, call)
	return m.err
}

func (m *recordingManager) StartHeartbeat(_ context.Context, target string, _ func(_, _ time.Duration)) (*heartbeat.Result, error) {
	return nil, m.record("start " + target)
}

func (m *recordingManager) StopHeartbeat(_ context.Context, target string) (string, bool, error) {
	return target, true, m.record("stop " + target)
}

func (m *recordingManager) ReleaseHeartbeat(_ context.Context, region string) error {
	return m.record("release " + region)
}

func (m *recordingManager) References(target string) (string, int, error) {
	return target, 2, m.record("count " + target)
}

func (m *recordingManager) PrioritizeHeartbeat(target string, priority int) error {
	return m.record(fmt.Sprint("prioritize ", target, " ", priority))
}

// A release does not wait for a mount in progress, and could drop its reference. So only the kernel's own call gets one.
func TestRunHeartbeatControl(t *testing.T) {
	for _, test := range []struct {
		line     string
		byKernel bool
		call     string
		output   string
	}{
		{line: "-K -u R1", byKernel: true, call: "release R1"},
		{line: "-K -u R1", call: "stop R1"},
		{line: "-K -u R1 ocfs2", byKernel: true, call: "stop R1"},
		{line: "-S -u R1 o2cb", call: "start R1"},
		{line: "-S -d /dev/missing o2cb", call: "start /dev/missing"}, // the start tests the device itself
		{line: "-I -u R1", byKernel: true, call: "count R1", output: "R1: 2 refs\n"},
		{line: "-P -u R1 -n 7", call: "prioritize R1 7"},
	} {
		c, err := parseHeartbeatControl(strings.Fields(test.line))
		fixture.Must(t, err)
		for _, answer := range []error{nil, errors.New("refused")} {
			m := &recordingManager{err: answer}
			var output strings.Builder
			err := c.run(t.Context(), m, func() bool { return test.byKernel }, &output)
			if calls := strings.Join(m.calls, ", "); calls != test.call || !errors.Is(err, answer) {
				t.Errorf("%+v: got the calls %q and %v, want %v", test, calls, err, answer)
			}
			if answer == nil && output.String() != test.output {
				t.Errorf("%+v: got the output %q", test, output.String())
			}
		}
	}
}

// The manager would take such a name for a device, and stop the heartbeat on it.
func TestRegionWithSlashIsRefused(t *testing.T) {
	c, err := parseHeartbeatControl([]string{"-K", "-u", "/dev/sdb"})
	fixture.Must(t, err)
	m := &recordingManager{}
	fixture.Says(t, c.run(t.Context(), m, func() bool { return true }, io.Discard), "not a UUID")
	if m.calls != nil {
		t.Errorf("got the calls %q", m.calls)
	}
}

// A device that hangs would block the stop, so it is tested first.
func TestStopAwaitsDevice(t *testing.T) {
	c, err := parseHeartbeatControl([]string{"-K", "-d", "/dev/missing", "o2cb"})
	fixture.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m := &recordingManager{}
	if err := c.run(ctx, m, func() bool { return false }, io.Discard); err == nil || m.calls != nil {
		t.Errorf("got the calls %q and %v", m.calls, err)
	}
}
