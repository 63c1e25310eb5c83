// SPDX-License-Identifier: Apache-2.0

package power

import (
	"fmt"
	"os"
	"strconv"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// What this node knows about the devices of the others survives a boot. Each record is a number in its own file.
const (
	recordDir     = "var/lib/clinit/fence"
	drillRecord   = ".drill"   // the target with which a command has switched the running node off
	restartRecord = ".restart" // the time of the last fence after which this node switched it on
)

func readRecord(m host.Machine, node, kind string) uint64 {
	text, _ := smallfile.Read(m.Path(recordDir, node+kind))
	value, _ := strconv.ParseUint(text, 10, 64)
	return value
}

func writeRecord(m host.Machine, node, kind string, value uint64) error {
	if err := os.MkdirAll(m.Path(recordDir), 0o755); err != nil {
		return err
	}
	return smallfile.Commit(m.Path(recordDir, node+kind), m.Path(recordDir), fmt.Appendln(nil, value), 0o644)
}
