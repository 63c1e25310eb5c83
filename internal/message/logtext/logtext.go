// SPDX-License-Identifier: Apache-2.0

// Package logtext has the sentences that our programs log and that o2cb_ctl why, history and report parse.
// It also has the sentences that pass between nodes in a released format without room for a code.
//
// Logs outlive an upgrade, and the nodes of a cluster can run different releases. To change a sentence, add a new one
// and keep reading the old one.
package logtext

import (
	"fmt"
	"strings"
)

// Sentence is a message with %s for each value. The comment beside a sentence lists its values.
type Sentence string

// A reset by one of our programs.
const (
	Resets       Sentence = "this node resets itself: %s"          // reason
	HasReset     Sentence = "this node has reset itself at %s: %s" // time.DateTime, reason
	GroupStuck   Sentence = "group %s could not leave it: %s"      // a reason; group, cause
	DeclaredDead Sentence = "the cluster has declared it dead: %s" // a reason; evidence
	// WatchdogExpired is a reason. Its values are the seconds of O2CB_WATCHDOG_FENCING, and a node.
	WatchdogExpired Sentence = "watchdog fencing: for %s s it has reached neither its disks nor node %s"
	// ShutdownHung is a reason. Its value is a verb of systemctl, such as poweroff.
	ShutdownHung Sentence = "its shutdown could not stop the heartbeat, and the kernel's %s has hung"
)

// ShutdownShortened says that a shutdown goes to its last phase with the network up. Its value is the cause.
const ShutdownShortened Sentence = "the shutdown cannot stop the heartbeat, and skips the stop of the network so that no other node resets itself: %s"

// The evidence in DeclaredDead. Only KeyRemoved proves that the disk has refused the node's writes.
const (
	KeyRemoved      Sentence = "another node has removed its key from %s"    // disk
	JournalReplayed Sentence = "another node has replayed its journal on %s" // device
	HeartbeatEnded  Sentence = "another node has ended its heartbeat on %s"  // device
	PartlyFenced    Sentence = "another node has fenced it on %s, but not all its disks are protected"
	FenceNotice     Sentence = "node %s has reported over the network that it has fenced this node"
	HeartbeatHung   Sentence = "its heartbeat on %s has hung for the dead time, and node %s has started without it"
	KeysReplaced    Sentence = "%s has loaded an older list of keys, and the other nodes may have declared this node dead before that"
)

// What o2cb-fence logs about a node. The first value is the node, except in WasFenced.
const (
	Fenced          Sentence = "fenced node %s: %s"                             // node, HowFenced
	WasFenced       Sentence = "this node was fenced at %s: %s"                 // time.RFC3339, HowFenced
	CannotWrite     Sentence = "fenced node %s: it cannot write to %s any more" // node, disk
	Suspects        Sentence = "suspects node %s: it has written no heartbeat and answered no ping for %s s"
	DryRun          Sentence = "dry run: would switch node %s off"
	PowerOffFailed  Sentence = "cannot switch node %s off: %s; the kernel's timeout applies"
	DeclaringFailed Sentence = "has switched node %s off, but cannot declare it dead: %s; the kernel's timeout applies"
	Restarted       Sentence = "has switched node %s on again, because O2CB_FENCE_RESTART is set"
	LeftOff         Sentence = "leaves node %s off: %s; to start it: o2cb_ctl fence --on %s"
	StillWrites     Sentence = "node %s was declared dead, and writes heartbeats again: its fence device has not switched it off"
)

// What o2cb-fence logs about watchdog fencing. Between WatchdogOn and WatchdogOff, softdog may reset the node without a message.
const (
	WatchdogOn     Sentence = "watchdog fencing is active: this node resets itself if it loses its disks and the network for %s s"
	WatchdogOff    Sentence = "watchdog fencing is not active on this node: %s"              // reason
	NearReset      Sentence = "watchdog fencing came within %s s of resetting this node: %s" // seconds, cause
	WatchdogFailed Sentence = "node %s must have reset itself, but cannot be declared dead: %s; the kernel's timeout applies"
)

// HowFenced returns the sentence for each cause of a fence.Event. Its value is the node that has fenced.
func HowFenced() map[string]Sentence {
	return map[string]Sentence{
		"silence":   "%s switched it off because it was silent",
		"command":   "%s switched it off on an administrator's command",
		"confirmed": "an administrator on %s confirmed that it is off",
		"watchdog":  "%s declared it dead after its watchdog had expired",
		"unknown":   "%s declared it dead",
	}
}

// What o2hbmonitor logs. LastPing is also the line of the C program. The times are in the form of time.DateTime.
const (
	LastPing    Sentence = "Last ping %s msecs ago on /dev/%s, %s" // age, device, region
	MayReset    Sentence = "This node may reset itself after %s s without a heartbeat on /dev/%s"
	PingIsBack  Sentence = "Ping is back on /dev/%s, %s, after more than %s msecs"
	NodeSilent  Sentence = "Node %s has written no heartbeat to /dev/%s since %s"
	NodeResumed Sentence = "Node %s writes its heartbeat to /dev/%s again"
	NodeLeft    Sentence = "Node %s has left the heartbeat on /dev/%s in order"
	NodeFenced  Sentence = "Node %s was fenced: another node has ended its heartbeat on /dev/%s. It wrote the last one at %s"
	NodeReset   Sentence = "Node %s was reset: it starts its heartbeat on /dev/%s again, and had not left. It wrote the last one at %s"
)

// What hanfs warns of. clinit add refuses a volume whose risk is WithoutSync or WithoutBarrier.
const (
	RiskyMount Sentence = "%s: %s is mounted %s: %s" // package, mount point, risk, fix

	WithoutSync    = "without sync, so a power cut loses data that clients have written with fsync"
	WithoutBarrier = "without barrier=1, so a power cut of the disk loses the data in its write cache"
	WithoutCommit  = "without commit=1, so a power cut loses more of the latest renames and new directories"
)

// What clinit tells other nodes. A group is a set of services that runs on one node, and the table is clinit's
// configuration.
const (
	BlockedBy Sentence = "it waits for group %s" // that group, and why only an administrator can change it
	Effect    Sentence = "group %s %s"           // group, what a new table does to it
)

// UnknownVerb begins the error of o2cb_ctl for a verb that it lacks. Another node concludes that the version is too old.
const UnknownVerb = "unknown command"

// Duplicate is a finding about a repeated entry in cluster.conf. Its values are the finding and the line of the
// first entry. The commands that replace the C tools leave the line out, because they write no such file.
const Duplicate Sentence = "%s (first on line %s)"

// Changed is how o2cb_ctl records a command: user, quoted command, steps.
const Changed Sentence = "%s changed the cluster with %s: %s"

// With returns the message. It formats the values like fmt.Sprint.
func (s Sentence) With(values ...any) string {
	return fmt.Sprintf(strings.ReplaceAll(string(s), "%s", "%v"), values...)
}

// Parse returns the values in a message, or nil if the message is another sentence.
func (s Sentence) Parse(message string) (values []string) {
	start, pattern, _ := strings.Cut(string(s), "%s")
	rest, ok := strings.CutPrefix(strings.TrimSpace(message), start)
	// Each value ends at the literal words that follow its %s. The last value extends to the words at the end of
	// the message.
	for more := true; ok && more; {
		var words, value string
		words, pattern, more = strings.Cut(pattern, "%s")
		if more {
			value, rest, ok = strings.Cut(rest, words)
		} else {
			value, ok = strings.CutSuffix(rest, words)
		}
		values = append(values, value)
	}
	if !ok {
		return nil
	}
	return values
}

// Matches reports whether a message is this sentence.
func (s Sentence) Matches(message string) bool { return s.Parse(message) != nil }

// About reports whether a message begins like this sentence. If there are names, its first value must be one of them.
// About ignores the rest of the message, so it accepts a line that a pager has cut.
func (s Sentence) About(message string, names ...string) bool {
	start, rest, _ := strings.Cut(string(s), "%s")
	words, _, _ := strings.Cut(rest, "%s")
	for _, name := range names {
		if strings.HasPrefix(message, start+name+words) {
			return true
		}
	}
	return len(names) == 0 && strings.HasPrefix(message, start)
}
