// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// blockSaves makes each save of the state fail.
func (r *rig) blockSaves() (unblock func()) {
	temp := r.config.statePath() + ".new"
	eventually(r.t, "no save is in progress", func() bool { return os.Mkdir(temp, 0o700) == nil })
	return func() { do(r.t, os.Remove(temp)) }
}

// A run that the state does not name is neither reported as stopped nor started twice.
func TestUnsavedStart(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:respawn:echo $$ > DIR/pid; exec sleep 100\n")
	r.start()
	unblock := r.blockSaves()
	r.tell("web", "run", Done)
	r.await("pid", "")
	do(t, End(r.client.Config)) // the daemon runs
	r.stop(ErrLeave)
	unblock()
	if err := End(r.client.Config); !errors.Is(err, ErrStuck) {
		t.Errorf("End returns %v, want ErrStuck", err)
	}
	r.start()
	if smallfile.Exists("/proc/" + r.file("pid")) {
		t.Error("the unrecorded process still runs")
	}
	r.stop(ErrHalting)
	do(t, End(r.client.Config))
}

// The next daemon does not restart a line whose stop was not saved.
func TestUnsavedStop(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:respawn:exec sleep 100\n")
	r.start()
	r.tell("web", "run", Done)
	unblock := r.blockSaves()
	r.tell("web", "stop", Done)
	r.stop(ErrLeave)
	unblock()
	r.start()
	if g := r.group("web"); g.State != Configured {
		t.Errorf("the group is %v", g.GroupStatus)
	}
}

// The next daemon does not repeat a line whose end was not saved.
func TestUnsavedEnd(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:wait:echo ran >> DIR/out; until test -e DIR/end; do sleep 0.1; done\n")
	r.start()
	do(t, r.client.Tell(r.context(), "web", "run"))
	r.await("out", "ran")
	unblock := r.blockSaves()
	do(t, os.WriteFile(filepath.Join(filepath.Dir(r.config.Table), "end"), nil, 0o644))
	r.tell("web", "run", Done)
	r.stop(ErrLeave)
	unblock()
	r.start()
	r.tell("web", "run", Done)
	if got := r.file("out"); got != "ran" {
		t.Errorf("the line has written %q", got)
	}
}
