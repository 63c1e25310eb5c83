// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file keeps the records of NFSv3 clients. A record is a file named after a client that holds locks.
// rpc.statd writes it to statd/sm. At the next start, PutAside moves it to the list of each of the package's
// addresses. From there sm-notify(8) sends the client a notice, which makes it reclaim its locks. Both programs
// keep records in two subdirectories, sm and sm.bak.

// List returns the directory from which sm-notify(8) tells the clients of an address about a move. Each address
// needs its own list: a client reclaims only the locks that it has from the address in the notice, and
// sm-notify removes a client's record after its first answer.
func (d Dir) List(ip string) string { return d.Path("moved/at-" + ip) }

// lists returns all directories like List, also for addresses that the package had earlier.
func (d Dir) lists() []string {
	all, _ := files(d.Path("moved"))
	return slices.DeleteFunc(all, func(path string) bool { return !strings.HasPrefix(filepath.Base(path), "at-") })
}

// files returns the paths of the entries in the directories, except hidden ones. A missing directory counts as
// empty.
func files(dirs ...string) ([]string, error) {
	var paths []string
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), ".") {
				paths = append(paths, dir+"/"+e.Name())
			}
		}
	}
	return paths, nil
}

// names returns the base names of the paths, sorted and without duplicates. It overwrites paths.
func names(paths []string) []string {
	for i, path := range paths {
		paths[i] = filepath.Base(path)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// previous returns the records that the previous server has left.
func (d Dir) previous() ([]string, error) {
	return files(d.Path("statd/sm"), d.Path("statd/sm.bak"), d.Path("moved/sm"), d.Path("moved/sm.bak"))
}

// Holders returns the NFSv3 clients that hold locks.
func (d Dir) Holders() ([]string, error) {
	paths, err := files(d.Path("statd/sm"))
	return names(paths), err
}

// Pending returns the NFSv3 clients of an address that have not answered the notice of a move.
func (d Dir) Pending(ip string) ([]string, error) {
	paths, err := files(d.List(ip)+"/sm", d.List(ip)+"/sm.bak")
	return names(paths), err
}

// Known returns all NFSv3 clients that may need a notice.
func (d Dir) Known() []string {
	paths, _ := d.previous() // PutAside reports the error
	for _, list := range d.lists() {
		more, _ := files(list+"/sm", list+"/sm.bak")
		paths = append(paths, more...)
	}
	return names(paths)
}

// PutAside moves the clients of the previous server to the list of each address.
func (d Dir) PutAside(ips []string) error {
	records, err := d.previous()
	if err != nil {
		return err
	}
	dirs := []string{d.Path("statd")}
	for _, ip := range ips {
		dirs = append(dirs, d.List(ip))
	}
	for _, dir := range dirs {
		if err := errors.Join(os.MkdirAll(dir+"/sm", 0o755), os.MkdirAll(dir+"/sm.bak", 0o755)); err != nil {
			return err
		}
	}
	for _, ip := range ips {
		if err := copyAll(records, d.List(ip)+"/sm"); err != nil {
			return err
		}
	}
	// Remove the originals only after all copies exist, so that an error loses no client.
	for _, record := range records {
		if err := os.Remove(record); err != nil {
			return err
		}
	}
	return nil
}

// KeepHolders copies the records of the clients that hold locks. When the server ends it makes
// rpc.statd forget them, and the next server could not tell them to claim their locks.
func (d Dir) KeepHolders() error {
	records, err := files(d.Path("statd/sm"))
	if err != nil {
		return err
	}
	return copyAll(records, d.Path("statd/sm.bak"))
}

func copyAll(paths []string, dir string) error {
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the client has released its last lock
		}
		if err == nil {
			err = os.WriteFile(dir+"/"+filepath.Base(path), content, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AdvanceCounters prepares one call of sm-notify for each of the addresses.
//
// Each notice has a number, and a client ignores a number that it has seen before. sm-notify sends the number
// in the file "state" of its list, plus 2. The first release has a single counter in moved/state instead. To
// repeat no number after a move between versions, all lists continue from the highest of these counters, and
// moved/state gets the number that is about to be sent.
func (d Dir) AdvanceCounters(ips []string) error {
	highest := uint32(1)
	for _, dir := range append(d.lists(), d.Path("moved")) {
		content, err := os.ReadFile(dir + "/state")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if len(content) == 4 {
			highest = max(highest, binary.NativeEndian.Uint32(content)|1) // in this protocol an odd number means that the server is up
		}
	}
	for _, ip := range ips {
		if err := replace(d.List(ip)+"/state", binary.NativeEndian.AppendUint32(nil, highest)); err != nil {
			return err
		}
	}
	return replace(d.Path("moved/state"), binary.NativeEndian.AppendUint32(nil, highest+2))
}
