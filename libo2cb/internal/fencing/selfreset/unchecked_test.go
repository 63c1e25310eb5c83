// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// resumed is a node that has mounted sda. The volume was last checked at the time 200.
type resumed struct {
	*node
	unmounted bool
	stack     string
	delay     time.Duration // of each reading
	marks     []string      // at the time of the reset
}

type superblock struct {
	host.Volume
	super *volume.Volume
}

func (s superblock) Superblock() *volume.Volume { return s.super }

func (r *resumed) Mounts() []host.Mount {
	if r.unmounted {
		return nil
	}
	return []host.Mount{{Device: "sda"}}
}

func (r *resumed) Volume(string) (host.Volume, error) {
	time.Sleep(r.delay)
	return superblock{super: &volume.Volume{UUID: "A", Stack: r.stack, LastCheck: 200}}, nil
}

func (r *resumed) Reset(string) { r.marks = readMarks(r.service) }

func readMarks(s *Service) (names []string) {
	entries, _ := os.ReadDir(string(reset.UncheckedAt(s.Root)))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func newResumed(t *testing.T) *resumed {
	r := &resumed{node: newNode(t), stack: stack.Label}
	r.service.System = r
	r.service.noteMount(host.Mount{Device: "sda"}, &volume.Volume{UUID: "A", Stack: stack.Label, LastCheck: 100})
	return r
}

func TestMarksBeforeReset(t *testing.T) {
	for name, tt := range map[string]struct {
		prepare func(*resumed)
		want    string
	}{
		"checked during the pause": {func(*resumed) {}, "A.200"},
		"a disk that hangs":        {func(r *resumed) { r.delay = time.Minute }, "A.100"},
		"not mounted":              {func(r *resumed) { r.unmounted = true }, ""},
		"another stack":            {func(r *resumed) { r.stack = "pcmk" }, ""},
		"a write-protected disk":   {func(r *resumed) { fixture.FileIn(t, r.service.Root, "sys/class/block/sda/ro", "1\n") }, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newResumed(t)
			tt.prepare(r)
			began := time.Now()
			r.service.declaredDead("evidence")
			if got := strings.Join(r.marks, " "); got != tt.want || time.Since(began) > keyLimit {
				t.Errorf("%s: a reset after %v with the marks %q, want %q", name, time.Since(began), got, tt.want)
			}
			time.Sleep(r.delay)
		})
	}
}

func TestMarkLastsUntilCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResumed(t)
		r.service.Follow(t.Context(), &settings.Settings{IfDeclaredDead: settings.Warn}, nil, false)
		r.service.declaredDead("evidence")
		for _, step := range []struct {
			what      string
			uuid      string
			lastCheck int64
			marks     int
		}{
			{"another volume", "B", 300, 1},
			{"the next mount", "A", 200, 1},
			{"a check on a machine whose clock is behind", "A", 50, 0},
			{"the restore of a backup", "A", 200, 0},
		} {
			r.service.noteMount(host.Mount{Device: "sda"}, &volume.Volume{UUID: step.uuid, LastCheck: step.lastCheck})
			if got := readMarks(r.service); len(got) != step.marks {
				t.Errorf("after %s, the marks are %q", step.what, got)
			}
		}
	})
}
