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

// A program that reads the file of a lease, such as a backup, leaves a shared lock cached on its node. The kernel
// then refuses the lease to the candidates of all other nodes.
//
// This file leaves two signs for o2cb_ctl. A BlockedTag shows where that has happened. RecordRefusal shows where it
// may have happened.

// refusedTime is the modification time, in seconds since 1970, that identifies the file of a lease that was refused to
// this node. Nothing else distinguishes that file from the file of an ordinary lock. A time is used and not a mode,
// because a chmod neither sets nor clears it, and dlmfs never changes it.
const refusedTime = 1

// RecordRefusal gives the file of a lease in the open directory dir the time refusedTime. It ignores errors: the call
// fails for the file of another user, but that user has then set the time.
func RecordRefusal(dir int, lease string) {
	_ = unix.UtimesNanoAt(dir, lease, []unix.Timespec{{Sec: refusedTime}, {Sec: refusedTime}}, unix.AT_SYMLINK_NOFOLLOW)
}

// IsRefused reports whether RecordRefusal was called for a file.
func IsRefused(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.ModTime().Equal(time.Unix(refusedTime, 0))
}

// RefusedLeases returns the files in a domain's directory for which RecordRefusal was called.
func RefusedLeases(domain string) (leases []string, err error) {
	names, err := allNames(domain)
	for _, name := range names {
		if !IsGate(name) && IsRefused(filepath.Join(domain, name)) {
			leases = append(leases, name)
		}
	}
	slices.Sort(leases)
	return leases, err
}

const (
	// blockedPrefix makes a tag look like a gate, so that every version of o2cb_ctl hides it.
	blockedPrefix = longGatePrefix + "R"

	// BlockedTagLifetime is how long a BlockedTag is valid. Its candidate renews it, but may end at any time.
	BlockedTagLifetime = time.Minute
)

// BlockedTag returns the name of the file that a candidate creates if a lease has no owner, and is refused all the
// same. The name contains the lease's name. If that is too long, it has its beginning, a tilde and four digits of a
// hash.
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
