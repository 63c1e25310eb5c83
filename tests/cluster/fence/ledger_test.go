// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"crypto/sha256"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// ledgerWriter appends records to a file, and prints each one that has reached the disk. It ends at the
// first error. Only one may use a file at a time: O_APPEND is not atomic between the nodes.
type ledgerWriter struct {
	*lab.Process
	site       *site
	node       *lab.Node
	name, file string
}

func (s *site) startWriter(n *lab.Node, file, name string) *ledgerWriter {
	s.Helper()
	w := &ledgerWriter{site: s, node: n, name: name, file: file}
	w.Process = n.Start(lab.Command{Args: []string{"sh", "-ec", `i=0; until [ -e /tmp/stop-$1 ]; do
		i=$((i + 1)); echo $1-$i | dd of=$2 oflag=append conv=notrunc,fsync status=none; echo $1-$i; sleep 0.2; done`, "sh", name, w.file}})
	w.progress()
	return w
}

// progress waits for some more records.
func (w *ledgerWriter) progress() {
	w.site.Helper()
	want := strings.Count(w.Stdout(), "\n") + 4
	w.site.await(w.node, "done", func() string {
		select {
		case <-w.Done():
			w.site.Fatalf("the writer %s has ended: %s\n%s", w.name, w.Stderr(), w.node.Shell(explain).Stdout)
		default:
		}
		if strings.Count(w.Stdout(), "\n") < want {
			return "the writer " + w.name + " hangs"
		}
		return "done"
	})
}

// stop fails the test if a write has failed.
func (w *ledgerWriter) stop() {
	w.site.Helper()
	w.progress()
	w.node.WriteFile("/tmp/stop-"+w.name, nil, 0o644)
	if r := w.Wait(); r.Status != 0 {
		w.site.Fatalf("the writer %s: status %d: %s", w.name, r.Status, r.Stderr)
	}
}

// expectRecords fails unless a node reads every record that the writers have acknowledged.
func (s *site) expectRecords(n *lab.Node, writers ...*ledgerWriter) {
	s.Helper()
	for _, w := range writers {
		stored := strings.Fields(string(n.Pull(w.file)))
		if lost := slices.DeleteFunc(strings.Fields(w.Stdout()), func(r string) bool { return slices.Contains(stored, r) }); len(lost) > 0 {
			s.Errorf("%s has lost acknowledged records: %v", w.file, lost)
		}
	}
}

// checksum reads one of the lab's disks on the host.
func (s *site) checksum(disk int) [sha256.Size]byte {
	s.Helper()
	content, err := os.ReadFile(s.lab.DiskFile(disk))
	if err != nil {
		s.Fatal(err)
	}
	return sha256.Sum256(content)
}

// expectClean runs fsck.ocfs2 on node a. No node may have the volume mounted.
func (s *site) expectClean(device string) {
	s.Helper()
	rig.Undamaged(s, s.a, device)
}

// pauseAndFence freezes node b under a writer until node a has taken over, and thaws it. Both have a volume
// on /srv. Afterwards the device must have the keys in want. It returns the writers.
func (s *site) pauseAndFence(device, want string, whenFrozen ...func()) []*ledgerWriter {
	s.Helper()
	victim := s.startWriter(s.b, "/srv/ledger", "victim")
	s.b.ExpectOff()
	thaw := s.b.Freeze()
	for _, do := range whenFrozen {
		do()
	}
	s.awaitFenceBeforeReplay(device, want)
	s.step("its key is gone")
	survivor := s.startWriter(s.a, "/srv/ledger", "survivor")
	s.run(s.a, replayed)
	s.step("the survivor writes")
	if s.beforeThaw != nil {
		s.beforeThaw()
		survivor.progress()
	}
	thaw()
	s.awaitReset(s.b)
	survivor.stop()
	s.expectKeys(s.a, device, want)
	return []*ledgerWriter{victim, survivor}
}

// replayed succeeds if the kernel has begun a recovery.
const replayed = "dmesg | grep -q 'Begin replay journal'"

// awaitFenceBeforeReplay waits until the device has the keys in want. Node a must not replay a journal before that.
func (s *site) awaitFenceBeforeReplay(device, want string) {
	s.Helper()
	s.await(s.a, want, func() string {
		// In this order, a slow poll cannot make a later replay look early.
		early := s.a.Shell(replayed).Status == 0
		keys := s.owners(s.a, device)
		if early && !strings.HasPrefix(keys, want) {
			s.Fatalf("the journal was replayed before the fence\n%s", s.a.Shell(explain).Stdout)
		}
		return keys
	})
}
