// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file keeps one record for each disk, which says what key this node has registered there since its boot. The disk
// alone cannot tell a node that was fenced from one that has not registered yet. Without the record, a fenced node could
// register again, and write with locks that it has lost. The records are below /run, so a reboot ends a fence.

// record is what this node has done to a disk since its boot.
type record struct {
	Disk     string   `json:"disk"`     // the disk's name
	Key      key      `json:"key"`      // this node's key, or 0
	Paths    []string `json:"paths"`    // the paths on which the key is registered
	Reserved bool     `json:"reserved"` // the disk has been reserved while this node had a key

	Device    string `json:"device,omitempty"`    // the kernel's name of a device on the disk
	Protected bool   `json:"protected,omitempty"` // the last reading has found the disk protected, and this key on it
}

// recordFile is the path of a disk's record.
type recordFile string

const recordSuffix = ".key"

func recordOf(m host.Machine, disk host.Disk) recordFile {
	hash := sha256.Sum256([]byte(disk.ID)) // a WWID can have any characters
	return recordFile(m.Path(host.RunDir, fmt.Sprintf("%x%s", hash[:12], recordSuffix)))
}

func recordFiles(m host.Machine) []string {
	found, _ := filepath.Glob(m.Path(host.RunDir, "*"+recordSuffix))
	return found
}

// Registered reports whether this node has registered a key on any disk.
func Registered(m host.Machine) bool { return len(recordFiles(m)) > 0 }

// RegisteredBelow returns the keys that this node has registered on the disks below a device. It reads no disk.
func RegisteredBelow(m host.Machine, device string) (own []uint64) {
	for _, disk := range disksBelow(m, device) {
		if r, _ := recordOf(m, disk).load(); r.Key != 0 {
			own = append(own, uint64(r.Key))
		}
	}
	return own
}

// Reserved returns the names of the disks that were reserved when this node last saw them, unless it has ended their use.
func Reserved(m host.Machine) (names []string) {
	for _, r := range reservedRecords(m) {
		names = append(names, r.Disk)
	}
	slices.Sort(names)
	return names
}

// reservedRecords returns the records in which Reserved is set.
func reservedRecords(m host.Machine) map[recordFile]record {
	found := map[recordFile]record{}
	for _, file := range recordFiles(m) {
		if r, err := recordFile(file).load(); err == nil && r.Reserved {
			found[recordFile(file)] = r
		}
	}
	return found
}

// LockedOut returns the name of a disk below a device if all of them have lost this node's key, and refuse its writes.
// In doubt it returns "", because the caller concludes from a name that this node has done no damage.
func LockedOut(m host.Machine, device string) (name string) {
	for _, disk := range disksBelow(m, device) {
		if mayWrite, err := acceptsWrites(m, disk); mayWrite || err != nil {
			return ""
		}
		name = disk.Name
	}
	return name
}

// acceptsWrites reports whether a disk may accept the writes of this node. It does unless this node has lost its key there.
func acceptsWrites(m host.Machine, disk host.Disk) (bool, error) {
	r, _ := recordOf(m, disk).load()
	if r.Key == 0 {
		return true, nil
	}
	state, err := disk.Read()
	if err != nil {
		return false, err
	}
	if !state.Reserved || slices.Contains(state.Keys, uint64(r.Key)) {
		return true, nil
	}
	// The disk may have loaded an older key of this node.
	keys, _ := splitKeys(state.Keys, r.Key.cluster())
	older := keyOf(keys, r.Key.node())
	return older != 0 && disk.Holds(uint64(older)), nil
}

// lock waits for the lock of the record. It serializes the service, mounts and commands on one disk.
func (f recordFile) lock(ctx context.Context) (unlock func(), err error) {
	if _, err := smallfile.MakeDirectory(filepath.Dir(string(f))); err != nil {
		return nil, err
	}
	open := func() (*os.File, error) { return lockfile.Open(string(f) + ".lock") }
	wait := func(file *os.File) error { return lockfile.Wait(ctx, file, unix.LOCK_EX) }
	held, err := lockfile.Take(open, wait)
	if err != nil {
		return nil, err
	}
	return func() { _ = held.Close() }, nil
}

// load reads the record. A missing file is an empty record. A damaged file is an error, because it may hide a fence.
func (f recordFile) load() (record, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, nil
	}
	if err != nil {
		return record{}, fmt.Errorf("read %s: %w", f, err)
	}
	var r record
	if err := json.Unmarshal(text, &r); err != nil {
		return record{}, fmt.Errorf("read %s: %w", f, err)
	}
	return r, nil
}

// save replaces the record. If r has no key, it removes the file.
func (f recordFile) save(r record) error {
	if r.Key == 0 {
		err := os.Remove(string(f))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return smallfile.Write(string(f), text, 0o644)
}
