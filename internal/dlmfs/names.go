// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

const (
	// MaxName is the maximum length of a lock's name in bytes. See USER_DLM_LOCK_ID_MAX_LEN in
	// fs/ocfs2/dlmfs/userdlm.h, and dlmfs_create.
	MaxName = 31

	// GatePrefix precedes the lock's name in the name of its gate, if both fit. It cannot collide with
	// the C library, which refuses names that start with a dot, and whose own are a dot and 16 hexadecimal digits.
	GatePrefix     = ".gate."
	longGatePrefix = ".gate#"

	// queuePrefix makes helper locks look like gates, so that every version of o2cb_ctl hides them.
	// Q is not a hexadecimal digit, so no real gate has such a name.
	queuePrefix = longGatePrefix + "Q"

	// CachedList names the memfd in which a process shows which locks it has only cached. It has a 32-bit
	// word for each descriptor number, which is 1 for a cached lock. It appears in /proc/PID/fd as
	// "/memfd:o2cb-cached (deleted)".
	CachedList = "o2cb-cached"

	// Job is the prefix of an empty memfd's name. The rest of the name is the command for which the
	// process holds or requests a lock.
	Job = "o2cb-job "
)

// Gate returns the name of the lock's gate. See libo2dlm.Gate.
func Gate(lock string) string {
	if len(GatePrefix)+len(lock) <= MaxName {
		return GatePrefix + lock
	}
	return hashedName(longGatePrefix, lock, MaxName)
}

// Queue returns the common prefix of the helper locks that libo2dlm.JoinOptions.Fair uses for the lock.
// It leaves room for a suffix of three bytes.
func Queue(lock string) string { return hashedName(queuePrefix, lock, MaxName-3) }

// QueueOf returns the [Queue] to which a helper lock belongs, or "" for another lock.
func QueueOf(helper string) string {
	if !strings.HasPrefix(helper, queuePrefix) {
		return ""
	}
	return helper[:min(len(helper), MaxName-3)]
}

func hashedName(prefix, lock string, length int) string {
	sum := sha256.Sum256([]byte(lock))
	return prefix + hex.EncodeToString(sum[:])[:length-len(prefix)]
}

// IsGate reports whether a lock is a gate or one of the helper locks of a queue.
func IsGate(lock string) bool {
	return strings.HasPrefix(lock, GatePrefix) || strings.HasPrefix(lock, longGatePrefix)
}

// Waiting is the prefix of an empty memfd's name. The rest of the name is "DOMAIN/LOCK". A request
// shows in this way in which queue it waits, if this node has no file of the lock yet.
const Waiting = "o2cb-wait "
