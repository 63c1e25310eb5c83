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

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// record is what this node has done to a disk since its boot.
type record struct {
	Disk     string   `json:"disk"`
	Key      key      `json:"key"`
	Paths    []string `json:"paths"`    // that have the key
	Reserved bool     `json:"reserved"` // the disk has been reserved while this node had a key
}

// recordFile keeps a disk's record. Its lock serializes the service, mounts and commands.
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
	for _, disk := range disksOf(m, []string{device}).disks {
		if r, _ := recordOf(m, disk).load(); r.Key != 0 {
			own = append(own, uint64(r.Key))
		}
	}
	return own
}

// Reserved returns the names of the disks that this node has recorded as reserved.
func Reserved(m host.Machine) (names []string) {
	for _, file := range recordFiles(m) {
		if r, err := recordFile(file).load(); err == nil && r.Reserved {
			names = append(names, r.Disk)
		}
	}
	return names
}

func (f recordFile) lock(ctx context.Context) (unlock func(), err error) {
	if _, err := smallfile.MakeDirectory(filepath.Dir(string(f))); err != nil {
		return nil, err
	}
	open := func() (*os.File, error) { return lockfile.Open(string(f) + ".lock") }
	held, err := lockfile.Take(open, func(l *os.File) error { return lockfile.Wait(ctx, l, unix.LOCK_EX) })
	if err != nil {
		return nil, err
	}
	return func() { _ = held.Close() }, nil
}

func (f recordFile) load() (r record, err error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return record{}, fmt.Errorf("read %s: %w", f, err)
	}
	return r, nil
}

func (f recordFile) save(r record) error {
	if r.Key == 0 {
		if err := os.Remove(string(f)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return smallfile.Write(string(f), text, 0o644)
}
