// SPDX-License-Identifier: Apache-2.0

// Package rootport keeps the ordinary users of an allowed machine away from a disk without TLS. Once an address has
// connected from a root port, the server refuses its other ports, unless the administrator has admitted that address.
//
// A "root port" is one below 1024, which only root can bind. clnbd's client uses one. Other NBD clients do not, so
// a server cannot require it of every address.
//
// Both facts are stored as empty files in one folder, so that the server and the command need no lock:
//
//	ADDRESS.root  the address has used a root port
//	ADDRESS.any   the address is admitted from any port
package rootport

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

const (
	firstUserPort = 1024

	rootSuffix = ".root"
	anySuffix  = ".any"

	// readTimeout limits the wait for a folder whose disk hangs. No other client is accepted during that wait.
	readTimeout = time.Second
	// refusalAge is how long Refusals reports an address after its last attempt.
	refusalAge = time.Hour
)

// Rule decides from which ports the clients of one server may connect.
type Rule struct {
	id      string // of the server's line
	dir     string
	log     logrus.FieldLogger
	reading patience.Guard
	saving  sync.WaitGroup

	// mu guards the maps. It is never held while waiting for the disk.
	mu       sync.Mutex
	rootOnly map[netip.Addr]bool      // only grows
	admitted map[netip.Addr]bool      // as last read from dir
	refused  map[netip.Addr]time.Time // the last refusal; has only addresses of rootOnly
}

// Open returns the rule of the server id, whose files are in dir. A folder that cannot be read is only logged,
// because the clients still need the disk, and their next connections restore the rule.
func Open(id, dir string, log logrus.FieldLogger) *Rule {
	r := &Rule{id: id, dir: dir, log: log, refused: map[netip.Addr]time.Time{}}
	var err error
	r.rootOnly, err = list(dir, rootSuffix)
	if err != nil {
		log.Warnf("cannot read which clients use a port below 1024: %v", err)
	}
	r.admitted, _ = list(dir, anySuffix) // it fails for the same reason
	return r
}

// Close waits until all addresses are stored. Check must not be called after it.
func (r *Rule) Close() { r.saving.Wait() }

// Check returns an error if a client must not connect from its port.
func (r *Rule) Check(client netip.AddrPort) error {
	address := client.Addr()
	if client.Port() < firstUserPort {
		r.learn(address)
		return nil
	}
	r.mu.Lock()
	rootOnly := r.rootOnly[address]
	r.mu.Unlock()
	if !rootOnly {
		return nil
	}
	r.readAdmitted()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.admitted[address] {
		return nil
	}
	r.refused[address] = time.Now()
	return errors.New(r.reason(address))
}

// learn records that an address uses root ports.
func (r *Rule) learn(address netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rootOnly[address] {
		return
	}
	r.rootOnly[address] = true
	// Without the file, a user who connects before root does would get the disk after each restart of the server.
	// It is written in the background, so that a slow disk delays no client.
	r.saving.Go(func() {
		if err := createFile(r.dir, address, rootSuffix); err != nil {
			r.log.Warnf("cannot record that %s uses a port below 1024: %v", address, err)
		}
	})
}

// readAdmitted updates r.admitted. After an error it keeps the old addresses, because their nodes need the disk.
func (r *Rule) readAdmitted() {
	admitted, err := r.reading.Try(readTimeout, func() (map[netip.Addr]bool, error) { return list(r.dir, anySuffix) })
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.admitted = admitted
}

func (r *Rule) reason(address netip.Addr) string {
	return fmt.Sprintf("it used a port above 1023, which is open to all its users; only if that machine has lost its disk, admit them all: type clnbd admit %s %s", r.id, address)
}

// Refusals has a line for each address that was refused lately, and has not been admitted since.
func (r *Rule) Refusals() string {
	r.mu.Lock()
	maps.DeleteFunc(r.refused, func(_ netip.Addr, at time.Time) bool { return time.Since(at) > refusalAge })
	refused := maps.Clone(r.refused)
	r.mu.Unlock()
	if len(refused) == 0 {
		return ""
	}
	r.readAdmitted()
	r.mu.Lock()
	defer r.mu.Unlock()
	var lines []string
	for _, address := range slices.SortedFunc(maps.Keys(refused), netip.Addr.Compare) {
		if !r.admitted[address] {
			lines = append(lines, fmt.Sprintf("refused %s at %s: %s", address, refused[address].Format(time.TimeOnly), r.reason(address)))
		}
	}
	return strings.Join(lines, "\n")
}

// Admit lets an address connect from any port, also to a server that is running. It returns the file that says so.
func Admit(dir string, address netip.Addr) (file string, err error) {
	return path(dir, address, anySuffix), createFile(dir, address, anySuffix)
}

func path(dir string, address netip.Addr, suffix string) string {
	return filepath.Join(dir, address.String()+suffix)
}

// createFile creates the file of an address. The file survives a power cut.
func createFile(dir string, address netip.Addr, suffix string) error {
	if err := smallfile.MakeDirectories(dir); err != nil {
		return err
	}
	if err := smallfile.Commit(path(dir, address, suffix), dir, nil, 0o600); err != nil {
		return err
	}
	return smallfile.SyncDirectory(filepath.Dir(dir))
}

// list returns the addresses that have a file with a suffix. The map is never nil.
func list(dir, suffix string) (map[netip.Addr]bool, error) {
	found := map[netip.Addr]bool{}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	for _, e := range entries {
		name, hasSuffix := strings.CutSuffix(e.Name(), suffix)
		if address, err := netip.ParseAddr(name); hasSuffix && err == nil {
			found[address] = true
		}
	}
	return found, err
}
