// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file finds out what depends on an attached disk: the users that forbid a detach, and the cluster's heartbeat.
// A node resets itself if it cannot write its heartbeat for the "dead time", so that time limits how long a disk may
// stall.

// InUseError reports that a disk cannot be detached because it is in use.
type InUseError struct {
	Client config.Client
	Users  []string // "mounted on /srv", …
}

func (e *InUseError) Error() string {
	return fmt.Sprintf("cannot detach %s: it is %s; stop using it first. With clnbd detach --force %s its users get I/O errors, and this node resets itself if it has a heartbeat on the disk",
		e.Client.Path(), strings.Join(e.Users, " and "), e.Client.ID)
}

// deviceUsers describes the users of /dev/nbdN and its partitions. It never opens the device, because
// that could hang.
func deviceUsers(root string, index int) ([]string, error) {
	name := fmt.Sprintf("nbd%d", index)
	whole := blockdev.WholeDisk(root, name)
	devices := append(whole.Partitions(), whole)
	numbers := make(map[string]bool)
	for _, d := range devices {
		number := d.Number()
		if number == "" { // a mount could go unnoticed
			return nil, fmt.Errorf("cannot read the device number in %s: repeat the command", d)
		}
		numbers[number] = true
	}
	var all []string
	mounts, err := procfs.New(root).Here()
	if err != nil {
		return nil, err
	}
	for _, m := range mounts {
		// A mount of btrfs has a number of its own, so the source counts too.
		if numbers[m.Device] || m.Source == "/dev/"+name || strings.HasPrefix(m.Source, "/dev/"+name+"p") {
			all = append(all, "mounted on "+m.Target)
		}
	}
	regions, err := heartbeatRegions(root, name)
	if err != nil {
		return nil, err
	}
	for _, r := range regions {
		all = append(all, "used by the heartbeat "+filepath.Base(r))
	}
	for _, d := range devices {
		for _, h := range d.Holders() {
			if user := "a part of /dev/" + h.Name(); !slices.Contains(all, user) { // a volume can span partitions
				all = append(all, user)
			}
		}
	}
	swaps, err := os.ReadFile(filepath.Join(root, "proc/swaps"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	swapWords := strings.Fields(string(swaps))
	if slices.ContainsFunc(devices, func(d blockdev.Device) bool { return slices.Contains(swapWords, "/dev/"+d.Name()) }) {
		all = append(all, "swap space")
	}
	return all, nil
}

// DefaultTimeout is the result of requestTimeout for the kernel's default heartbeat threshold.
const DefaultTimeout = 20 * time.Second

// requestTimeout returns the timeout of a disk's requests. A third of the heartbeat's deadline leaves
// time for a reconnect and for one more attempt.
func requestTimeout(root string, line config.Client) time.Duration {
	if line.Timeout != 0 {
		return line.Timeout
	}
	s, _, _, err := settings.LoadMachine(root)
	if err != nil || s == nil || s.HeartbeatThreshold == 0 {
		return DefaultTimeout
	}
	// A third of the dead time, rounded down to whole seconds.
	return max((cluster.Timing{DeadThreshold: s.HeartbeatThreshold}).DeadTime().Truncate(3*time.Second)/3, config.ShortestTimeout)
}

// heartbeatRegions returns the configfs directories of the heartbeats on a device and its partitions.
func heartbeatRegions(root, name string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(root, "sys/kernel/config/cluster/*/heartbeat/*/dev"))
	if err != nil {
		return nil, err
	}
	var all []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the region was just removed
		}
		if on := strings.TrimSpace(string(text)); on == name || strings.HasPrefix(on, name+"p") {
			all = append(all, filepath.Dir(file))
		}
	}
	return all, nil
}

// secondsUntilSelfReset returns how much longer a stall can last before this node resets itself. It returns
// nil if the device has no heartbeat.
func secondsUntilSelfReset(root string, index int, stall time.Duration) *int {
	regions, err := heartbeatRegions(root, fmt.Sprintf("nbd%d", index))
	if err != nil || len(regions) == 0 {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(filepath.Dir(regions[0]), "dead_threshold"))
	if err != nil {
		return nil
	}
	threshold, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return nil
	}
	left := max(0, int(((cluster.Timing{DeadThreshold: threshold}).DeadTime() - stall).Seconds()))
	return &left
}
