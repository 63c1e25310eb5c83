// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestCheckJoin(t *testing.T) {
	const waiting = `[{"node":"beta","volume":"/srv","fix":"mount /srv"}]`
	for name, c := range map[string]struct {
		record, later string // later replaces the record after a second
		domain        string
		want          string // in the error; "" for none
		takes         time.Duration
	}{
		"finished":           {domain: "new"},
		"waiting":            {record: waiting, later: waiting, domain: "new", want: "type: mount /srv"},
		"already joined":     {record: waiting, later: waiting, domain: "joined"},
		"finishes":           {record: "\x00", domain: "new", takes: time.Second},
		"finds a node":       {record: "\x00", later: waiting, domain: "new", want: "beta", takes: time.Second},
		"partly overwritten": {record: waiting + "]", later: "null", domain: "new", want: "fence --start", takes: checkTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			root := t.TempDir()
			fixture.Write(t, root, map[string]string{JoinWaitFile: c.record, "dlm/joined/lock": ""})
			change := time.AfterFunc(time.Second-time.Millisecond, func() { fixture.Write(t, root, map[string]string{JoinWaitFile: c.later}) })
			defer change.Stop()
			began := time.Now()
			err := CheckJoin(t.Context(), root, filepath.Join(root, "dlm", c.domain))
			isExpected := c.want == "" && err == nil || c.want != "" && errors.Is(err, ErrMustWait) && strings.Contains(err.Error(), c.want)
			if took := time.Since(began); !isExpected || took != c.takes {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}
