// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnAnyPath(t *testing.T) {
	type answer struct {
		after time.Duration
		err   error
	}
	const blocked = 30 * time.Second
	down := errors.New("down")
	for name, c := range map[string]struct {
		answers [3]answer // of the paths a, b and c
		want    string
		err     error
		took    time.Duration
		tried   string
	}{
		"the first works":       {want: "a", tried: "a"},
		"the first is down":     {answers: [3]answer{{0, down}}, want: "b", tried: "ab"},
		"the first has no key":  {answers: [3]answer{{0, ErrConflict}}, want: "b", tried: "ab"},
		"the first is blocked":  {answers: [3]answer{{blocked, down}}, want: "b", took: hedgeDelay, tried: "ab"},
		"two are blocked":       {answers: [3]answer{{blocked, down}, {blocked, down}}, want: "c", took: 2 * hedgeDelay, tried: "abc"},
		"only a slow one works": {answers: [3]answer{{blocked, nil}, {0, down}, {0, down}}, want: "a", took: blocked, tried: "abc"},
		"all are down":          {answers: [3]answer{{0, down}, {0, down}, {0, down}}, err: down, tried: "abc"},
		"a conflict counts":     {answers: [3]answer{{0, down}, {0, ErrConflict}, {0, down}}, err: ErrConflict, tried: "abc"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(2 * blocked) // for the commands that are left behind
				d := &Disk{Name: "data", paths: []path{{name: "a"}, {name: "b"}, {name: "c"}}}
				var mu sync.Mutex
				var tried []byte
				ask := func() (got string, paths string, err error) {
					got, err = onAnyPath(d, "ask", func(p path) (string, error) {
						mu.Lock()
						tried = append(tried, p.name[0])
						mu.Unlock()
						a := c.answers[p.name[0]-'a']
						if time.Sleep(a.after); a.err != nil {
							return "", a.err
						}
						return p.name, nil
					})
					mu.Lock()
					defer mu.Unlock()
					paths, tried = string(slices.Clone(tried)), nil
					return got, paths, err
				}
				began := time.Now()
				got, paths, err := ask()
				if took := time.Since(began); got != c.want || !errors.Is(err, c.err) || took != c.took || paths != c.tried {
					t.Errorf("got %q, %v after %v on the paths %s; want %+v", got, err, took, paths, c)
				}
				if _, paths, _ := ask(); c.err == nil && paths[:1] != c.want {
					t.Errorf("the next command tries the paths %s, want %s first", paths, c.want)
				}
			})
		})
	}
}

// sysfs builds a machine's block devices in a test's folder.
type sysfs struct {
	*testing.T
	root string
}

func (s sysfs) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// add makes a device. place is "sda" or "sda/sda1", and files are pairs of a name and a content.
func (s sysfs) add(place string, files ...string) {
	folder := filepath.Join(s.root, "sys/devices", place)
	for pair := range slices.Chunk(append([]string{"size", "4096"}, files...), 2) {
		file := filepath.Join(folder, pair[0])
		s.must(os.MkdirAll(filepath.Dir(file), 0o755))
		s.must(os.WriteFile(file, []byte(pair[1]+"\n"), 0o644))
	}
	s.must(os.MkdirAll(filepath.Join(s.root, "sys/class/block"), 0o755))
	s.must(os.Symlink("../../devices/"+place, filepath.Join(s.root, "sys/class/block", filepath.Base(place))))
}

func (s sysfs) scsi(name, wwid string) { s.add(name, "device/scsi_disk/x", "", "device/wwid", wwid) }

// stack makes a device on top of others.
func (s sysfs) stack(name string, below []string, files ...string) {
	s.add(name, files...)
	for _, part := range below {
		s.must(os.MkdirAll(filepath.Join(s.root, "sys/class/block", name, "slaves", part), 0o755))
		s.must(os.MkdirAll(filepath.Join(s.root, "sys/class/block", part, "holders", name), 0o755))
	}
}

func machine(t *testing.T) string {
	s := sysfs{t, t.TempDir()}
	s.scsi("sda", "naa.1")
	s.scsi("sdb", "naa.2")
	s.add("sdb/sdb1", "partition", "1")
	s.add("sdb/sdb2", "partition", "2", "size", "2")
	s.add("sdb/sdb5", "partition", "5")

	s.scsi("sdc", "naa.3")
	s.add("sdc/sdc1", "partition", "1") // multipath hides it
	s.scsi("sdd", "naa.3")
	s.stack("dm-0", []string{"sdc", "sdd"}, "dm/uuid", "mpath-33", "dm/name", "data")
	s.stack("dm-1", []string{"dm-0"}, "dm/uuid", "part1-mpath-33", "dm/name", "data-part1")
	s.scsi("sde", "naa.4")
	s.stack("dm-2", []string{"dm-1", "sde"}, "dm/uuid", "LVM-a", "dm/name", "vg-one")
	s.stack("dm-3", []string{"sde"}, "dm/uuid", "LVM-b", "dm/name", "vg-two")

	s.scsi("sdf", "naa.5")
	s.add("sdf/sdf1", "partition", "1")
	s.add("sdf/sdf2", "partition", "2")
	s.stack("dm-4", []string{"sdf1", "sdf2"}, "dm/uuid", "LVM-c", "dm/name", "vg-three")

	s.add("nvme0n1", "wwid", "uuid.6")
	s.add("nvme0n1/nvme0n1p1", "partition", "1")

	s.add("vda")
	s.scsi("sdg", "naa.7")
	s.stack("dm-5", []string{"sdg", "vda"}, "dm/uuid", "LVM-d", "dm/name", "vg-four")
	s.scsi("sdh", "naa.8")
	s.stack("md0", []string{"sdh"})
	s.scsi("sdi", "")
	s.add("cciss!c0d0")
	return s.root
}

func TestBelow(t *testing.T) {
	root := machine(t)
	for name, want := range map[string]string{
		"sda":       "sda naa.1 via [sda] holds [sda]",
		"sdb5":      "sdb naa.2 via [sdb] holds [sdb1 sdb5]",
		"dm-0":      "data naa.3 33 via [sdc sdd] holds [dm-2]",
		"dm-2":      "data naa.3 33 via [sdc sdd] holds [dm-2]; sde naa.4 via [sde] holds [dm-2 dm-3]",
		"dm-4":      "sdf naa.5 via [sdf] holds [dm-4]",
		"nvme0n1p1": "nvme0n1 uuid.6 via [nvme0n1] holds [nvme0n1p1]",
	} {
		disks, err := Below(root, name)
		var got []string
		for _, d := range disks {
			var paths []string
			for _, p := range d.paths {
				paths = append(paths, p.name)
			}
			got = append(got, fmt.Sprintf("%s %s via %s holds %s", d.Name, strings.TrimSpace(d.ID+" "+d.mapID), paths, d.Contents()))
		}
		if err != nil || strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, %v; want %s", name, got, err, want)
		}
	}
}

func TestBelowRefuses(t *testing.T) {
	root := machine(t)
	for name, want := range map[string]string{
		"vda":        "vda has no persistent reservations: it is neither a SCSI nor an NVMe disk",
		"dm-5":       "vda has no",
		"md0":        "md0 has no",
		"cciss/c0d0": "cciss!c0d0 has no",
		"sdi":        "it has no WWID",
	} {
		if disks, err := Below(root, name); disks != nil || !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, %v; want %q", name, disks, err, want)
		}
	}
	if _, err := Below(root, "sdz"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a device that is gone: %v", err)
	}
}

// The kernel reuses the name of a path that was removed, and the new path has no key.
func TestPathThatReturns(t *testing.T) {
	s := sysfs{t, t.TempDir()}
	paths := func() []string {
		disks, err := Below(s.root, "sda")
		s.must(err)
		return disks[0].Paths()
	}
	s.scsi("sda", "naa.1")
	before := paths()
	if again := paths(); !slices.Equal(before, again) {
		t.Errorf("the same path is %v and %v", before, again)
	}
	s.must(os.Rename(s.root+"/sys", s.root+"/old")) // so that the inode is not reused
	s.scsi("sda", "naa.1")
	if after := paths(); slices.Equal(before, after) {
		t.Errorf("the new path is %v too", after)
	}
}

// recordingPath is a path that notes the commands of a renewal.
type recordingPath struct {
	commands
	before, after State
	refusal       error // of unregister
	sent          []string
}

func (p *recordingPath) read() (State, error) {
	if len(p.sent) == 0 {
		return p.before, nil
	}
	return p.after, nil
}

func (p *recordingPath) unregister(uint64) error {
	p.sent = append(p.sent, "unregister")
	return p.refusal
}
func (p *recordingPath) register(uint64) error { p.sent = append(p.sent, "register"); return nil }
func (p *recordingPath) reserve(uint64) error  { p.sent = append(p.sent, "reserve"); return nil }

func TestRenew(t *testing.T) {
	shared, alone := State{Keys: []uint64{1, 2}, Reserved: true}, State{Keys: []uint64{1}, Reserved: true}
	for name, c := range map[string]struct {
		recordingPath
		want string
	}{
		"two keys":                  {recordingPath{before: shared, after: shared}, "unregister register"},
		"not reserved yet":          {recordingPath{before: State{Keys: []uint64{1}}}, "unregister register"},
		"the only key":              {recordingPath{before: alone}, ""},
		"fenced meanwhile":          {recordingPath{before: shared, after: alone, refusal: ErrConflict}, "unregister"},
		"the reservation has ended": {recordingPath{before: shared}, "unregister register reserve"},
	} {
		err := (&Disk{paths: []path{{scsi: true, commands: &c.recordingPath}}}).Renew(1)
		if got := strings.Join(c.sent, " "); got != c.want || err != nil {
			t.Errorf("%s: sent %q, want %q: %v", name, got, c.want, err)
		}
	}
}
