// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func TestMain(m *testing.M) {
	lab.Main(m, map[string]func([]string) int{"beating": beating})
}

// beating is the role that prints which nodes write heartbeats to a disk, as status reads them:
// beating LIMIT DEVICE REGION LOCKFILE.
func beating(args []string) int {
	if err := printBeating(args[0], args[1], args[2], args[3]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func printBeating(limit, device, region, turn string) error {
	timeout, err := time.ParseDuration(limit)
	if err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(context.Background(), timeout)
	defer stop()
	var disks beat.Disks
	defer disks.Close()
	reader, err := disks.Blocks(device, region, turn)
	if err != nil {
		return err
	}
	seen, err := reader.Look(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(seen.Beating)
}
