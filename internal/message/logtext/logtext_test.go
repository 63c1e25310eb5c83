// SPDX-License-Identifier: Apache-2.0

package logtext

import "testing"

// TestReleasedSentences has sentences as the releases have written them into logs. Never change a line here.
// TestOwnSentences in package postmortem has the other sentences of the logs.
func TestReleasedSentences(t *testing.T) {
	for released, today := range map[string]string{
		"nfs: /srv is mounted without sync, so a power cut loses data that clients have written with fsync: FIX":    RiskyMount.With("nfs", "/srv", WithoutSync, "FIX"),
		"nfs: /srv is mounted without barrier=1, so a power cut of the disk loses the data in its write cache: FIX": RiskyMount.With("nfs", "/srv", WithoutBarrier, "FIX"),

		"it waits for group db, which is STUCK": BlockedBy.With("db, which is STUCK"),
		"group web is restarted":                Effect.With("web", "is restarted"),
		"unknown command":                       UnknownVerb,

		"another node has fenced it on sdb, but not all its disks are protected":                                 PartlyFenced.With("sdb"),
		"sdb has loaded an older list of keys, and the other nodes may have declared this node dead before that": KeysReplaced.With("sdb"),
		"alpha declared it dead after its watchdog had expired":                                                  HowFenced()["watchdog"].With("alpha"),
		"watchdog fencing: for 5 s it has reached neither its disks nor node alpha":                              WatchdogExpired.With(5, "alpha"),

		"watchdog fencing is active: this node resets itself if it loses its disks and the network for 5 s":  WatchdogOn.With(5),
		"watchdog fencing is not active on this node: REASON":                                                WatchdogOff.With("REASON"),
		"watchdog fencing came within 2 s of resetting this node: CAUSE":                                     NearReset.With(2, "CAUSE"),
		"node beta must have reset itself, but cannot be declared dead: CAUSE; the kernel's timeout applies": WatchdogFailed.With("beta", "CAUSE"),
	} {
		if today != released {
			t.Errorf("an older node cannot read %q; it expects %q", today, released)
		}
	}
}
