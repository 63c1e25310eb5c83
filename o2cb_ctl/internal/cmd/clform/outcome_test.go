// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// TestCheckLeft: clhalt fails while the cluster is online, and names what holds it.
func TestCheckLeft(t *testing.T) {
	mounts := []stack.Mount{{Target: "/srv/data"}}
	for want, st := range map[string]libo2cb.Status{
		"/srv/data is mounted":    {Online: true, Mounts: mounts},
		"the lock domain jobs is": {Online: true, Domains: []libo2cb.Domain{{Name: "jobs"}}},
		"still in the cluster":    {Online: true},
	} {
		if err := checkLeft(st); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	if err := checkLeft(libo2cb.Status{Mounts: mounts}); err != nil {
		t.Errorf("a local volume needs no cluster: %v", err)
	}
}

// TestCheckCopied: clbuild fails if a file did not arrive, or is still public.
func TestCheckCopied(t *testing.T) {
	sent := build.Config{Cluster: "a", Table: "b", TableAccess: build.Private}
	for _, there := range []build.Config{{Table: "b"}, {Cluster: "a"}, {Cluster: "a", Table: "b", TableAccess: build.Public}} {
		if checkCopied(sent, there) == nil {
			t.Errorf("%+v counts as a copy", there)
		}
	}
	if err := checkCopied(sent, sent); err != nil {
		t.Error(err)
	}
}

func TestFormWarnsOfVolumes(t *testing.T) {
	var out strings.Builder
	warnOfVolumes(&out, []libo2cb.VolumeStatus{
		{Target: "/srv/good", State: libo2cb.VolumeOK},
		{Target: "/srv/data", State: libo2cb.VolumeNotMounted},
	})
	if want := "warning: the volume /srv/data has the state not-mounted; to see why: o2cb_ctl doctor\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// TestTooOldNodeIsRefused: nothing is copied to a node that would misread the files. One with no settings at all passes.
func TestTooOldNodeIsRefused(t *testing.T) {
	config, err := build.Read(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	today, _ := json.Marshal(config)
	if _, err := parsePrinted(today); err != nil {
		t.Errorf("%s: %v", today, err)
	}
	const old = `{"version":1,"cluster":"","table":"web:a:run:respawn:nginx\n","clnbd":"","settings":""}`
	if _, err := parsePrinted([]byte(old)); !errors.Is(err, errTooOld) {
		t.Errorf("%s: %v", old, err)
	}
}
