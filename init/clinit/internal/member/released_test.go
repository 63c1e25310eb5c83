// SPDX-License-Identifier: Apache-2.0

package member

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// The texts in this file are those that nodes of the last release write and read. Never change them.

func TestReleasedOffers(t *testing.T) {
	want := []decide.Offer{{Node: "alpha"}, {Node: "beta", Runs: true}, {Node: "gamma", Refusal: "no memory"}}
	if got := (Group{Offers: "alpha yes\nbeta +yes\ngamma no memory\n"}).OfferList(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestReleasedCutTrouble(t *testing.T) {
	note := encodeDetail(1, GroupPlan{Trouble: strings.Repeat("long ", 100)})
	if !strings.HasSuffix(note, "…") || !(Group{Trouble: "long…"}).IsTroubleCut() {
		t.Errorf("a cut text is not recognised: %q", note)
	}
}

// TestWithoutNode: a list that names the node does not repeat its name, in today's obstacles or in released ones.
func TestWithoutNode(t *testing.T) {
	today := Unmounted("/srv", "beta")
	for _, text := range []string{today.Found, today.Fix, "/srv is not mounted on beta", "on beta, type clstat", "beta has many problems"} {
		if got := WithoutNode(text, "beta"); strings.Contains(got, "beta") {
			t.Errorf("%q becomes %q", text, got)
		}
	}
}
