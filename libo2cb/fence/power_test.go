// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestAwaitRest(t *testing.T) {
	future := time.Now().Unix() + 3600 // so each wait is the whole dead time of the block
	block := func(generation uint64, fence volume.Fence) map[string]volume.Slot {
		return map[string]volume.Slot{"R": {Sequence: uint64(future), Generation: generation, DeadTime: time.Minute, Valid: true, Fence: fence}}
	}
	silent, fenced := block(7, volume.Fence{}), block(0, volume.Fence{Time: future, Generation: 7})
	for name, test := range map[string]struct {
		readings []map[string]volume.Slot
		want     []time.Duration
	}{
		"this node has no heartbeat of it": {[]map[string]volume.Slot{nil}, []time.Duration{time.Hour}},
		"a shutdown":                       {[]map[string]volume.Slot{block(0, volume.Fence{})}, nil},
		"a fence":                          {[]map[string]volume.Slot{fenced, fenced}, []time.Duration{time.Minute}},
		"no fence":                         {[]map[string]volume.Slot{silent, silent}, []time.Duration{time.Minute}},
		"a fence during the wait":          {[]map[string]volume.Slot{silent, fenced, fenced}, []time.Duration{time.Minute, time.Minute}},
	} {
		var waits []time.Duration
		read := func() (map[string]volume.Slot, error) { return test.readings[len(waits)], nil }
		err := awaitRest(read, time.Hour, func(length time.Duration, _ bool) error { waits = append(waits, length); return nil })
		if err != nil || !slices.Equal(waits, test.want) {
			t.Errorf("%s: %v after waits of %v, want %v", name, err, waits, test.want)
		}
	}
	for _, c := range []*cluster.Cluster{nil, {Name: "web"}} {
		if (&target{cluster: c, configFS: t.TempDir()}).deadTime() <= 0 {
			t.Errorf("no dead time in the cluster %v", c)
		}
	}
}

func TestKilledCommandDoesNotStopFencing(t *testing.T) {
	dir := t.TempDir()
	// Another process has got the ID of the command.
	if err := os.WriteFile(commandFile(dir, 1), []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil || commandRuns(dir, 1) {
		t.Error("a file that was left behind counts as a command", err)
	}
	done := announceCommand(dir, 1)
	if !commandRuns(dir, 1) || commandRuns(dir, 2) {
		t.Error("the command for node 1 is not recognised")
	}
	if done(); commandRuns(dir, 1) {
		t.Error("the command has ended, but still counts")
	}
}

// A write through the page cache would also write the old heartbeats of seven other nodes.
func TestWriteBypassesTheCache(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := openDirect(path)
	if errors.Is(err, unix.EINVAL) {
		t.Skip("this file system has no direct I/O")
	} else if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const want = unix.O_DIRECT | unix.O_DSYNC
	if flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0); err != nil || flags&want != want {
		t.Errorf("flags %#x: %v", flags, err)
	}
}

// The log must not say that a node runs which the agent has switched off.
func TestFailureSaysWhetherTheNodeIsOff(t *testing.T) {
	const metadata = `<resource-agent name="fence_test"><actions><action name="off"/><action name="status"/></actions></resource-agent>`
	for off, want := range map[string]string{
		"exit 1":                    "cannot switch node beta off: ",
		"echo Success: Powered OFF": "has switched node beta off, but cannot declare it dead: ",
	} {
		root := t.TempDir()
		for name, text := range map[string]string{
			fenceagent.Dir + "/beta": "agent=fence_test\n",
			"/usr/sbin/fence_test":   "#!/bin/sh\nread -r line\ncase $line in *metadata) echo '" + metadata + "' ;; *) " + off + " ;; esac\n",
		} {
			if err := errors.Join(os.MkdirAll(filepath.Dir(root+name), 0o700), os.WriteFile(root+name, []byte(text), 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		d, err := fenceagent.Load(root, "beta")
		if err == nil {
			err = d.Check(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		// The declaration fails, because the suspect has this node's number.
		s := &service{heartbeats: newHeartbeats(), states: map[int]powerState{}, cluster: &cluster.Cluster{Nodes: []cluster.Node{{Number: 1, Local: true}}}}
		if line := failureLine("beta", s.switchOff(t.Context(), peer{1, d}, nil)); !strings.HasPrefix(line, want) {
			t.Errorf("with an agent that does %q: %s", off, line)
		}
	}
}
