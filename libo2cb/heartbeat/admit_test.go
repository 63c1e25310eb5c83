// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// justBooted is a machine on the clock of package synctest, without a connection to another node.
type justBooted struct {
	host.System
	boot time.Time
}

func (s justBooted) Now() time.Time { return time.Unix(0, 0).Add(time.Since(s.boot)) }

func (justBooted) Links(*cluster.Cluster) (map[int]time.Duration, error) { return nil, nil }

func (justBooted) Send(netip.Addr, []byte) error { return nil }

// bootKeeper returns a Keeper on such a machine.
func bootKeeper(t *testing.T, kernel *fakeKernel) *Keeper {
	k := New(kernel, nil)
	k.root = t.TempDir()
	k.system = justBooted{host.Linux(k.root).System, time.Now()}
	fixture.Write(t, k.root, map[string]string{"run/o2cb/lock": "", "sys/class/block/sda/size": "0"})
	return k
}

// runPeer writes the heartbeats of node 0 until the test ends, except during a pause. The times count from now.
func runPeer(t *testing.T, device string, pause, resume time.Duration) {
	block, began := volume.Slot{Generation: 7, Sequence: 100}, time.Now()
	imagetest.Beat(t, device, block)
	go func() {
		for patience.Sleep(t.Context(), liveness.Interval+time.Millisecond) == nil {
			if now := time.Since(began); now < pause || now >= resume {
				block.Sequence++
				imagetest.Beat(t, device, block)
			}
		}
	}()
}

// firstHeartbeat starts the regions on some devices, and returns when the kernel got the first one.
func firstHeartbeat(t *testing.T, k *Keeper, kernel *fakeKernel, trust bool, devices ...string) time.Duration {
	t.Helper()
	began, starts := time.Now(), make(chan time.Duration, len(devices))
	kernel.onStart = func() { starts <- time.Since(began) }
	var requests []Request
	for _, device := range devices {
		requests = append(requests, Request{Cluster: "web", Device: device, Trust: trust})
	}
	var err error
	if kernel.cluster.Mode() == cluster.GlobalHeartbeat {
		_, err = k.StartAll(t.Context(), "web", requests, nil)
	} else {
		_, err = k.Start(t.Context(), requests[0])
	}
	if err != nil {
		t.Fatal(err)
	}
	return (<-starts).Truncate(time.Second)
}

func TestStartAwaitsSilentNode(t *testing.T) {
	const never = time.Hour
	for name, tt := range map[string]struct {
		resumes       []time.Duration // when the other node writes again, in each region
		global, trust bool
		want          time.Duration
	}{
		"alive":                    {resumes: []time.Duration{0}, want: 2 * time.Second},
		"paused":                   {resumes: []time.Duration{20 * time.Second}, want: 20 * time.Second},
		"dead":                     {resumes: []time.Duration{never}, want: 63 * time.Second},
		"trusted":                  {resumes: []time.Duration{never}, trust: true},
		"dead in two regions":      {resumes: []time.Duration{never, never}, global: true, want: 63 * time.Second},
		"alive in only one region": {resumes: []time.Duration{never, 0}, global: true, want: 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			var devices []string
			for _, resume := range tt.resumes {
				device, _ := newVolume(t, func(image []byte) {
					if tt.global {
						image[stackFlags], kernel.cluster.HeartbeatMode = 1, cluster.GlobalHeartbeat
					}
				})
				runPeer(t, device, 0, resume)
				devices = append(devices, device)
			}
			k, messages := bootKeeper(t, kernel), make(chan string, 10)
			k.Notify = func(message string) { messages <- message }
			if got := firstHeartbeat(t, k, kernel, tt.trust, devices...); got != tt.want {
				t.Errorf("%s: the first heartbeat comes after %v, want %v", name, got, tt.want)
			}
			close(messages)
			if said := <-messages; strings.Contains(said, "57 s for other") != (tt.want > 5*time.Second) {
				t.Errorf("%s: the start says %q", name, said)
			}
		})
	}
}

// The other node falls silent before or after the first heartbeat. No program may join a lock domain until the kernel
// knows that node, although the heartbeat of a second volume runs.
func TestDomainsAwaitTheStart(t *testing.T) {
	for _, pause := range []time.Duration{0, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			shared, _ := newVolume(t)
			unshared, _ := newVolume(t)
			runPeer(t, shared, pause, 30*time.Second)
			k, began := bootKeeper(t, kernel), time.Now()
			for _, device := range []string{shared, unshared} {
				go func() {
					if _, err := k.Start(t.Context(), Request{Cluster: "web", Device: device}); err != nil {
						t.Error(err)
					}
				}()
				time.Sleep(2 * time.Second)
			}
			err := dlmfs.AwaitStarted(t.Context(), k.root)
			if after := time.Since(began); err != nil || after < 34*time.Second || after > 40*time.Second {
				t.Errorf("a domain is joined after %v: %v", after, err)
			}
			synctest.Wait()
		})
	}
}

func TestCancelledWaitLeavesNothing(t *testing.T) {
	for _, pause := range []time.Duration{0, 3 * time.Second} { // before and after the first heartbeat
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			device, region := newVolume(t)
			runPeer(t, device, pause, time.Hour)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			_, err := bootKeeper(t, kernel).Start(ctx, Request{Cluster: "web", Device: device})
			if !errors.Is(err, context.DeadlineExceeded) || kernel.regions() != 0 {
				t.Errorf("error %v, and %d regions run", err, kernel.regions())
			}
			wantReferences(t, region, -1)
		})
	}
}

// This node has crashed with two volumes. A survivor that is paused at first must see that death too.
func TestQuickRebootAwaitsTheVerdict(t *testing.T) {
	for _, resume := range []time.Duration{0, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			k := bootKeeper(t, kernel)
			var device, lines string
			for _, folder := range []string{"/a", "/b"} {
				device, _ = newVolume(t)
				lines += device + " " + folder + " ocfs2 _netdev 0 0\n"
				imagetest.Beat(t, device, volume.Slot{Number: 1, Node: 1, Generation: 8, Sequence: 90})
				runPeer(t, device, 0, resume)
			}
			fixture.Write(t, k.root, map[string]string{"etc/fstab": lines})
			if got := firstHeartbeat(t, k, kernel, false, device); got < 66*time.Second || got > 72*time.Second {
				t.Errorf("after a pause of %v, the first heartbeat comes after %v", resume, got)
			}
		})
	}
}
