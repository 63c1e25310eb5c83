// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"errors"
	"net/netip"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

func TestClusterReadsWhatTheKernelHolds(t *testing.T) {
	fs, _ := fixture(t, web)
	names, err := fs.Clusters()
	if err != nil || !reflect.DeepEqual(names, []string{"web"}) {
		t.Fatalf("Clusters() = %v, %v", names, err)
	}
	got, err := fs.Cluster("web")
	if err != nil {
		t.Fatal(err)
	}
	want := &cluster.Cluster{
		Name:          "web",
		HeartbeatMode: cluster.GlobalHeartbeat,
		Nodes: []cluster.Node{
			{Name: "b", Number: 0, Address: netip.MustParseAddr("10.0.0.2"), Port: 7777},
			{Name: "a", Number: 7, Address: netip.MustParseAddr("10.0.0.1"), Port: 7778, Local: true},
		},
		Regions: []cluster.Region{
			{Name: "1F548B5454764008ABB6D1F903252F86", Device: "sda1"},
			{Name: "52AA69F32F394C6EB28419F786C5BF0C"},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("Cluster() =\n%+v, want\n%+v", got, want)
	}
}

func TestClusterStepwise(t *testing.T) {
	confined, root := fixture(t, web)
	stepwise := &FS{mountPoint: root, openat: openStepwise}
	want, err := confined.Cluster("web")
	if err != nil {
		t.Fatal(err)
	}
	got, err := stepwise.Cluster("web")
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("without openat2: %+v, %v, want %+v", got, err, want)
	}
}

func TestReadFailures(t *testing.T) {
	tests := []struct {
		name   string
		damage func(t *testing.T, root string)
		errno  unix.Errno
		path   string // end of Error.Path
		says   string
	}{
		{"not mounted", func(t *testing.T, root string) { remove(t, filepath.Join(root, "cluster")) },
			unix.ENOENT, "/cluster", "o2cb_ctl load"},
		{"no mount point", func(t *testing.T, root string) { remove(t, root) },
			unix.ENOENT, "", "o2cb_ctl load"},
		{"no such cluster", func(t *testing.T, root string) { remove(t, filepath.Join(root, "cluster/web")) },
			unix.ENOENT, "/cluster/web", "no cluster of this name"},
		{"node goes away", func(t *testing.T, root string) { remove(t, filepath.Join(root, "cluster/web/node/a/num")) },
			unix.ENOENT, "/node/a/num", "removed while the cluster was being read"},
		{"number is no number", func(t *testing.T, root string) { put(t, filepath.Join(root, "cluster/web/node/a/num"), "x\n") },
			unix.EBADMSG, "/node/a/num", `"x" is not a number`},
		{"address is no address", func(t *testing.T, root string) {
			put(t, filepath.Join(root, "cluster/web/node/a/ipv4_address"), "10.0.0\n")
		}, unix.EBADMSG, "/node/a/ipv4_address", `"10.0.0" is not an IPv4 address`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			fs, root := fixture(t, web)
			tt.damage(t, root)
			_, err := fs.Cluster("web")
			var e *Error
			if !errors.As(err, &e) || !errors.Is(err, tt.errno) {
				t.Fatalf("Cluster() = %v, want *Error with %v", err, tt.errno)
			}
			if !strings.HasPrefix(e.Path, root) || !strings.HasSuffix(e.Path, tt.path) || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("%v: want the path …%s and the words %q", err, tt.path, tt.says)
			}
		})
	}
}

// A directory that is removed while it is open lists as empty without any
// error, and a new one of the same name is another cluster.
func TestRemovedWhileReadingIsNoticed(t *testing.T) {
	fs, root := fixture(t, web)
	d, err := fs.cluster("web")
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	if linked, err := d.stillLinked(); !linked || err != nil {
		t.Fatalf("stillLinked() = %v, %v before the removal", linked, err)
	}
	remove(t, filepath.Join(root, "cluster/web"))
	if linked, err := d.stillLinked(); linked || err != nil {
		t.Errorf("stillLinked() = %v, %v after the removal", linked, err)
	}
	if _, err := d.read("heartbeat/mode"); !errors.Is(err, unix.ENOENT) {
		t.Errorf("a missing attribute of a removed cluster: %v, want ENOENT", err)
	}
	put(t, filepath.Join(root, "cluster/web/idle_timeout_ms"), "1\n")
	if linked, err := d.stillLinked(); linked || err != nil {
		t.Errorf("stillLinked() = %v, %v with another cluster in its place", linked, err)
	}
}

// Another volume is unmounted after the regions were listed, and before its device is read.
func TestRegionRemovedWhileReading(t *testing.T) {
	fs, root := fixture(t, web)
	want, err := fs.Cluster("web")
	if err != nil {
		t.Fatal(err)
	}
	leaving := filepath.Join(root, "cluster/web/heartbeat/LEAVING")
	put(t, filepath.Join(leaving, "pid"), "0\n")
	readings := 0
	got, err := fs.read("web", func(d *dir) ([]cluster.Node, error) {
		if readings++; readings == 2 {
			remove(t, leaving)
		}
		return readNodes(d)
	})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read() = %+v, %v; want %+v", got, err, want)
	}
}

func TestTiming(t *testing.T) {
	fs, root := fixture(t, web)
	want := cluster.Timing{IdleTimeout: 30 * time.Second, KeepaliveDelay: 2 * time.Second, ReconnectDelay: 2 * time.Second,
		DeadThreshold: 31, FenceMethod: "reset"}
	if got, err := fs.Timing("web"); err != nil || got != want {
		t.Errorf("Timing() = %+v, %v, want %+v", got, err, want)
	}
	if got := want.DeadTime(); got != 60*time.Second {
		t.Errorf("DeadTime() = %v, want 1m0s", got)
	}

	heartbeat := filepath.Join(root, "cluster/web/heartbeat")
	remove(t, filepath.Join(heartbeat, "dead_threshold"))
	put(t, filepath.Join(heartbeat, "threshold"), "7\n")
	want.DeadThreshold = 7
	if got, err := fs.Timing("web"); err != nil || got != want {
		t.Errorf("Timing() of an older kernel = %+v, %v, want %+v", got, err, want)
	}

	// The kernel's largest, which an int of a 32-bit machine cannot hold.
	put(t, filepath.Join(heartbeat, "threshold"), "4294967294\n")
	if got, err := fs.Timing("web"); err != nil || uint64(got.DeadThreshold) != cluster.TimingLimit() {
		t.Errorf("Timing() = %+v, %v, want %d", got, err, cluster.TimingLimit())
	}
}

func TestTimingChangesKeepDelayBelowTimeout(t *testing.T) {
	was := cluster.Timing{IdleTimeout: 30 * time.Second, KeepaliveDelay: 2 * time.Second, ReconnectDelay: 2 * time.Second,
		DeadThreshold: 31, FenceMethod: "reset"}
	tests := []struct {
		name string
		to   cluster.Timing
		want []timingChange
	}{
		{"nothing", cluster.Timing{}, nil},
		{"the same", was, nil},
		{"idle below the old delay", cluster.Timing{IdleTimeout: 1500 * time.Millisecond, KeepaliveDelay: time.Second},
			[]timingChange{{"keepalive_delay_ms", "2000", "1000"}, {"idle_timeout_ms", "30000", "1500"}}},
		{"delay above the old idle", cluster.Timing{IdleTimeout: time.Minute, KeepaliveDelay: 40 * time.Second},
			[]timingChange{{"idle_timeout_ms", "30000", "60000"}, {"keepalive_delay_ms", "2000", "40000"}}},
		{"delay alone", cluster.Timing{KeepaliveDelay: time.Second}, []timingChange{{"keepalive_delay_ms", "2000", "1000"}}},
		{"the rest", cluster.Timing{ReconnectDelay: time.Second, DeadThreshold: 5, FenceMethod: "panic"},
			[]timingChange{{"reconnect_delay_ms", "2000", "1000"}, {"heartbeat/dead_threshold", "31", "5"}, {"fence_method", "reset", "panic"}}},
	}
	fs, _ := fixture(t, web)
	d, err := fs.cluster("web")
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := timingChanges(d, was, tt.to)
			if err != nil || !reflect.DeepEqual(got, tt.want) {
				t.Errorf("timingChanges() = %v, %v, want %v", got, err, tt.want)
			}
		})
	}
	for _, bad := range []cluster.Timing{{IdleTimeout: 1500 * time.Microsecond}, {ReconnectDelay: -time.Second}} {
		if _, err := timingChanges(d, was, bad); !errors.Is(err, unix.EINVAL) {
			t.Errorf("timingChanges(%v) = %v, want EINVAL", bad, err)
		}
	}
}
