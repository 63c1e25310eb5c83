// SPDX-License-Identifier: Apache-2.0

package board

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

func TestCard(t *testing.T) {
	domain, err := libo2dlm.Join(t.Context(), "d", &libo2dlm.JoinOptions{SingleNode: true, Mount: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer domain.Close()
	if _, there, err := Seek(t.Context(), domain, "node0"); there || err != nil {
		t.Errorf("of a node that was never there: %t, %v", there, err)
	}
	c := Card{Boot: "0123456", Table: Sum("a"), Cluster: Sum("b"), Settings: Sum(""), Answer: 98, Known: 1000, Time: time.Unix(1<<33, 0)}
	if size := len(c.encode()); size > MaxNote {
		t.Errorf("the largest card has %d bytes", size)
	}
	c.Known = 99
	if err := Show(t.Context(), domain, "node0", c); err != nil {
		t.Fatal(err)
	}
	if got, there, err := Seek(t.Context(), domain, "node0"); got != c || !there || err != nil {
		t.Errorf("%+v, %t, %v", got, there, err)
	}
}

func TestSum(t *testing.T) {
	if Sum("# mine\n\na: b\n") != Sum("\ufeff a:  b\r\n  # yours") {
		t.Error("comments and blanks count")
	}
	if Sum("a: b\n") == Sum("a:\nb\n") || Sum("a") == Sum("b") {
		t.Error("the text does not count")
	}
}

// TestSayFirst: of two nodes that want to write a note one does, until it is taken back.
func TestSayFirst(t *testing.T) {
	domain, err := libo2dlm.Join(t.Context(), "d", &libo2dlm.JoinOptions{SingleNode: true, Mount: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer domain.Close()
	for _, step := range []struct {
		text string
		want bool
	}{{"node2", true}, {"node1", false}, {"", false}, {"node1", true}} {
		if step.text == "" {
			err = Write(t.Context(), domain, "m.web", "")
		} else if first, failed := WriteFirst(t.Context(), domain, "m.web", step.text); first != step.want {
			t.Errorf("%s is first: %t, %v", step.text, first, failed)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, err := Read(t.Context(), domain, "m.web"); got != "node1" || err != nil {
		t.Errorf("the note says %q, %v", got, err)
	}
}
