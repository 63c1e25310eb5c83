// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// Armed waits for three heartbeats of a node. It then resets itself when it loses its heartbeat disk, also if the
// C tools or an earlier release have started the heartbeat. These return before the kernel watches the disk.
func Armed(tb lab.TB, n *lab.Node) {
	tb.Helper()
	Await(tb, n, "three heartbeats", `set -e
		cd /sys/kernel/config/cluster/*/heartbeat/*/
		number=$(cat $(grep -l 1 ../../node/*/local | sed 's/local$/num/'))
		beat() { dd if=/dev/$(cat dev) bs=$(cat block_bytes) skip=$(($(cat start_block) + number)) count=1 iflag=direct 2>/dev/null | md5sum; }
		for i in 1 2 3; do
			last=$(beat)
			until [ "$(beat)" != "$last" ]; do sleep 0.5; done
		done`, "dmesg | tail -n 20")
}
