// SPDX-License-Identifier: Apache-2.0

package overlaps

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	domainName = "shop"
	lockName   = "orders"
	granted    = "has the lock"
)

// hold is the role of the second node's program.
func hold([]string) int {
	domain, err := libo2dlm.Join(context.Background(), domainName, nil)
	if err != nil {
		return rig.ExitStatus(err)
	}
	if _, err := domain.Lock(context.Background(), lockName, libo2dlm.Exclusive); err != nil {
		return rig.ExitStatus(err)
	}
	fmt.Println(granted)
	time.Sleep(time.Hour)
	return rig.ExitStatus(domain.Close())
}

// join is the role of the program that retries its Join, and then tries the lock. It does not wait for the lock,
// because no signal could end that wait.
func join([]string) int {
	for ; ; time.Sleep(200 * time.Millisecond) {
		domain, err := libo2dlm.Join(context.Background(), domainName, &libo2dlm.JoinOptions{TryGrace: -1})
		if err != nil {
			continue
		}
		fmt.Println("joined")
		if _, err := domain.TryLock(lockName, libo2dlm.Exclusive); err == nil {
			fmt.Println(granted)
		}
		time.Sleep(time.Hour)
		return rig.ExitStatus(domain.Close())
	}
}

// watch is the role that reports each start of a region by the mount.ocfs2 of ocfs2-tools. A process keeps the
// region's file dev open during the start, which takes seconds.
func watch([]string) int {
	for ; ; time.Sleep(500 * time.Millisecond) {
		processes, _ := filepath.Glob("/proc/[0-9]*")
		for _, process := range processes {
			if program, _ := os.Readlink(process + "/exe"); !strings.HasSuffix(program, "mount.ocfs2.ocfs2-tools") {
				continue
			}
			descriptors, _ := filepath.Glob(process + "/fd/*")
			for _, fd := range descriptors {
				if file, _ := os.Readlink(fd); strings.Contains(file, "/heartbeat/") && filepath.Base(file) == "dev" {
					fmt.Println(file)
					return 0
				}
			}
		}
	}
}
