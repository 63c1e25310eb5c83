// SPDX-License-Identifier: Apache-2.0

// Package hbrecord keeps facts about heartbeat blocks in local files, for later starts of a heartbeat.
//
// A record has the whole block. Each heartbeat changes a block, and each start draws a random generation
// (o2hb_region_dev_store in fs/ocfs2/cluster/heartbeat.c). So an outdated record matches nothing.
//
// A region is the area of a volume in which each node writes its heartbeat block. Its name is the volume's UUID.
package hbrecord

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	// maxRecords limits the records of regions that do not run, because each copy of a volume is a new region. The oldest records go first.
	maxRecords = 128
	// diskTimeout is how long a call waits for the local disk.
	diskTimeout = 2 * time.Second
)

// Record is a block, and how long it was seen not to change.
type Record struct {
	Block  volume.Slot
	Silent time.Duration // how long the block was seen not to change
	Source string        `json:",omitempty"` // the region of which this one is a copy, or ""; see FindSource

	region string // set by load
}

// Store is the path of a directory with at most one record for each region and node. Each record is a JSON file with
// the name REGION.NODE.
type Store string

// Ended returns the store for the expired heartbeats of other nodes. It survives a reboot.
func Ended(root string) Store { return Store(rootpath.Join(root, "var/lib/clinit/ended-heartbeats")) }

// Started returns the store that has one block of each heartbeat that this node has started since it booted. That
// store must not survive a reboot, because a clone of the machine would then mistake the original's heartbeats for
// its own.
func Started(root string) Store { return Store(rootpath.Join(root, "run/o2cb-fence/started")) }

// Save replaces the record of the block's node in a region. To make room, it never removes those of the running regions.
func (s Store) Save(region string, r Record, running ...cluster.Region) error {
	_, err := patience.AbandonAfter(context.Background(), diskTimeout, os.ErrDeadlineExceeded, func() (none struct{}, _ error) {
		if err := smallfile.MakeDirectories(string(s)); err != nil {
			return none, err
		}
		s.prune(running)
		text, _ := json.Marshal(r) // it has only plain types
		return none, smallfile.Commit(filepath.Join(string(s), region+suffix(r.Block.Number)), string(s), text, 0o600)
	})
	return err
}

func suffix(node int) string { return fmt.Sprintf(".%d", node) }

// prune makes room for one record. Of the records of regions that are not running, it keeps the newest maxRecords-1.
func (s Store) prune(running []cluster.Region) {
	entries, _ := os.ReadDir(string(s))
	var files []fs.FileInfo
	for _, e := range entries {
		runs := slices.ContainsFunc(running, func(r cluster.Region) bool { return r.Name+filepath.Ext(e.Name()) == e.Name() })
		if info, err := e.Info(); err == nil && !runs {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range files[min(len(files), maxRecords-1):] {
		_ = os.Remove(filepath.Join(string(s), old.Name())) // another process may prune too
	}
}

// Has reports whether exactly this block was recorded in any region, with at least the given silence.
func (s Store) Has(block volume.Slot, silent time.Duration) bool {
	return slices.ContainsFunc(s.load(block.Number), func(r Record) bool { return r.Block == block && r.Silent >= silent })
}

// HasGeneration reports whether any block of the same heartbeat was recorded.
func (s Store) HasGeneration(block volume.Slot) bool {
	return slices.ContainsFunc(s.load(block.Number), func(r Record) bool { return r.Block.Generation == block.Generation })
}

// load returns the records of a node, except for those that are damaged or cannot be read.
func (s Store) load(node int) []Record {
	all, _ := patience.AbandonAfter(context.Background(), diskTimeout, os.ErrDeadlineExceeded, func() (all []Record, _ error) {
		entries, err := os.ReadDir(string(s))
		for _, e := range entries {
			if filepath.Ext(e.Name()) != suffix(node) {
				continue
			}
			r := Record{region: strings.TrimSuffix(e.Name(), suffix(node))}
			text, _ := os.ReadFile(filepath.Join(string(s), e.Name()))
			if json.Unmarshal(text, &r) == nil && r.Block.Valid {
				all = append(all, r)
			}
		}
		return all, err
	})
	return all
}
