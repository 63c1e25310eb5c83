// SPDX-License-Identifier: Apache-2.0

package container

import (
	"maps"
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredPolicies(t *testing.T) {
	k := NewKeeper(nil, t.TempDir()+"/policies", silent.Or(nil))
	fixture.Must(t, os.WriteFile(k.file, []byte(stored.Read(t, "3550111/restart-policies")), 0o644))
	k.forgetRemoved([]listed{{ID: "job"}, {ID: "old"}})
	want := map[string]removedPolicy{
		"job": {policy: policy{Name: "on-failure", MaximumRetryCount: 3}},
		"old": {policy: policy{Name: "unless-stopped"}, StoppedRun: time.Date(2027, 1, 10, 1, 0, 0, 0, time.UTC)},
	}
	if !maps.EqualFunc(k.removed, want, func(a, b removedPolicy) bool { return a.policy == b.policy && a.StoppedRun.Equal(b.StoppedRun) }) {
		t.Errorf("got %v", k.removed)
	}
}
