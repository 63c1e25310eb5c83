// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// A program that links this package, and nothing of o2cb_ctl, can repeat a release.
func TestRetryOfReleaseIsLinked(t *testing.T) {
	// The arguments keep a program without that job from running these tests again.
	out, _ := reexec.Command("o2cb-kept", "-test.run", "^$").CombinedOutput()
	if !strings.Contains(string(out), "o2cb-kept needs") {
		t.Errorf("got %q, want the usage of the job", out)
	}
}

// A release takes seconds for each region, so a daemon can be killed during it.
func TestRecordDuringRelease(t *testing.T) {
	path := filepath.Join(t.TempDir(), "regions")
	use := loadRegionUse(path)
	if err := use.save([]string{"a", "b", "c"}, false); err != nil {
		t.Fatal(err)
	}
	var inherited []string
	err := use.releaseEach(func(name string) error {
		inherited = append(inherited, name+":"+strings.Join(loadRegionUse(path).Used, ""))
		return nil
	})
	if got, want := strings.Join(inherited, " "), "a:bc b:c c:"; got != want || err != nil {
		t.Errorf("during each release, the record has %q, want %q; %v", got, want, err)
	}
}

// recordingManager records the calls for its regions.
type recordingManager struct {
	running    []libo2cb.Heartbeat
	stopErrors map[string]error
	calls      []string
}

func (m *recordingManager) Heartbeats() ([]libo2cb.Heartbeat, error) { return m.running, nil }

func (m *recordingManager) StopHeartbeat(_ context.Context, region string) (string, bool, error) {
	m.calls = append(m.calls, "stop "+region)
	return region, false, m.stopErrors[region]
}

func (m *recordingManager) ReleaseHeartbeat(_ context.Context, region string) error {
	m.calls = append(m.calls, "release "+region)
	return nil
}

// Each region gets one call, because a second one could drop the reference of another user.
func TestReleaseAfterFailedJoin(t *testing.T) {
	path := filepath.Join(t.TempDir(), "regions")
	use := loadRegionUse(path)
	if err := use.save([]string{"kept", "refused", "gone", "last"}, false); err != nil {
		t.Fatal(err)
	}
	refusal := errors.New("a lock needs the region")
	m := &recordingManager{
		running: []libo2cb.Heartbeat{
			{Region: "kept", References: 2, Leftover: true}, {Region: "refused", References: 2},
			{Region: "gone", References: 2}, {Region: "last", References: 1},
		},
		stopErrors: map[string]error{"refused": refusal, "gone": heartbeat.ErrNotRunning},
	}
	attempt := func(wantCalls, wantRecord string, wantErr error) {
		t.Helper()
		m.calls = nil
		err := use.releaseAfterFailedJoin(t.Context(), m)
		calls, record := strings.Join(m.calls, ", "), strings.Join(loadRegionUse(path).Used, " ")
		if calls != wantCalls || record != wantRecord || !errors.Is(err, wantErr) {
			t.Errorf("got the calls %q, the record %q and %v; want %q, %q and %v", calls, record, err, wantCalls, wantRecord, wantErr)
		}
	}
	attempt("stop kept, stop refused, stop gone, release last", "refused", refusal)
	m.running = []libo2cb.Heartbeat{{Region: "refused", References: 1}}
	attempt("release refused", "", nil)
}

// A region has no user while a mount starts it or an unmount stops it.
func TestRegionInTransitionIsNotUsed(t *testing.T) {
	c := &cluster.Cluster{Regions: []cluster.Region{{Name: rand.Text(), Device: "sda"}, {Name: rand.Text(), Device: "sdb"}}}
	starting := c.Regions[0].Name // the other one was started by hand, and has no semaphores
	id, _, err := semaphore.Own(t.Context(), int32(crc32.ChecksumIEEE([]byte(starting))), 2)
	if err != nil {
		t.Fatal(err)
	}
	defer semaphore.Remove(id)
	if got := inTransition(c, nil); !slices.Equal(got, []string{starting}) {
		t.Errorf("without a user: %q", got)
	}
	if got := inTransition(c, []string{starting}); got != nil {
		t.Errorf("if the daemon uses it already: %q", got)
	}
	if got := inTransition(&cluster.Cluster{Regions: []cluster.Region{{Name: starting}}}, nil); got != nil {
		t.Errorf("without a device: %q", got)
	}
	if err := semaphore.Do(id, time.Second, semaphore.Change{Number: 1, By: 1}); err != nil {
		t.Fatal(err)
	}
	if got := inTransition(c, nil); got != nil {
		t.Errorf("with a user: %q", got)
	}
}

// No reference survives a reboot. A daemon that inherited one would later drop that of another user.
func TestRecordOfAnotherBoot(t *testing.T) {
	path := filepath.Join(t.TempDir(), "regions")
	earlier := &regionUse{path: path, Boot: "another boot"}
	if err := earlier.save([]string{"a"}, true); err != nil {
		t.Fatal(err)
	}
	if got := loadRegionUse(path); got.Lost || len(got.Used) > 0 {
		t.Errorf("got %+v", got)
	}
}

// The loss of the heartbeat is recorded even if no region was in use, and a release does not erase it.
func TestLossIsRecorded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "regions")
	m := New(Options{RegionsFile: path})
	m.recordRegionsLost()
	if !loadRegionUse(path).Lost {
		t.Fatal("the loss is not recorded")
	}
	err := errors.Join(m.regions.save([]string{"a"}, true), m.regions.releaseAfterFailedJoin(t.Context(), &recordingManager{}))
	if got := loadRegionUse(path); !got.Lost || err != nil {
		t.Errorf("after a release: %+v, %v", got, err)
	}
}

// No machine has the device of these regions, so an attempt to use one fails.
func TestWhichRegionsAreUsed(t *testing.T) {
	const missing = "no-such-disk"
	for _, test := range []struct {
		name, device string
		used, except []string
		want         []string
		attempt      bool
	}{
		{name: "a new region", device: missing, attempt: true},
		{name: "a used region", device: missing, used: []string{"a"}, want: []string{"a"}},
		{name: "a private region", device: missing, except: []string{"a"}},
		{name: "a region without a device"},
		{name: "another region has stopped", device: missing, used: []string{"b", "a"}, want: []string{"a"}},
	} {
		use := loadRegionUse(filepath.Join(t.TempDir(), "regions"))
		if err := use.save(test.used, false); err != nil {
			t.Fatal(err)
		}
		err := use.use(t.Context(), &realKernel{}, &cluster.Cluster{Regions: []cluster.Region{{Name: "a", Device: test.device}}}, test.except)
		if got := loadRegionUse(use.path).Used; !slices.Equal(got, test.want) || (err != nil) != test.attempt {
			t.Errorf("%s: the record has %q, want %q; %v", test.name, got, test.want, err)
		}
	}
}

// The only reference of a private region may be that of its mount.
func TestUnusedRegionIsNotReleased(t *testing.T) {
	use := &regionUse{Used: []string{"a"}}
	if err := use.releaseOne(t.Context(), &realKernel{}, rand.Text()); err != nil || len(use.Used) != 1 {
		t.Errorf("got %v, and the regions %q", err, use.Used)
	}
}

// The next daemon must learn that the heartbeat was lost, even if the record could not be written at that moment.
func TestFailedSaveIsRetried(t *testing.T) {
	path := filepath.Join(t.TempDir(), "regions")
	if err := os.MkdirAll(filepath.Join(path, "obstacle"), 0o755); err != nil {
		t.Fatal(err)
	}
	use := loadRegionUse(path)
	if use.save(nil, true) == nil {
		t.Fatal("the record was written over a folder")
	}
	if err := use.use(t.Context(), &realKernel{}, &cluster.Cluster{}, nil); err != nil {
		t.Errorf("the failure was returned again: %v", err)
	}
	if err := errors.Join(os.RemoveAll(path), use.use(t.Context(), &realKernel{}, &cluster.Cluster{}, nil)); err != nil {
		t.Fatal(err)
	}
	if !loadRegionUse(path).Lost {
		t.Error("the next poll has not written the record")
	}
}

// A record that cannot be updated is removed, unless the next daemon needs it to learn of a lost heartbeat.
func TestUnwritableRecordDuringRelease(t *testing.T) {
	for _, lost := range []bool{false, true} {
		path := t.TempDir() // no file can be written over a folder
		use := &regionUse{path: path, Used: []string{"a"}, Lost: lost}
		_ = use.releaseEach(func(string) error { return nil })
		if _, err := os.Stat(path); (err == nil) != lost {
			t.Errorf("lost: %t; the record: %v", lost, err)
		}
	}
}
