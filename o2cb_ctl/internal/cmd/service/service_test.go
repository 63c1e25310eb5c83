// SPDX-License-Identifier: Apache-2.0

package service

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// TestAwaitDisks: a disk that comes late is waited for, once it is said, and no other
// failure is.
func TestAwaitDisks(t *testing.T) {
	away := fmt.Errorf("region X: %w", volume.ErrNotFound)
	other := errors.New("the cluster has no node of this name")
	aborted := reexec.Describe(latemount.ErrMembersChanged, child.Reasons()...).Err(child.Reasons()...) // a child starts the regions
	for _, test := range []struct {
		name   string
		wait   time.Duration
		answer []error
		status int // of an init script
	}{
		{"there", time.Minute, []error{nil}, 0},
		{"late", time.Minute, []error{away, nil}, 0},
		{"never", time.Nanosecond, []error{away}, serviceTryLater},
		{"not waited for", 0, []error{away}, serviceFailed},
		{"nodes keep joining at boot", time.Minute, []error{aborted}, serviceTryLater},
		{"nodes keep joining after a late disk", time.Minute, []error{away, aborted}, serviceTryLater},
		{"nodes keep joining at another time", 0, []error{aborted}, serviceFailed},
		{"another failure", time.Minute, []error{other}, serviceFailed},
	} {
		var said bytes.Buffer
		s := &service{Env: &front.Env{Std: cli.Streams{Err: &said}}, ctx: t.Context(), wait: test.wait}
		calls := 0
		err := s.awaitDisks(func() error {
			calls++
			return test.answer[calls-1]
		}, volume.ErrNotFound)
		status := 0
		if e, is := errors.AsType[cli.StatusError](withServiceStatus(err)); is {
			status = e.Status
		}
		if calls != len(test.answer) || status != test.status {
			t.Errorf("%s: %d calls and status %d (%v), want %d and %d", test.name, calls, status, err, len(test.answer), test.status)
		}
		if waited := strings.Count(said.String(), "waiting up to"); waited != min(1, len(test.answer)-1) {
			t.Errorf("%s: said %q", test.name, said.String())
		}
	}
}

// TestDryRunRefuses: without a cluster, a dry run fails with the status of the action.
func TestDryRunRefuses(t *testing.T) {
	for action, want := range map[string]int{"reload": serviceNotRunning, "online": serviceNotConfigured} {
		var said bytes.Buffer
		s := newServiceAction(t.Context(), &front.Env{Std: cli.Streams{Out: &said, Err: &said}, Root: fixture.Lay(t, fixture.Machine(), nil)})
		s.dryRun = true
		err := s.run(action, "")
		if e, _ := errors.AsType[cli.StatusError](err); e.Status != want {
			t.Errorf("%s: status %d (%v), want %d; it printed %q", action, e.Status, err, want, said.String())
		}
	}
}

// TestHasOtherUser: the stop of the service drops only its own references, and those of former mounts.
func TestHasOtherUser(t *testing.T) {
	s := &service{Env: &front.Env{Root: fixture.Lay(t, map[string]string{recordDir + "/OWN": ""}, nil)}}
	for h, want := range map[libo2cb.Heartbeat]bool{
		{Region: "OWN"}:                                  true,
		{Region: "OWN", References: 1}:                   false,
		{Region: "OWN", References: 2}:                   true,
		{Region: "OWN", References: 2, Leftover: true}:   false,
		{Region: "OWN", References: 3, Leftover: true}:   true,
		{Region: "OTHER"}:                                true,
		{Region: "OTHER", References: 1}:                 true,
		{Region: "OTHER", References: 1, Leftover: true}: false,
		{Region: "OTHER", References: 2, Leftover: true}: true,
	} {
		if got := s.hasOtherUser(h); got != want {
			t.Errorf("%+v: got %t, want %t", h, got, want)
		}
	}
}
