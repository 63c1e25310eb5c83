// SPDX-License-Identifier: Apache-2.0

package member

import (
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// TestOffers: the owner of a guest reads the offers of the present daemons. An older daemon makes none, and does not
// inherit that of the daemon before it.
func TestOffers(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	a, b, third := c.join("a", 1), c.join("b", 1), c.join("c", 1)
	a.acquire("g0", GroupPlan{Guest: true, Status: "run DONE"})
	b.groups["g0"], third.groups["g0"] = GroupPlan{Guest: true, Offer: Accept}, GroupPlan{Guest: true, Offer: Runs + "it is drained"}
	want := func(offers ...decide.Offer) {
		t.Helper()
		if got := a.group("g0").OfferList(); !slices.Equal(got, offers) {
			t.Errorf("offers %v, want %v", got, offers)
		}
	}
	settle(a, b, third)
	want(decide.Offer{Node: "b"}, decide.Offer{Node: "c", Refusal: "it is drained", Runs: true})
	delete(third.groups, "g0")
	settle(a, b, third)
	want(decide.Offer{Node: "b"})
	b.crash()
	c.unidentified("b") // a new daemon, which has made no offer yet
	settle(a, third)
	want()
}

// TestReportFailure: the other nodes learn the whole reason of a failed migration, and that the move is over.
func TestReportFailure(t *testing.T) {
	c := newCluster(t, "a", "b")
	a, b := c.join("a", 1), c.join("b", 1)
	a.acquire("g0", GroupPlan{Guest: true, Status: "run DONE"})
	b.groups["g0"] = GroupPlan{Guest: true}
	for size := 300; size > 0; size -= 17 {
		why := strings.Repeat("x", size)
		a.SetTarget("g0", "b")
		a.calls.Wait()
		if settle(a, b); b.group("g0").Target != "b" {
			t.Fatalf("%+v", b.group("g0"))
		}
		a.ReportFailure("g0", "b", why)
		a.calls.Wait()
		if settle(a, b); b.group("g0").Target != "" || !strings.HasSuffix(b.group("g0").Failure, " "+why) {
			t.Fatalf("with %d bytes: %+v", size, b.group("g0"))
		}
	}
}
