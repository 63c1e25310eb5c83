// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// inquiryOn returns the inquiry of node alpha, with these settings and the fence files of some nodes.
func inquiryOn(t *testing.T, settings string, files ...string) *Inquiry {
	q := &Inquiry{Root: t.TempDir(), cluster: &cluster.Cluster{Nodes: []cluster.Node{{Name: "alpha", Local: true}, {Name: "beta", Number: 1}, {Name: "gamma", Number: 254}}}}
	if err := os.MkdirAll(q.path("etc/default"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(q.Root, "etc/default/o2cb"), []byte(settings), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if err := fencefile.Write(q.Root, name, []byte("password="+q.Root)); err != nil {
			t.Fatal(err)
		}
	}
	q.fencing = q.readFencing()
	return q
}

func TestCompareFencing(t *testing.T) {
	all := []string{"alpha", "beta", "gamma"}
	for name, c := range map[string]struct {
		own, beta *Inquiry
		want      string
	}{
		"the default, written out": {inquiryOn(t, ""), inquiryOn(t, "O2CB_FENCE_AFTER=3\n"), "[]"},
		"no own files":             {inquiryOn(t, "", "beta", "gamma"), inquiryOn(t, "", "alpha", "gamma"), "[]"},
		"missing there": {inquiryOn(t, "", all...), inquiryOn(t, ""),
			"[/etc/ocfs2/fence/alpha is missing there and present here /etc/ocfs2/fence/gamma is missing there and present here]"},
		"missing here": {inquiryOn(t, "", "alpha", "gamma"), inquiryOn(t, "", all...), "[/etc/ocfs2/fence/beta is present there and missing here]"},
		"settings": {inquiryOn(t, ""), inquiryOn(t, "O2CB_STORAGE_FENCING=true\nO2CB_FENCE_AFTER=dry-run\nO2CB_FENCE_RESTART=true\n"),
			"[O2CB_STORAGE_FENCING is true there and false here O2CB_FENCE_AFTER is dry-run there and 3 here O2CB_FENCE_RESTART is true there and false here]"},
		"watchdog":            {inquiryOn(t, "O2CB_WATCHDOG_FENCING=true\n"), inquiryOn(t, ""), "[O2CB_WATCHDOG_FENCING is false there and 5 here]"},
		"watchdog in seconds": {inquiryOn(t, "O2CB_WATCHDOG_FENCING=true\n"), inquiryOn(t, "O2CB_WATCHDOG_FENCING=5\n"), "[]"},
		"no recipient":        {inquiryOn(t, "O2CB_NOTIFY=root\n"), inquiryOn(t, ""), "[O2CB_NOTIFY is missing there and present here]"},
		"another recipient":   {inquiryOn(t, "O2CB_NOTIFY=root\n"), inquiryOn(t, "O2CB_NOTIFY=ops\n"), "[]"},
		"uncopied settings": {inquiryOn(t, "O2CB_LOCK_GROUP=shop\n"), inquiryOn(t, "O2CB_IF_DECLARED_DEAD=warn\n"),
			"[O2CB_IF_DECLARED_DEAD is warn there and reset here O2CB_LOCK_GROUP is not set there and shop here]"},
		"another group":      {inquiryOn(t, "O2CB_LOCK_GROUP=a\n"), inquiryOn(t, "O2CB_LOCK_GROUP=b\n"), "[O2CB_LOCK_GROUP is another value there and a here]"},
		"reset, written out": {inquiryOn(t, ""), inquiryOn(t, "O2CB_IF_DECLARED_DEAD=Reset\n"), "[]"},
		"nothing published":  {inquiryOn(t, "O2CB_STORAGE_FENCING=true\n", all...), &Inquiry{fencing: make([]byte, peers.RecordSize)}, "[]"},
	} {
		if got := fmt.Sprint(c.own.compareFencing(1, c.beta.fencing)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	if !bytes.Equal(inquiryOn(t, "", all...).fencing, inquiryOn(t, "", all...).fencing) {
		t.Error("the published block depends on the passwords")
	}
}
