// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// safeguard is a piece of the source, and the test that must fail if it is replaced.
type safeguard struct {
	never          string // what must never happen
	file, old, new string // the file is in internal/fencing
	test, finds    string // a test in internal/fencing begins with its package
}

var safeguards = []safeguard{
	{"a cleared heartbeat counts as an unmount", "join/traces.go",
		"if t.own.Cleared() {", "if false {", `QuickReboot\w*`, "counts its last boot as alive"},
	{"a node returns before the survivors have read its cleared blocks", "join/reboot.go",
		"c.writes[peer.Number] < proofWrites", "false", "join.RecoveryIsAwaited", "the wait ends in second"},
	{"a survivor's second heartbeat counts as proof that it has read a cleared block", "join/reboot.go",
		"proofWrites = 3", "proofWrites = 2", "join.RecoveryIsAwaited", "the wait ends in second"},
	{"cleared blocks count as proof of a recovery", "join/reboot.go",
		"case endSeen:", "case endSeen:\n\t\t\tcontinue", "QuickRebootWithLateDisk", "counts its last boot as alive"},
	{"a block is cleared although its generation has changed", "join/join.go",
		"return unchanged", "return unchanged || true", "join.OwnBlockAfterCrash", "a_new_generation"},
	{"a remembered node is not awaited although it has a key", "join/watch.go",
		" && keys.HasNoKey(w.Machine, w.Cluster, w.Device, p.number)", "", "join.WaitBeforeStart", "remembered_with_a_key"},
	{"nodes that boot together abort each other", "join/crowd.go",
		"len(missing) > fewMissing", "len(missing) < 0", "RackOf32", "aborted"},
	{"a node that falls silent during the wait for a window is awaited only after the last checks", "join/join.go",
		"for the window.\n\treturn w.await(ctx, w.recentlyActive())", "for the window.\n\treturn ctx.Err()",
		"join.Window", "the last check is in second 8,"},
	{"a node obeys a notice of expiry before its heartbeat has hung for the dead time", "selfreset/expired.go",
		">= v.Cluster.Timing.DeadTime()", ">= 0", "selfreset.ExpiryNotice", "hung for less"},
	{"a heartbeat is ended without a promise", "watchdog/promise.go",
		"if p.timeout == 0 {", "if false {", "watchdog.NeverEarly", "running node"},
	{"a heartbeat is ended before the promised time", "watchdog/promise.go",
		"withDrift(p.timeout + grace)", "p.timeout - grace", "WatchdogCable", "although it runs"},
	{"the promised time ignores a slow clock", "watchdog/promise.go",
		"withDrift(p.timeout + grace)", "p.timeout + grace", "watchdog.NeverEarly", "running node"},
	{"a promise counts after it has lapsed", "watchdog/promise.go",
		"if beat.After(p.made.Add(lapse)) {", "if false {", "watchdog.NeverEarly", "running node"},
	{"a heartbeat is ended while a disk accepts its node", "keys/watchdog.go",
		"!o.protected() || keyOf(o.keys, e.Node) != 0", "keyOf(o.keys, e.Node) != 0", "WatchdogLostReservation", "accepts its writes"},
	{"a heartbeat is ended by a node that lacks a disk of its victim", "keys/watchdog.go",
		"if missing > 0 {", "if missing > 0 && false {", "WatchdogWithoutPromise", "Promises"},
	{"a heartbeat is ended without a reading after the keys are gone", "power/proof.go",
		"case now != was:", "case now != was && p.reset == nil:", "WatchdogPause", "after a later heartbeat"},
	{"a survivor confirms a message after it has begun the fence", "watchdog/promise.go",
		"if p.isBeingFenced() {\n\t\t// The message would confirm", "if false {\n\t\t// The message would confirm", "WatchdogFailover", "after it has begun the fence"},
	{"a promise leaves before softdog runs", "watchdog/loop.go",
		"if deadline.IsZero() {\n\t\tl.softdog.disarm()", "if deadline.IsZero() || l.previous.deadline.IsZero() {\n\t\tl.softdog.disarm()", "WatchdogFailover", "softdog does not run"},
	{"softdog stops while a promise binds", "watchdog/service.go",
		"inherit(); found {", "inherit(); found && false {", "WatchdogCable", "although it runs"},
	{"softdog's timeout is longer than the rest of the promise", "watchdog/softdog.go",
		"d.device.Start(left)", "d.device.Start(max(left, d.saved.Timeout))", "WatchdogCable", "although it runs"},
	{"the code that keeps a promise waits for a disk", "watchdog/loop.go",
		"usable := l.softdog.prepare(", "_, _ = l.Volume(\"sda\")\n\tusable := l.softdog.prepare(", "WatchdogSitsOut", "without a cause"},
	{"a promise is measured on the wall clock", "watchdog/loop.go",
		"\tnow := l.Now()\n\tif deadline.IsZero()", "\tnow := l.Wall()\n\tif deadline.IsZero()", "WatchdogSitsOut", "without a cause"},
	{"a kernel's answer to a ping extends a promise", "watchdog/loop.go",
		"\t\twanted := l.checkPeer(", "\t\t_ = l.Machine.Ping([]netip.Addr{n.Address}, 0, func(netip.Addr) { l.promises.peer(n.Number).confirmed = l.previous.at })\n\t\twanted := l.checkPeer(",
		"WatchdogHungSurvivor", "node1 is off"},
	{"a notice names a generation that was not fenced", "selfreset/note.go",
		"if !b.Fenced() {", "if !b.Fenced() {\n\t\t\t\t\t\tfenced[node] = append(fenced[node], b.Generation)", "WatchdogFailover", "without a cause"},
	{"a node that the kernel has kept is told that it is dead", "selfreset/death.go",
		"if !connected && wasDying", "if wasDying", "LocksOnlyNearDeadTime", "without a cause"},
	{"a node that resumes just after its death keeps its locks", "selfreset/death.go",
		"if connected && isNear {", "if connected && false {", "LocksOnlyNearDeadTime", "expired: true, off: false"},
	{"the copy of a heartbeat in a snapshot gets a notice", "selfreset/death.go",
		"if !blocks[id].Seen &&", "if false &&", "LocksOnlyHarmless", "without a cause"},
	{"both sides of split storage reset", "selfreset/notice.go",
		" && !s.winsSplit(sender)", "", "SplitMirror", "node0 is off"},
	{"a node obeys a notice for a generation that it has not written", "selfreset/notice.go",
		"slices.Contains(own, value)", "slices.Contains(own, value) || true", "Notice", "without a cause"},
	{"an upgrade switches watchdog fencing on", "../../settings/variable.go",
		"\tat := map[string]assignment{}\n", "\tat := map[string]assignment{}\n\ts.WatchdogFencing = MinWatchdog\n", "WatchdogWithoutPromise", "Promises"},
	{"a late note ends the heartbeat of the next boot", "keys/lastboot.go",
		"if uptime >= safeUptime {", "if uptime >= 0 {", "WatchdogSlowNote", "overwrites a later heartbeat"},
	{"a third node's late note does so", "keys/lastboot.go",
		"b.Fence.Cause == volume.Watchdog", "false", "WatchdogSlowNote", "overwrites a later heartbeat"},
	{"the next boot hides the death of the last one from the kernel", "keys/lastboot.go",
		"b.Fence.Cause == volume.Watchdog", "b.Fence.Cause == volume.Watchdog && len(f.cluster.Nodes) > 2", "WatchdogSlowSecondNote", "not recovered"},
	{"a note takes the key of the next boot", "keys/expiry.go",
		"note.nextBoot.After(t.presentAt[k])", "true", "WatchdogQuickBoot", "rule 2"},
	{"a late note for a second volume has a notice sent to the next boot", "keys/silence.go",
		"reset.nextBoot.After(lastBeat)", "true", "WatchdogNewRegion", "without a cause"},
	{"a late note ends the heartbeat on a volume that was activated later", "keys/lastboot.go",
		"!hasList {", "!hasList || true {", "WatchdogLateNote", "overwrites a later heartbeat"},

	{"an older list of keys resets all nodes", "keys/decide.go",
		" && !f.stayedAlive:", ":", "RandomLife", "without a cause"},
	{"an older list of keys hides a fence", "keys/oldlist.go",
		"if then.mayHaveExpired(blocks, c) {", "if false {", "OldListAfterFence", "until node1 is off"},
	{"a dead node keeps the key that an older list has brought back", "keys/expiry.go",
		"if listReplaced {", "if listReplaced && false {", "OldKeyOfSilentNode", "refuses the dead node"},
	{"a node keeps the key of its former number", "keys/decide.go",
		"if f.own.node() != f.me {", "if false {", "RandomLife", "rule 2"},
	{"a restart of the service hides a death", "selfreset/death.go",
		"if isUnseen {", "if false {", "RandomLife", "rule 3"},
	{"a death is lost while the service is down", "selfreset/history.go",
		"found.DyingAt != 0 &&", "false &&", "LocksOnlyResumed", "is off"},
	{"a dead node that still has its key keeps its locks", "selfreset/death.go",
		"protected && !blocks[id].Changed.After(dead.at)", "protected", "DeathOnProtectedDisk", "until node1 is off"},
	{"the losing half of a mirror resets a node of the winning half", "selfreset/death.go",
		"sender > lowestOnThisSide(v)", "sender > v.Me", "RandomLife", "although its half has the lowest number"},
	{"a disk is released although a node has no key", "keys/release.go",
		" || !v.allNodesHaveKeys() {", " {", "ReleaseKept", "and the disk is released"},
	{"a disk is released although another program has a key", "keys/release.go",
		" || len(v.foreign) > 0", "", "ReleaseKept", "another program has a key"},
	{"a disk is released although a node uses it", "keys/release.go",
		"err != nil || len(users) > 0 {", "err != nil || len(users) < 0 {", "ReleaseKept", "and the disk is released"},
	{"a disk is released although it holds other data", "keys/release.go",
		`v.cluster.Name, "") != nil {`, `v.cluster.Name, "") != nil && false {`, "ReleaseKept", "holds other data"},
	{"a disk is released although the next mount would not reserve it", "keys/release.go",
		" && checkRisk(v.Machine, v.disk, &idle) == nil", "", "ReleaseKept", "whose the other volume is"},
	{"a node does not look again after its release", "keys/release.go",
		"if v.isUsed(ctx) {", "if false {", "ReleaseLate", "refused again"},
	{"a late release undoes a fence", "keys/decide.go",
		"if f.released {", "if false {", "ReleaseLate", "refused again"},
	{"the old key of a node with only ocfs2-tools counts as its consent", "keys/release.go",
		"return v.allNodesHaveKeys() && v.isUsed(ctx)", "return false", "ReleaseStaleKey", "refuses the heartbeat"},
	{"the keys of a former cluster keep a disk unprotected", "keys/release.go",
		"return allOfO2CB &&", "return allOfO2CB && false &&", "ReleaseNextOwner", "the next cluster"},
}

// TestSafeguards takes each safeguard out, and fails unless a test notices. That compiles for minutes, so without
// O2CB_SOAK it only checks that the list is up to date.
func TestSafeguards(t *testing.T) {
	for _, s := range safeguards {
		t.Run(s.never, func(t *testing.T) {
			file, _ := filepath.Abs(filepath.Join("../internal/fencing", s.file))
			source, err := os.ReadFile(file)
			if err != nil || strings.Count(string(source), s.old) != 1 {
				t.Fatalf("%s does not have %q once: %v", s.file, s.old, err)
			}
			if os.Getenv("O2CB_SOAK") == "" {
				return
			}
			changed, overlay := filepath.Join(t.TempDir(), "changed.go"), filepath.Join(t.TempDir(), "overlay.json")
			text, _ := json.Marshal(map[string]any{"Replace": map[string]string{file: changed}})
			if os.WriteFile(changed, []byte(strings.Replace(string(source), s.old, s.new, 1)), 0o644) != nil || os.WriteFile(overlay, text, 0o644) != nil {
				t.Fatal("cannot write the overlay")
			}
			pkg, test := ".", s.test
			if folder, name, found := strings.Cut(s.test, "."); found {
				pkg, test = "../internal/fencing/"+folder, name
			}
			cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay, "-vet=off", "-count=1", "-failfast", "-run", "^Test"+test+"$", pkg)
			cmd.Env = append(os.Environ(), "O2CB_SOAK=3")
			if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), s.finds) {
				t.Errorf("Test%s does not say %q: %v\n%.2000s", test, s.finds, err, out)
			}
		})
	}
}
