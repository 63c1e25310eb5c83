// SPDX-License-Identifier: Apache-2.0

package power

import (
	"fmt"
	"strconv"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// The records about the fence devices of other nodes survive a reboot. Each is one number, in a file whose name
// is the node's name and one of these suffixes.
const (
	recordDir     = "var/lib/clinit/fence"
	drillRecord   = ".drill"   // FenceFile.Target when a command last switched the running node off
	restartRecord = ".restart" // the Unix time of the last fence that was followed by an automatic power-on
)

// readRecord returns the number in a record, or 0 if there is none.
func readRecord(m host.Machine, node, kind string) uint64 {
	text, _ := smallfile.Read(m.Path(recordDir, node+kind))
	value, _ := strconv.ParseUint(text, 10, 64)
	return value
}

// writeRecord replaces a record.
func writeRecord(m host.Machine, node, kind string, value uint64) error {
	if err := smallfile.MakeDirectories(m.Path(recordDir)); err != nil {
		return err
	}
	return smallfile.Commit(m.Path(recordDir, node+kind), m.Path(recordDir), fmt.Appendln(nil, value), 0o644)
}
