// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// TestCheckOnline: whatever would keep the cluster that runs from coming back is found
// while it runs.
func TestCheckOnline(t *testing.T) {
	const uuid = "77D95EF51C0149D2823674FCC162CF8B"
	global := strings.Replace(conf2, "\tnode_count", "\theartbeat_mode = global\n\tnode_count", 1)
	region := global + "heartbeat:\n\tcluster = web\n\tregion = " + uuid + "\n\n"
	fits := &volume.Volume{UUID: uuid, Device: "/dev/sda", Stack: "o2cb", ClusterName: "web"}
	for _, test := range []struct {
		name, conf, hostname string
		disk                 *volume.Volume
		says                 string // "" for nothing in the way
	}{
		{name: "as it runs", conf: conf2, hostname: "a"},
		{name: "no node of this host", conf: strings.ReplaceAll(conf2, "name = a\n", "name = x\n"), hostname: "a", says: "host name"},
		{name: "the host has another name by now", conf: conf2, hostname: "new", says: "host name"},
		{name: "an address of nobody here", conf: strings.ReplaceAll(conf2, "10.0.0.1", "10.0.0.9"), hostname: "a", says: "10.0.0.9"},
		{name: "renamed", conf: strings.ReplaceAll(conf2, "web", "neu"), hostname: "a", says: `has no cluster "web"`},
		{name: "empty", conf: "", hostname: "a", says: "has no cluster"},
		{name: "no region", conf: global, hostname: "a", says: ErrNoRegions.Error()},
		{name: "a disk that is away", conf: region, hostname: "a", says: volume.ErrNotFound.Error()},
		{name: "a disk of another cluster", conf: region, hostname: "a", disk: &volume.Volume{UUID: uuid, Stack: "o2cb", ClusterName: "db"}, says: heartbeat.ErrOtherCluster.Error()},
		{name: "a disk of a local heartbeat", conf: region, hostname: "a", disk: fits, says: heartbeat.ErrMode.Error()},
	} {
		files := onlineMachine()
		files["etc/ocfs2/cluster.conf"], files["proc/sys/kernel/hostname"] = test.conf, test.hostname+"\n"
		m, root := manager(t, files, Options{Find: func(context.Context, string, []string) ([]*volume.Volume, error) {
			if test.disk == nil {
				return nil, volume.ErrNotFound
			}
			return []*volume.Volume{test.disk}, nil
		}})
		c, err := (&DryRun{m}).CheckOnline(t.Context(), "web")
		if test.says == "" && (err != nil || c.Name != "web" || localName(c) != "a") {
			t.Errorf("%s: %+v, %v", test.name, c, err)
		}
		if test.says != "" && (err == nil || !strings.Contains(err.Error(), test.says)) {
			t.Errorf("%s: %v, want %q", test.name, err, test.says)
		}
		if _, err := os.Stat(filepath.Join(root, "run")); err == nil {
			t.Errorf("%s: it left something", test.name)
		}
	}
}

func TestCheckOffline(t *testing.T) {
	m, root := manager(t, onlineMachine(), Options{})
	var used *InUseError
	if err := (&DryRun{m}).CheckOffline(t.Context()); !errors.As(err, &used) || len(used.Mounts) != 1 {
		t.Errorf("CheckOffline() = %v", err)
	}
	if _, err := os.Stat(filepath.Join(root, "dlm/idle")); err != nil {
		t.Errorf("it left a lock domain: %v", err)
	}
	if m, _ := manager(t, machine(), Options{}); (&DryRun{m}).CheckOffline(t.Context()) != nil {
		t.Error("without a cluster somebody is in the way")
	}
}

// TestOptionsTiming fills what the settings leave open.
func TestOptionsTiming(t *testing.T) {
	files := machine()
	files["etc/default/o2cb"] = "O2CB_IDLE_TIMEOUT_MS=20000\n"
	m, _ := manager(t, files, Options{Timing: cluster.DefaultTiming()})
	timing, _, err := m.timing()
	if err != nil || timing.IdleTimeout.Seconds() != 20 || timing.DeadThreshold != 31 {
		t.Errorf("%+v, %v", timing, err)
	}
}

// A preview answers as the command would, and names each act of force before it happens.
func TestPreviewOffline(t *testing.T) {
	files := onlineMachine()
	files["proc/12/stat"] = "12 (writer) S 1 12 12 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4711 1 1\n"
	files["sys/class/block/sda1/dev"] = "98:0\n"
	m, root := manager(t, files, Options{})
	var used *InUseError
	if _, _, err := (&DryRun{m}).Offline(t.Context(), "", nil); !errors.As(err, &used) {
		t.Errorf("the preview of a cluster in use: %v", err)
	}
	ladder := NewLadder(4 * time.Second)
	acts, report, err := (&DryRun{m}).Offline(t.Context(), "web", &ladder)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, a := range acts {
		lines = append(lines, a.String())
	}
	got := strings.Join(lines, "\n")
	for _, want := range []string{"ask process 12 (writer)", "terminate process 12 (writer)", "wait up to 4s", "unmount /mnt/volume"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, "stop heartbeat") {
		t.Errorf("the region goes with its volume, and is stopped:\n%s", got)
	}
	if len(report.Steps) != 3 || len(report.Left) != 2 {
		t.Errorf("the steps are %v, the domains %v", report.Steps, report.Left)
	}
	var other *NotOnlineError
	if _, _, err := (&DryRun{m}).Offline(t.Context(), "db", &ladder); !errors.As(err, &other) {
		t.Errorf("the preview of another cluster: %v", err)
	}
	for _, kept := range []string{"dlm/idle/res", "sys/kernel/config/cluster/web/node/a/num"} {
		if _, err := os.Stat(filepath.Join(root, kept)); err != nil {
			t.Errorf("a preview touched something: %v", err)
		}
	}
	if _, err := os.Stat(filepath.Join(root, "run/o2cb")); err == nil {
		t.Error("a preview left its note")
	}
}

func TestPreviewStop(t *testing.T) {
	m, _ := manager(t, onlineMachine(), Options{})
	_, err := (&DryRun{m}).StopHeartbeat(t.Context(), "R1")
	says(t, err, "stop heartbeat", "/dev/sda1 is mounted on /mnt/volume", "lock domain dom is used by process 12 (writer)")
	_, err = (&DryRun{m}).StopHeartbeat(t.Context(), "R9")
	says(t, err, "not running")
	_, err = (&DryRun{m}).Regions(t.Context(), true)
	says(t, err, "heartbeat is local", "o2cb_ctl heartbeat start DEVICE")
}

func TestPreviewStopOfMappedDisk(t *testing.T) {
	files := onlineMachine()
	files["proc/self/mountinfo"] = strings.ReplaceAll(files["proc/self/mountinfo"], "/dev/sda1", "/dev/mapper/data")
	files["sys/class/block/sda1/dev"] = "98:0\n"
	m, _ := manager(t, files, Options{})
	_, err := (&DryRun{m}).StopHeartbeat(t.Context(), "R1")
	says(t, err, "/dev/mapper/data is mounted on /mnt/volume")
}
