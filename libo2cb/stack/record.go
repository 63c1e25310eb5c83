// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// recordFile is where Load records what was there before it. It is in /run, which is empty after a
// boot, because modules and mounts do not survive a boot either.
const recordFile = "run/o2cb/load.json"

// priorState is the state before Load. It is written before the first change, so that Unload can
// restore it even if Load was killed.
type priorState struct {
	BootID   string   `json:"boot_id"`
	Modules  []string `json:"modules"`
	ConfigFS bool     `json:"configfs_mounted"`
	DebugFS  bool     `json:"debugfs_mounted"`
	DLMFS    bool     `json:"dlmfs_mounted"`
	// Directories lists the mount point of dlmfs if it existed, and so must not be removed.
	Directories []string `json:"directories"`
	// ClusterStack is the label of the selected stack, or "" without the driver.
	ClusterStack string `json:"cluster_stack"`
}

// captureState returns the present state.
func (s *Stack) captureState() (*priorState, error) {
	modules, err := s.modules()
	if err != nil {
		return nil, err
	}
	r := &reader{stack: s}
	prior := &priorState{
		BootID: r.text(smallfile.BootID), Modules: moduleNames(modules),
		ClusterStack: r.text(glueDir + "/cluster_stack"),
		ConfigFS:     r.where(s.ConfigFS) != "", DebugFS: r.where(s.DebugFS) != "", DLMFS: r.where(s.DLMFS) != "",
	}
	if r.has(s.exists(dlmfsDir)) {
		prior.Directories = []string{dlmfsDir}
	}
	return prior, r.err
}

// readRecord returns what Load found in this boot, or nil if Load was not called.
func (s *Stack) readRecord() (*priorState, error) {
	path := s.path(recordFile)
	text, err := smallfile.ReadIfThere(path)
	if err != nil || text == "" {
		return nil, err
	}
	var prior priorState
	if err := json.Unmarshal([]byte(text), &prior); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w; remove the file to unload as the init script does", path, err)
	}
	boot, err := smallfile.ReadIfThere(s.path(smallfile.BootID))
	if err != nil || prior.BootID != boot {
		return nil, err
	}
	return &prior, nil
}

// writeRecord replaces the record by a rename, so that a crash leaves either the old or the new
// one.
func (s *Stack) writeRecord(prior *priorState) error {
	data, err := json.MarshalIndent(prior, "", "  ")
	if err != nil {
		return err
	}
	path := s.path(recordFile)
	if err := smallfile.MakeDirectories(filepath.Dir(path)); err != nil {
		return err
	}
	return smallfile.Write(path, append(data, '\n'), 0o644)
}

// removeRecord removes the record. On a read-only file system the record stays, which is harmless because it is
// still true.
func (s *Stack) removeRecord() error {
	err := os.Remove(s.path(recordFile))
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EROFS) {
		return nil
	}
	return err
}
