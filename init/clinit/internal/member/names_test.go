// SPDX-License-Identifier: Apache-2.0

package member

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
)

func TestNodeName(t *testing.T) {
	const conf = "cluster:\n\tname = web\n\tnode_count = 2\n" +
		"node:\n\tcluster = web\n\tname = alpha\n\tnumber = 1\n\tip_address = 192.0.2.1\n\tip_port = 7777\n" +
		"node:\n\tcluster = web\n\tname = beta\n\tnumber = 2\n\tip_address = 192.0.2.2\n\tip_port = 7777\n"
	for _, c := range []struct{ host, conf, settings, want string }{
		{"alpha", conf, "", "alpha"},
		{"ALPHA.example.com", conf, "", "alpha"},
		{"alpha", conf, "O2CB_NODE=beta\n", "beta"},
		{"gamma.example.com", conf, "", "gamma.example.com"},
		{"alpha.example.com", "", "", "alpha.example.com"},
	} {
		root := t.TempDir()
		for name, text := range map[string]string{"proc/sys/kernel/hostname": c.host + "\n", ClusterFile: c.conf, "etc/default/o2cb": c.settings} {
			path := filepath.Join(root, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if got := nodeName(root); got != c.want {
			t.Errorf("host %s with %q: %q, want %q", c.host, c.settings, got, c.want)
		}
	}
}

func TestResolve(t *testing.T) {
	for _, c := range []struct{ own, host, name, want string }{
		{"a", "a.example.com", "B.example.org", "b"},
		{"a", "a.example.com", "a.example.com", "a"},
		{"a", "server17", "server17", "a"}, // O2CB_NODE=a
		{"a", "b", "b", "b"},
		{"a", "", "", ""},
		{"a", "", "bb.example.com", "bb.example.com"},
		{"a.example.com", "a.example.com", "a", "a.example.com"}, // the daemon is older than cluster.conf
	} {
		n := names{own: c.own, host: c.host}
		n.update([]string{"a", "b"})
		if got := n.resolve(c.name); got != c.want {
			t.Errorf("on %s, host %s: %q is %q, want %q", c.own, c.host, c.name, got, c.want)
		}
	}
}

// A daemon that uses its long host name is understood, and is spoken to by that name.
func TestPeerWithLongName(t *testing.T) {
	c := newCluster(t, "a", "b")
	a, b := c.join("a", 2), c.unidentified("b.example.com")
	c.own(b.lease("g0"), "b.example.com")
	c.must(board.Write(t.Context(), b.domain, targetNote("g0"), "b.example.com"))
	c.must(board.Write(t.Context(), b.domain, "=news", "changed"))
	for range 2 * slowPolls {
		a.step()
	}
	if v := a.View(); v.Groups["g0"].Holder != "b" || v.Groups["g0"].Target != "b" || len(v.Missing()) > 0 {
		t.Errorf("%+v, missing %q", v.Groups["g0"], v.Missing())
	}
	if got, err := a.Move(t.Context(), "g0", "b"); got != "the group is already on that node" {
		t.Errorf("move: %q, %v", got, err)
	}
	if got, err := board.Read(t.Context(), b.domain, targetNote("g0")); got != "b.example.com" {
		t.Errorf("the target is %q: %v", got, err)
	}
	if err := a.Drain(t.Context(), "b", true); !errors.Is(err, board.ErrAlone) {
		t.Error(err)
	}
	store := board.Store{Domain: b.domain, Dir: t.TempDir(), Node: 1}
	if desired, err := store.Look(t.Context(), "=b.example.com"); desired.Level != drainLevel {
		t.Errorf("the peer reads %+v: %v", desired, err)
	}
}

// What the previous daemon has left under the host name is still this node's: its lease and its drain.
func TestRestartWithLongName(t *testing.T) {
	c := newCluster(t, "a", "b")
	previous := c.unidentified("a.example.com")
	c.own(previous.lease("g0"), "a.example.com")
	c.must((&board.Store{Domain: previous.domain, Dir: t.TempDir()}).Propose(t.Context(), "=a.example.com", drainLevel))
	a := c.join("a", 1)
	a.names.host = "a.example.com"
	if v := a.step(); v.Groups["g0"].Holder != "a" || !v.Drained {
		t.Errorf("holder %q, drained %t", v.Groups["g0"].Holder, v.Drained)
	}
	if err := a.Drain(t.Context(), "", false); !errors.Is(err, board.ErrAlone) || a.step().Drained {
		t.Errorf("it stays drained: %v", err)
	}
}
