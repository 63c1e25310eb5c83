// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// disk is a disk with reservations, whose only user is this node.
type disk struct {
	host.Reservations

	mu    sync.Mutex
	state reservation.State
}

func (*disk) TellMultipathd(uint64) error { return nil }

func (*disk) Paths() []string    { return nil }
func (*disk) Contents() []string { return nil }
func (*disk) Check() error       { return nil }
func (*disk) Holds(uint64) bool  { return false }

func (d *disk) Read() (reservation.State, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return reservation.State{Keys: slices.Clone(d.state.Keys), Reserved: d.state.Reserved}, nil
}

func (d *disk) Register(key uint64) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state = reservation.State{Keys: []uint64{key}, Reserved: true}
	return nil, nil
}

// fence replaces this node's key by one of the other node.
func (d *disk) fence() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state.Keys[0] ^= (me ^ other) << 32
}

// nodeWithDisk has mounted sda, which is protected. Its other mounts have no reservations.
type nodeWithDisk struct {
	*node
	disk   disk
	mounts []host.Mount
}

func (n *nodeWithDisk) Wall() time.Time                    { return time.Now() }
func (n *nodeWithDisk) Mounts() []host.Mount               { return n.mounts }
func (n *nodeWithDisk) Cluster() (*cluster.Cluster, error) { return n.service.Online(), nil }

func (n *nodeWithDisk) Below(device string) ([]host.Disk, error) {
	if device != "sda" {
		return nil, reservation.ErrUnsupported
	}
	return []host.Disk{{ID: "sda", Name: "sda", Reservations: &n.disk}}, nil
}

// Volume returns a volume whose UUID is the name of its device.
func (n *nodeWithDisk) Volume(device string) (host.Volume, error) {
	return superblock{super: &volume.Volume{UUID: device, Stack: stack.Label}}, nil
}

func newNodeWithDisk(t *testing.T, mounts ...host.Mount) *nodeWithDisk {
	n := &nodeWithDisk{node: newNode(t), mounts: append(mounts, host.Mount{Device: "sda"})}
	old := n.service
	old.Watcher.System = n
	fixture.Must(t, os.MkdirAll(old.Path(host.RunDir), 0o755))
	n.service = New(t.Context(), old.Watcher, old.log, old.keys)
	n.service.keys.Follow(t.Context(), &settings.Settings{StorageFencing: true})
	time.Sleep(time.Second)
	synctest.Wait()
	return n
}

// "o2cb_ctl why" advises no repair after the evidence KeyRemoved. So that needs protection on all disks.
func TestEvidenceOnProtectedDisks(t *testing.T) {
	notice := func(t *testing.T, n *nodeWithDisk) {
		sendNotices(n.service.Machine, n.service.Online(), cluster.Node{}, []uint64{7})
		n.service.receiveNotices(t.Context())
	}
	fencedNotice := func(t *testing.T, n *nodeWithDisk) {
		n.disk.fence()
		notice(t, n)
	}
	revoked := func(t *testing.T, n *nodeWithDisk) {
		removed := keys.RegisteredBelow(n.service.Machine, "sda")
		n.disk.fence()
		NotifyRevoked(t.Context(), n.service.Machine, n.service.Online(), heartbeat(me, 7, 100), removed)
		n.service.receiveNotices(t.Context())
	}
	lostKey := func(_ *testing.T, n *nodeWithDisk) {
		n.disk.fence()
		time.Sleep(2 * time.Second)
	}
	unprotected := []host.Mount{{Device: "loop0"}}
	for name, tt := range map[string]struct {
		event  func(*testing.T, *nodeWithDisk)
		mounts []host.Mount
		want   logtext.Sentence
		marks  string // of the volumes that need a check
	}{
		"a notice":                        {fencedNotice, nil, logtext.KeyRemoved, ""},
		"a notice, and it has its key":    {notice, nil, logtext.FenceNotice, "sda.0"},
		"a notice, an unprotected disk":   {notice, unprotected, logtext.FenceNotice, "loop0.0 sda.0"},
		"a notice of a removed key":       {revoked, nil, logtext.KeyRemoved, ""},
		"a lost key":                      {lostKey, nil, logtext.KeyRemoved, ""},
		"a lost key, an unprotected disk": {lostKey, unprotected, logtext.PartlyFenced, "loop0.0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNodeWithDisk(t, tt.mounts...)
			tt.event(t, n)
			synctest.Wait()
			if got := n.service.Evidence(); !tt.want.Matches(got) {
				t.Errorf("%s: the evidence is %q", name, got)
			}
			if got := strings.Join(readMarks(n.service), " "); got != tt.marks {
				t.Errorf("%s: the marks are %q, want %q", name, got, tt.marks)
			}
		})
	}
}
