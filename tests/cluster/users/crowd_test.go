// SPDX-License-Identifier: Apache-2.0

package users

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// cost is what a command took.
type cost struct {
	Took  time.Duration
	KiB   int64 // of memory at most
	Error string
}

// TestMountBombs has ten users, each with 65,000 mounts in a namespace of their own.
// A command reads these tables only once, and does not keep them in memory.
func TestMountBombs(t *testing.T) {
	const users, limitKiB = 10, 64 << 10
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(1), lab.Memory("1500M"))
	rig.Configure(c)
	n := c.Node(0)
	must(t, n, "online")
	n.MustShell("mkdir -m 777 /tmp/user")
	for range users {
		n.StartSelf("act", "bomb").WaitLine("ready")
	}
	r := n.RunSelf("measure", rig.Tool(t, "o2cb_ctl"))
	var costs map[string]cost
	if err := json.Unmarshal([]byte(r.Stdout), &costs); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	reading := costs["reading"]
	for name, c := range costs {
		t.Logf("%s: %v, %d KiB", name, c.Took.Round(time.Millisecond), c.KiB)
		if c.Error != "" || c.Took > reading.Took*7/4 || c.KiB > limitKiB {
			t.Errorf("%s: %+v, and reading alone takes %v", name, c, reading.Took)
		}
	}
}

// measure prints the costs of reading the mount tables of all processes that have their
// own, and those of commands.
func measure(args []string) int {
	costs := map[string]cost{}
	began := time.Now()
	err := readTables()
	costs["reading"] = cost{Took: time.Since(began), Error: text(err)}
	for _, verb := range []string{"status", "locks"} {
		began := time.Now()
		cmd := exec.Command(args[0], verb)
		if verb == "status" {
			cmd.Args = append(cmd.Args, "--details") // only these need the open files
		}
		err := cmd.Run()
		c := cost{Took: time.Since(began), Error: text(err)}
		if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
			c.KiB = usage.Maxrss
		}
		costs[verb] = c
	}
	if err := json.NewEncoder(os.Stdout).Encode(costs); err != nil {
		return 1
	}
	return 0
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprint(err)
}

// readTables reads the table of each mount namespace once.
func readTables() error {
	processes, err := filepath.Glob("/proc/[0-9]*/ns/mnt")
	seen := map[string]bool{}
	for _, link := range processes {
		name, err := os.Readlink(link)
		if err != nil || seen[name] {
			continue
		}
		seen[name] = true
		f, err := os.Open(filepath.Join(filepath.Dir(filepath.Dir(link)), "mountinfo"))
		if err != nil {
			continue // it has ended
		}
		_, err = io.Copy(io.Discard, f)
		f.Close()
		if err != nil {
			return err
		}
	}
	return err
}
