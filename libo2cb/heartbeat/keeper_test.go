// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
)

// fakeKernel is a kernel with one cluster, called web.
type fakeKernel struct {
	mu        sync.Mutex
	cluster   cluster.Cluster
	busy      bool     // regions are in use
	startErr  error    // what StartRegion answers
	failing   string   // for that region only, if not empty
	held      int      // so many more stops are refused
	hidden    bool     // it does not tell the threads of regions
	forgiving bool     // it lets a region go whose start was cut short
	stops     []string // the regions that were asked to stop
	onStart   func()   // called while a region starts
	onRead    func()   // called before the cluster is read
	starting  map[string]bool
	starts    int
	atOnce    int  // the most regions that were starting at the same time
	overlap   bool // two calls worked on one region at the same time
}

func newFakeKernel() *fakeKernel {
	return &fakeKernel{starting: map[string]bool{}, cluster: cluster.Cluster{
		Name:  "web",
		Nodes: []cluster.Node{{Name: "other", Number: 0}, {Name: "this", Number: 1, Local: true}},
	}}
}

func (f *fakeKernel) Cluster(name string) (*cluster.Cluster, error) {
	if f.onRead != nil {
		f.onRead()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if name != f.cluster.Name {
		return nil, unix.ENOENT
	}
	c := f.cluster
	c.Regions = slices.Clone(c.Regions)
	return &c, nil
}

func (f *fakeKernel) StartRegion(_, name string, a cluster.Area, dev *os.File) error {
	f.mu.Lock()
	f.overlap = f.overlap || f.starting[name]
	f.starting[name] = true
	f.starts++
	f.atOnce = max(f.atOnce, len(f.starting))
	exists := f.cluster.Region(name) != nil
	f.mu.Unlock()
	if f.onStart != nil {
		f.onStart()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.starting, name)
	switch {
	case exists:
		return unix.EEXIST
	case f.startErr != nil && (f.failing == "" || f.failing == name):
		return f.startErr
	case a.Blocks != cluster.MaxNodes || a.StartBlock == 0:
		return unix.EINVAL
	}
	f.cluster.Regions = append(f.cluster.Regions, cluster.Region{Name: name, Device: filepath.Base(dev.Name())})
	return nil
}

func (f *fakeKernel) RemoveRegion(_, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.overlap = f.overlap || f.starting[name]
	if r := f.cluster.Region(name); r != nil && r.Device == "" && !f.forgiving {
		return errors.New("it would crash")
	}
	f.stops = append(f.stops, name)
	if f.held > 0 {
		f.held--
		return unix.EBUSY
	}
	if f.busy {
		return unix.EBUSY
	}
	at := slices.IndexFunc(f.cluster.Regions, func(r cluster.Region) bool { return r.Name == name })
	if at < 0 {
		return unix.ENOENT
	}
	f.cluster.Regions = slices.Delete(f.cluster.Regions, at, at+1)
	return nil
}

// RegionPID finds the thread of a region that starts, and of one that runs.
func (f *fakeKernel) RegionPID(_, name string) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.hidden {
		return 0, nil
	}
	if f.starting[name] || isRunning(&f.cluster, name) {
		return 471, nil
	}
	return 0, unix.ENOENT
}

func (f *fakeKernel) regions() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.cluster.Regions)
}

// Offsets in the superblock of newVolume.
const (
	superblock = imagetest.Superblock
	incompat   = imagetest.Incompat
	stackLabel = imagetest.StackLabel
	stackFlags = imagetest.StackFlags
	inCluster  = imagetest.ClusterName
)

// newVolume writes the image of a volume of cluster web in local mode, changed
// by the caller, and returns its path and its region.
func newVolume(tb testing.TB, change ...func(image []byte)) (device, region string) {
	tb.Helper()
	region = regiontest.New(tb)
	return imagetest.Write(tb, region, change...), region
}

// wantReferences checks the count of a region; -1 is no semaphore set.
func wantReferences(tb testing.TB, region string, want int) {
	tb.Helper()
	n, ok, err := New(nil, nil).References(region)
	if err != nil {
		tb.Fatal(err)
	}
	if !ok {
		n = -1
	}
	if n != want {
		tb.Errorf("region %s has %d references, want %d", region, n, want)
	}
}

// wantUnlocked fails when a process holds the mutex of a region.
func wantUnlocked(tb testing.TB, region string) {
	tb.Helper()
	id, err := semaphore.Find(setKey(region))
	if errors.Is(err, unix.ENOENT) {
		return
	}
	if err != nil {
		tb.Fatal(err)
	}
	if v, err := semaphore.Value(id, semMutex); err != nil || v != 0 {
		tb.Errorf("the mutex of region %s is %d (%v)", region, v, err)
	}
}

// semaphoreKeys returns the keys of all sets of this machine.
func semaphoreKeys(tb testing.TB) []string {
	tb.Helper()
	data, err := os.ReadFile("/proc/sysvipc/sem")
	if err != nil {
		tb.Fatal(err)
	}
	var keys []string
	for line := range strings.Lines(string(data)) {
		keys = append(keys, strings.Fields(line)[0])
	}
	return keys
}

// Who may not count the users still sees the regions.
func TestRegionsWithoutRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give up root's rights")
	}
	region := regiontest.New(t)
	if _, _, err := semaphore.Own(t.Context(), setKey(region), semTotal); err != nil {
		t.Fatal(err)
	}
	kernel := newFakeKernel()
	kernel.cluster.Regions = []cluster.Region{{Name: region, Device: "sdb"}}
	var states []RegionState
	var err error
	asNobody(t, func() { states, err = New(kernel, nil).Regions("web") })
	if !errors.Is(err, unix.EACCES) || len(states) != 1 || states[0].Device != "sdb" {
		t.Errorf("Regions() = %v, %v", states, err)
	}
}

// asNobody calls f on a thread of its own, which has given up root's rights.
func asNobody(tb testing.TB, f func()) {
	tb.Helper()
	done := make(chan unix.Errno)
	go func() {
		runtime.LockOSThread() // and never unlock: the thread ends with the goroutine
		const nobody = 65534
		_, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, nobody, nobody, nobody)
		if errno == 0 {
			f()
		}
		done <- errno
	}()
	if errno := <-done; errno != 0 {
		tb.Fatal(errno)
	}
}

func TestReferencesLeaveNothing(t *testing.T) {
	region := regiontest.New(t)
	wantReferences(t, region, -1)
	if key := fmt.Sprint(setKey(region)); slices.Contains(semaphoreKeys(t), key) {
		t.Errorf("the question left the semaphore set %s behind", key)
	}
}

func TestRegions(t *testing.T) {
	kernel := newFakeKernel()
	device, region := newVolume(t)
	if _, err := New(kernel, nil).Start(t.Context(), Request{Cluster: "web", Device: device}); err != nil {
		t.Fatal(err)
	}
	byHand := cluster.Region{Name: regiontest.New(t), Device: "sdz"}
	kernel.cluster.Regions = append(kernel.cluster.Regions, byHand)
	got, err := New(kernel, nil).Regions("web")
	want := []RegionState{
		{Region: cluster.Region{Name: region, Device: "disk"}, References: 1, Counted: true},
		{Region: byHand},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("regions %+v, %v\nwant %+v", got, err, want)
	}
	if _, err := New(kernel, nil).Regions("elsewhere"); !errors.Is(err, unix.ENOENT) || !strings.Contains(err.Error(), "elsewhere") {
		t.Errorf("unknown cluster: error %v", err)
	}
}
