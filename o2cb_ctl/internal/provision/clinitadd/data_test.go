// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"errors"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

func TestAddRefusesLocalData(t *testing.T) {
	s := newSite(t)
	s.answers["look-service beta"] = machine.ServiceFacts{LocalData: []string{"/var/lib/my db"}}
	s.refuses(func() error { return s.add(server) }, "beta", "keeps data in /var/lib/my db", "--disposable '/var/lib/my db'")
}

// TestAddPredictsData: the nodes are not asked if a disk may be mounted first, or if the group cannot fail over.
func TestAddPredictsData(t *testing.T) {
	for options, want := range map[string]bool{server: true, server + ", only beta": false, server + ", start true": false} {
		s := newSite(t)
		s.check(s.add(options), serviceAdded, success)
		if q := decodeQuestion[machine.Service](t, []byte(s.questions["look-service beta"])); (q.Data != "") != want {
			t.Errorf("%s: the question has %q", options, q.Data)
		}
	}
}

// TestAddFindsLocalDataLater: add stops only a group that it has started itself.
func TestAddFindsLocalDataLater(t *testing.T) {
	s := newSite(t)
	s.answers["look-storage beta"] = machine.Storage{Local: "/a", MoreLocal: []string{"/b"}}
	err := s.add(server)
	s.check(err, serviceAdded+", set-level beta", "It is stopped again", "--disposable /a --disposable /b")
	if !errors.Is(err, ErrGroupFailed) {
		t.Errorf("got %v, want ErrGroupFailed", err)
	}

	s.know(runningGroup())
	s.check(s.add(server), serviceAdded, "It keeps running")

	delete(s.answers, "look-storage beta")
	s.check(s.add(server+", disposable /a/, disposable /b"), serviceAdded, success)
	s.expectTables(webTable + "web:disposable:run,:off:/a\nweb:disposable-2:run,:off:/b\n")
}
