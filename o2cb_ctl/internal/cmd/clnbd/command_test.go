// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// TestStart: what is not used as the configuration says is no success, and is named with what to type.
func TestStart(t *testing.T) {
	dir := t.TempDir()
	l, err := net.Listen("unix", filepath.Join(dir, "clnbd.s"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	report := clnbd.Report{
		Disks: []clnbd.Disk{{ID: "new", State: clnbd.Attached}, {ID: "away", State: clnbd.Attaching, Why: "no answer"},
			{ID: "expired", State: clnbd.Refused, Why: "bad certificate", KeyExpiry: "its certificate expired"},
			{ID: "old", State: clnbd.Attached, Outdated: "type clnbd detach old"}},
		Servers: []clnbd.Server{{ID: "data", State: clnbd.Running, Outdated: "type clnbd stop server data"},
			{ID: "open", State: clnbd.Running, Exposed: "it accepts writes"}},
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			var r clnbd.Request
			_ = json.NewDecoder(conn).Decode(&r)
			_ = json.NewEncoder(conn).Encode(clnbd.Answer{Report: report})
			_ = conn.Close()
		}
	}()
	for _, c := range []struct {
		args, said string
		status     int
	}{
		{"attach new", "", 0},
		{"attach away", "clnbd: away is not attached yet: no answer\nclnbd: retrying", 4},
		{"attach expired", "bad certificate\nclnbd: expired: its certificate expired\nclnbd: retrying", 4},
		{"attach old", "clnbd: old: type clnbd detach old\n", 4},
		{"start server data", "clnbd: data: type clnbd stop server data\n", 4},
		{"start client new", "", 0},
		{"start", "clnbd: data: type clnbd stop server data\n", 4},
		{"stop server data", "", 0},
		{"start server open", "clnbd: open: it accepts writes\n", 4},
		{"status data", "", 0},
		{"status open", "", 4},
	} {
		var out, errs bytes.Buffer
		status := Run(context.Background(), append([]string{"--dir", dir}, strings.Fields(c.args)...), cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
		if status != c.status || !strings.Contains(errs.String(), c.said) || c.said == "" && errs.Len() > 0 {
			t.Errorf("clnbd %s: status %d, %q, want %d, %q", c.args, status, errs.String(), c.status, c.said)
		}
	}
}

// TestEmptyID: a variable that a script has not set does not mean all disks.
func TestEmptyID(t *testing.T) {
	for _, args := range [][]string{{"detach", "--force", ""}, {"detach", "data", ""}, {"stop", "server", ""}, {"attach", ""}} {
		var out bytes.Buffer
		if status := Run(t.Context(), append([]string{"--dir", t.TempDir()}, args...), cli.Streams{Out: &out, Err: &out}); status != cli.StatusUsage {
			t.Errorf("clnbd %q: status %d, %s", args, status, &out)
		}
	}
}
