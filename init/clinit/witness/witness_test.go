// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// A connection that is made counts as an answer, and so does one that is refused.
func TestTCP(t *testing.T) {
	at := fixture.ReservePort(t)
	server, err := net.Listen("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	open := target{at.Addr(), at.Port()}
	if !probe([]target{open})[open] {
		t.Error("an open port does not answer")
	}
	_ = server.Close()
	if !probe([]target{open})[open] {
		t.Error("a closed port does not answer")
	}
}

// The nodes of the cluster, and this machine, are no witnesses.
func TestWhoIsAsked(t *testing.T) {
	log, hook := test.NewNullLogger()
	c := &cluster.Cluster{Nodes: []cluster.Node{
		{Name: "alpha", Number: 3, Address: netip.MustParseAddr("192.0.2.1"), Local: true},
		{Name: "beta", Number: 5, Address: netip.MustParseAddr("192.0.2.2")},
	}, Timing: cluster.Timing{IdleTimeout: 5 * time.Second, KeepaliveDelay: time.Second}}
	w := &Witness{Log: log, Cluster: func() *cluster.Cluster { return c }, Settings: func() ([]settings.Connection, bool) {
		return []settings.Connection{{Host: "192.0.2.2"}, {Host: "127.0.0.1"}, {Host: "192.0.2.9"}, {Host: "192.0.2.9", Port: 53}}, false
	}}
	w.reload(t.Context(), time.Now())
	var names []string
	for _, k := range w.config.known {
		names = append(names, k.name)
	}
	if got := strings.Join(names, " "); got != "192.0.2.9 tcp:192.0.2.9:53" || len(w.config.peers) != 1 || w.judge.Self != 3 {
		t.Errorf("%s, %v, node %d", got, w.config.peers, w.judge.Self)
	}
	var said []string
	for _, e := range hook.AllEntries() {
		said = append(said, e.Message)
	}
	for _, want := range []string{"192.0.2.2 is left out: it is node beta", "127.0.0.1 is left out: it is this machine", "O2CB_IDLE_TIMEOUT_MS"} {
		if !strings.Contains(strings.Join(said, "\n"), want) {
			t.Errorf("%q does not say %q", said, want)
		}
	}
}

// A verdict resets the node, and the next witness says why; in a dry run it is logged once.
func TestVerdict(t *testing.T) {
	for _, dryRun := range []bool{false, true} {
		log, hook := test.NewNullLogger()
		log.SetLevel(logrus.InfoLevel)
		resets := 0
		w := &Witness{Log: log, Reset: func() { resets++ }, Note: filepath.Join(t.TempDir(), "verdict"), config: &probeConfig{dryRun: dryRun},
			judge: &Judge{silent: time.Unix(1, 0)}}
		w.act(Verdict{Reset: true, Why: "nobody answers"})
		w.act(Verdict{Reset: true, Why: "nobody answers"})
		_, err := os.Stat(w.Note)
		if dryRun {
			if resets != 0 || err == nil || len(hook.AllEntries()) != 1 || !strings.Contains(hook.LastEntry().Message, "dry-run is set, but otherwise this node would reset itself now: nobody answers") {
				t.Errorf("a dry run: %d resets, %v, %v", resets, err, hook.AllEntries())
			}
			continue
		}
		if resets == 0 || err != nil {
			t.Errorf("%d resets, %v", resets, err)
		}
		w.logPastResets()
		if said := hook.LastEntry().Message; !strings.HasSuffix(said, "nobody answers") {
			t.Errorf("the next one says %q", said)
		}
		said := len(hook.AllEntries())
		if w.logPastResets(); len(hook.AllEntries()) != said {
			t.Error("it says so again next time")
		}
	}
}
