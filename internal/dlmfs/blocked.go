// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A program that reads the file of a lease leaves the shared level cached on its node. The kernel then refuses
// the candidates of all other nodes. The marks in this file tell o2cb_ctl where that has happened, and where it may have.

// refusedTime is the modification time, in seconds, of a lease that this node was refused. Nothing else tells that file
// from a lock's. Unlike a mode, it is neither set nor cleared by a chmod, and dlmfs never changes it.
const refusedTime = 1

// MarkRefused sets refusedTime. That fails for the file of another user, who has then set it.
func MarkRefused(dir int, lease string) {
	_ = unix.UtimesNanoAt(dir, lease, []unix.Timespec{{Sec: refusedTime}, {Sec: refusedTime}}, unix.AT_SYMLINK_NOFOLLOW)
}

// RefusedLeases returns the files in a domain's directory that MarkRefused has marked.
func RefusedLeases(domain string) (leases []string, err error) {
	names, err := allNames(domain)
	for _, name := range names {
		if IsGate(name) {
			continue
		}
		if info, err := os.Lstat(filepath.Join(domain, name)); err == nil && info.ModTime().Equal(time.Unix(refusedTime, 0)) {
			leases = append(leases, name)
		}
	}
	slices.Sort(leases)
	return leases, err
}

const (
	// blockedPrefix makes a tag look like a gate, as queuePrefix does.
	blockedPrefix = longGatePrefix + "R"

	// BlockedTagLifetime is how long a BlockedTag counts. Its candidate renews it, but may end at any time.
	BlockedTagLifetime = time.Minute
)

// BlockedTag returns the name of a file by which a candidate says that a lease has no owner, and is still
// refused. It contains the lease's name, or its beginning and a hash.
func BlockedTag(lease string) string {
	tag := blockedPrefix + lease
	if len(tag) <= MaxName {
		return tag
	}
	return hashedName(tag[:MaxName-5]+"~", lease, MaxName)
}

// BlockedLeases returns the names in the current BlockedTags of a domain's directory.
func BlockedLeases(domain string) (leases []string, err error) {
	names, err := allNames(domain)
	for _, name := range names {
		lease, isTag := strings.CutPrefix(name, blockedPrefix)
		if !isTag {
			continue
		}
		if info, err := os.Lstat(filepath.Join(domain, name)); err == nil && time.Since(info.ModTime()).Abs() < BlockedTagLifetime {
			leases = append(leases, lease)
		}
	}
	slices.Sort(leases)
	return leases, err
}
