// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func TestFairFlag(t *testing.T) {
	var r lockRequest
	flags := pflag.NewFlagSet("lock", pflag.ContinueOnError)
	r.addTo(flags)
	if !r.join().Fair {
		t.Error("not fair without the flag")
	}
	if err := flags.Parse([]string{"--fair=false"}); err != nil || r.join().Fair {
		t.Errorf("fair with --fair=false: %v", err)
	}
}

func TestNonblockWhileHeartbeatStarts(t *testing.T) {
	env := &front.Env{Root: t.TempDir()}
	if err := os.MkdirAll(env.Path("/run/o2cb"), 0o755); err != nil {
		t.Fatal(err)
	}
	defer dlmfs.BlockJoins(env.Root)()
	verb := newLock(env)
	verb.SetContext(t.Context())
	err := lockOptions{wanted: lockRequest{Nonblock: true}}.run(verb, env, "cron", "job", []string{"true"})
	if failed, _ := errors.AsType[cli.StatusError](err); failed.Status != statusUnavailable || !strings.Contains(err.Error(), "still starting") {
		t.Errorf("status %d: %v", failed.Status, err)
	}
}
