// SPDX-License-Identifier: Apache-2.0

package libo2cb_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os/exec"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// From the configuration file to a node on which programs can take locks. This needs root.
func Example() {
	ctx := context.Background()
	file, findings, err := conf.Load(libo2cb.DefaultConfig)
	if err != nil {
		log.Fatal(err)
	}
	for _, finding := range findings {
		log.Print(finding)
	}

	manager := libo2cb.New(libo2cb.Options{File: file})
	report, err := manager.Online(ctx, "") // the file's only cluster
	if err != nil {
		log.Fatal(err)
	}
	// Only the command can start the service o2cb-fence.
	if out, err := exec.CommandContext(ctx, "o2cb_ctl", "fence", "--start").CombinedOutput(); err != nil {
		log.Fatalf("%v: %s", err, out)
	}
	// Locks need a heartbeat. Mounting the volume would start it too.
	if _, err := manager.StartHeartbeat(ctx, "/dev/sdb1", nil); err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.Cluster, "is online")
}

// Bring a cluster online, and distinguish a missing file from an invalid one.
func ExampleManager_Online() {
	manager := libo2cb.New(libo2cb.Options{Config: "/nowhere/cluster.conf"})
	report, err := manager.Online(context.Background(), "web")
	switch {
	case errors.Is(err, fs.ErrNotExist):
		fmt.Println("no configuration yet")
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println(report.Cluster, "is online")
	}
	// Output: no configuration yet
}
