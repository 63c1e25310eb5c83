// SPDX-License-Identifier: Apache-2.0

package hbrecord

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestRecordsDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // a slow disk must not cause a timeout
		s, block := Ended(t.TempDir()), volume.Slot{Number: 2, Valid: true}
		mounted := block
		if err := s.Save("mounted", Record{Block: mounted}); err != nil {
			t.Fatal(err)
		}
		for _, regions := range []int{1, maxRecords + 3} {
			for i := range regions + 3 {
				block.Generation++
				if err := s.Save(fmt.Sprint(i%regions), Record{Block: block, Silent: time.Minute}, cluster.Region{Name: "mounted"}); err != nil {
					t.Fatal(err)
				}
			}
			if files, _ := os.ReadDir(string(s)); len(files) > 1+min(regions, maxRecords) || !s.Has(mounted, 0) || !s.Has(block, time.Minute) {
				t.Errorf("%d regions have %d files, or a needed record is lost", regions, len(files))
			}
		}
	})
}

// TestDamagedRecord changes each byte of a record, and cuts it at each byte. It must never match a later heartbeat.
func TestDamagedRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, block := Ended(t.TempDir()), volume.Slot{Number: 2, Valid: true, Generation: 1<<63 + 1, Sequence: 98}
		if err := s.Save("R", Record{Block: block, Silent: time.Minute}); err != nil {
			t.Fatal(err)
		}
		later := block
		later.Sequence += 2
		if !s.Has(block, time.Minute) || s.Has(block, 2*time.Minute) || !s.HasGeneration(later) {
			t.Error("the intact record is misread")
		}
		text, _ := os.ReadFile(string(s) + "/R.2")
		for i := range text {
			for _, damaged := range []string{string(text[:i]), string(text[:i]) + "1" + string(text[i+1:])} {
				if err := os.WriteFile(string(s)+"/R.2", []byte(damaged), 0o600); err != nil || s.Has(later, 0) {
					t.Errorf("%s matches, or %v", damaged, err)
				}
			}
		}
	})
}

func TestRecordMatchesOnlyItsHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Started(t.TempDir())
		block, torn := volume.Slot{Number: 2, Valid: true, Generation: 7}, volume.Slot{Number: 3, Generation: 9}
		if err := errors.Join(s.Save("R", Record{Block: block}), s.Save("R", Record{Block: torn})); err != nil || !s.Has(block, 0) {
			t.Fatalf("the record is lost, or %v", err)
		}
		for name, b := range map[string]volume.Slot{
			"another generation": {Number: 2, Valid: true, Generation: 8},
			"another node":       {Number: 12, Valid: true, Generation: 7},
			"a torn block":       torn,
		} {
			if s.Has(b, 0) || s.HasGeneration(b) {
				t.Errorf("%s matches", name)
			}
		}
	})
}

// A clone of the machine has its /var, and must not take the heartbeats of the original for its own.
func TestOnlyEndedSurvivesReboot(t *testing.T) {
	if !strings.HasPrefix(string(Started("/")), "/run/") || !strings.HasPrefix(string(Ended("/")), "/var/lib/") {
		t.Errorf("the stores are %s and %s", Started("/"), Ended("/"))
	}
}

func TestOldestRecordGoesFirst(t *testing.T) {
	dir := t.TempDir()
	for i := range int64(maxRecords) {
		file := fmt.Sprintf("%s/%d.2", dir, i)
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Time{}, time.Unix(1000+i, 0))); err != nil {
			t.Fatal(err)
		}
	}
	Store(dir).prune(nil)
	if _, err := os.Stat(dir + "/0.2"); err == nil {
		t.Error("the oldest record stays")
	}
}

func TestHalfReadRecordIsIgnored(t *testing.T) {
	dir, block := t.TempDir(), volume.Slot{Number: 2, Valid: true}
	err := os.WriteFile(dir+"/R.2", []byte(`{"Block": {"Number": 2, "Valid": true, "Sequence": "98"}}`), 0o600)
	if err != nil || Store(dir).Has(block, 0) {
		t.Errorf("the record matches, or %v", err)
	}
}

// An empty pipe simulates a hung local disk. The clock of package synctest would stop during the read.
func TestHangingRecordIsIgnored(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mkfifo(dir+"/R.2", 0o600); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(dir+"/R.2", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	release := time.AfterFunc(15*diskTimeout, func() { writer.Close() })
	if found := Store(dir).Has(volume.Slot{Number: 2, Valid: true}, 0); !release.Stop() || found {
		t.Error("the call has waited for the disk, or has found a record")
	}
}
