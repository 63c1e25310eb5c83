// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/supervision"
	"github.com/o2cb-go/o2cb/internal/nbd/key"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
)

// TestRemovedClient: a client that is removed from --allow loses its connections, whatever else differs.
// The other client keeps its own.
func TestRemovedClient(t *testing.T) {
	for _, c := range []struct{ name, before, after string }{
		{name: "only the list"},
		{name: "another setting", after: " --cache"},
		{name: "a group's server", before: " --group disk", after: " --group disk"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t)
			h.apply("--allow 127.0.0.2,127.0.0.3" + c.before)
			if c.before != "" {
				defer h.serve()()
			}
			pid, kept, removed := h.status().PID, h.attach("127.0.0.2"), h.attach("127.0.0.3")
			if !works(removed) || h.attach("127.0.0.4") != nil {
				t.Fatal("the first list is not in force")
			}
			got := h.apply("--allow 127.0.0.2,127.0.0.4/30" + c.after)
			if got.State != supervision.Running || got.PID != pid || got.Exposed != "" || (got.Outdated != "") != (c.before != c.after) {
				t.Errorf("%+v", got)
			}
			if !works(kept) || works(removed) || h.attach("127.0.0.3") != nil || !works(h.attach("127.0.0.4")) {
				t.Errorf("connections: allowed %t, removed %t", works(kept), works(removed))
			}
		})
	}
}

// TestChangedServer: a server keeps its settings until it restarts. If they give more access than its
// line, it says so and accepts no added clients.
func TestChangedServer(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "clnbd.key")
	if err := key.Make(keyFile); err != nil {
		t.Fatal(err)
	}
	const allow = "--allow 127.0.0.2,127.0.1.1 "
	for _, c := range []struct{ before, after, image, exposed string }{
		{"", "-r", "", "still accepts writes;"},
		{"", "--tls " + keyFile, "", "still accepts clients without TLS;"},
		{"--listen 127.0.0.1,127.0.0.9", "", "", "still listens on 127.0.0.9;"},
		{"", "-r", ".new", ".img and accepts writes;"},
		{"-r", "", "", ""},
		{"", "--listen 127.0.0.1,127.0.0.9", "", ""},
	} {
		h := newHost(t)
		image := h.apply("--allow 127.0.0.0/24 " + c.before).Resource
		kept, removed := h.attach("127.0.0.2"), h.attach("127.0.0.3")
		h.image += c.image
		h.restart(h.config)
		got := h.apply(allow + c.after)
		if got.Resource != image || !strings.Contains(got.Outdated, "type clnbd stop server data") ||
			!strings.Contains(got.Exposed, c.exposed) || (got.Exposed == "") != (c.exposed == "") || !works(kept) || works(removed) {
			t.Errorf("%s: %+v; connections: allowed %t, removed %t", c.after, got, works(kept), works(removed))
		}
		if works(h.attach("127.0.1.1")) != (c.exposed == "") {
			t.Errorf("%s: the added client gets the wrong answer", c.after)
		}
		h.image = image
		if got := h.apply(allow + c.before); got.Exposed != "" || got.Outdated != "" || !works(h.attach("127.0.1.1")) {
			t.Errorf("with the old settings again: %+v", got)
		}
	}
}

// TestRemovedServer: a file that was saved empty takes no disk away. A server without a line keeps its
// clients, is reported, and is not started again.
func TestRemovedServer(t *testing.T) {
	for _, known := range []bool{true, false} { // to the supervisor, before the line was removed
		h := newHost(t)
		h.apply("--allow 127.0.0.2")
		client := h.attach("127.0.0.2")
		h.apply("--allow 127.0.0.2,127.0.0.3 -r") // the added client has to wait for a restart
		if !known {
			h.restart(h.config)
		}
		got := h.apply("")
		if got.Port != h.port || got.Resource != h.image || !strings.Contains(got.Outdated, "clnbd stop server data") || got.Exposed == "" ||
			!works(client) || h.attach("127.0.0.3") != nil {
			t.Errorf("%+v; connection: %t", got, works(client))
		}
		if got := h.apply("--allow 127.0.0.2"); got.Exposed != "" || got.Outdated != "" || !works(client) {
			t.Errorf("with its line again: %+v; connection: %t", got, works(client))
		}
		h.apply("")
		h.must(h.files.terminate(h.config.Timing.Exit))
		if h.maintain(); len(h.Report()) > 0 {
			t.Errorf("after its death: %+v", h.Report())
		}
	}
}

// TestStandby: the supervisor neither starts nor stops a server of a group.
func TestStandby(t *testing.T) {
	dir := t.TempDir()
	s := NewManager(supervision.Config{Dir: dir, Root: "/", Log: silent.Or(nil), Timing: supervision.DefaultTiming})
	file, findings := config.Parse("clnbd.conf", "server data 10809 /srv/none --allow 192.0.2.1 --group disk")
	if len(findings) > 0 {
		t.Fatal(findings)
	}
	if _, err := s.Start(file, supervision.Selection{}); err != nil {
		t.Errorf("start: %v", err)
	}
	s.maintain()
	if _, err := s.Stop(supervision.Selection{}); err != nil {
		t.Errorf("stop: %v", err)
	}
	if r := s.Report(); len(r) != 1 || r[0].State != supervision.Standby || r[0].Group != "disk" || r[0].Why != "" {
		t.Errorf("%+v", r)
	}
	for _, do := range []func() error{
		func() error {
			_, err := s.Start(file, supervision.Selection{Kind: supervision.Servers, ID: "data"})
			return err
		},
		func() error {
			_, err := s.Stop(supervision.Selection{Kind: supervision.Servers, ID: "data"})
			return err
		},
	} {
		if err := do(); err == nil || !strings.Contains(err.Error(), "belongs to the group disk") {
			t.Errorf("by its name: %v", err)
		}
	}
}

// TestGroupAdded: a server that ran before its line got --group is stopped, and is not started again.
func TestGroupAdded(t *testing.T) {
	for _, by := range []string{"clnbd start", "clnbd serve", "the supervisor"} {
		h := newHost(t)
		h.apply("--allow 127.0.0.2")
		disk := h.attach("127.0.0.2")
		h.configure("--allow 127.0.0.2 --group disk")
		switch by {
		case "clnbd start":
			h.apply("--allow 127.0.0.2 --group disk")
		case "clnbd serve":
			end := h.serve()
			if got := h.status(); got.PID != os.Getpid() || !works(h.attach("127.0.0.2")) {
				t.Errorf("%+v", got)
			}
			end()
		}
		if h.maintain(); h.status().State != supervision.Standby || works(disk) || h.attach("127.0.0.2") != nil {
			t.Errorf("%s: %+v", by, h.status())
		}
	}
}

// TestGroupMissing: the supervisor does not start a server that the table gives to a group.
func TestGroupMissing(t *testing.T) {
	h := newHost(t)
	c := h.config
	c.Root, c.File = t.TempDir(), config.DefaultPath
	h.must(os.Symlink("/proc", filepath.Join(c.Root, "proc")))
	h.must(os.Mkdir(filepath.Join(c.Root, "etc"), 0o755))
	h.must(os.WriteFile(filepath.Join(c.Root, "etc/cltab"), []byte("disk:data:run,:respawn:clnbd serve data\n:::cluster:disk\n"), 0o644))
	if err := newServer(c, h.configure("--allow 127.0.0.2").Servers[0], func() {}).start(); err == nil || !strings.Contains(err.Error(), "add --group disk") {
		t.Error(err)
	}
	// A table that cannot be read may have that line too.
	table := filepath.Join(c.Root, "etc/cltab")
	h.must(os.Remove(table))
	s := newServer(c, h.configure("--allow 127.0.0.2").Servers[0], func() {})
	h.must(s.checkNotInTable())
	h.must(os.Mkdir(table, 0o755))
	if s.checkNotInTable() == nil {
		t.Error("the server may start although the table cannot be read")
	}
}

// TestStandbyAfterFailure: the cause of a failed start is obsolete when the line gets --group.
func TestStandbyAfterFailure(t *testing.T) {
	h := newHost(t)
	if h.try("--allow 127.0.0.2 --tls /dev/null/k") == nil {
		t.Fatal("the server starts without its key")
	}
	if got := h.apply("--allow 127.0.0.2 --group disk"); got.State != supervision.Standby || got.Why != "" {
		t.Errorf("%+v", got)
	}
}
