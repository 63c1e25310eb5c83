// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestLocate(t *testing.T) {
	data := image(t, "metaecc-512")
	f := newFakeMachine(t)
	for _, path := range []string{"sda", "sdb"} {
		f.disk(path, data)
		f.hold(path, "dm-0")
	}
	f.disk("dm-0", data)
	f.write("sys/class/block/dm-0/slaves/sda", nil)
	f.write("sys/class/block/dm-0/slaves/sdb", nil)
	f.write("sys/class/block/sdb/ro", []byte("1\n"))
	f.disk("loop0", data)
	f.write("sys/class/block/loop0/loop/backing_file", []byte("/dev/dm-0\n"))
	f.write("sys/class/block/loop0/loop/dio", []byte("0\n"))
	f.disk("sdc", data)
	for named, want := range map[string]Place{
		"sda":   {Device: "dm-0", ReadOnly: "sdb", Related: []string{"dm-0", "loop0", "sda", "sdb"}},
		"dm-0":  {Device: "dm-0", ReadOnly: "sdb", Related: []string{"dm-0", "loop0", "sda", "sdb"}},
		"loop0": {Device: "loop0", ReadOnly: "sdb", Cached: "loop0", Related: []string{"dm-0", "loop0", "sda", "sdb"}},
		"sdc":   {Device: "sdc", Related: []string{"sdc"}},
	} {
		got, err := f.scan().locate(filepath.Join(f.root, "dev", named))
		if err != nil {
			t.Errorf("%s: %v", named, err)
			continue
		}
		if got.Device != want.Device || got.ReadOnly != want.ReadOnly || got.Cached != want.Cached || !slices.Equal(got.Related, want.Related) {
			t.Errorf("%s: %+v, want %+v", named, *got, want)
		}
		if filepath.Base(got.Volume.Device) != want.Device {
			t.Errorf("%s: the volume is on %s, want %s", named, got.Volume.Device, want.Device)
		}
	}
}

// An origin and its snapshot are built on one disk, and either could be meant.
func TestLocateSnapshot(t *testing.T) {
	data := image(t, "metaecc-512")
	f := newFakeMachine(t)
	f.disk("dm-0", data)
	for _, up := range []string{"dm-1", "dm-2"} {
		f.disk(up, data)
		f.hold("dm-0", up)
	}
	_, err := f.scan().locate(filepath.Join(f.root, "dev/dm-0"))
	if !errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), "dm-1") || !strings.Contains(err.Error(), "dm-2") {
		t.Errorf("error %v, want ErrAmbiguous with both", err)
	}
	if p, err := f.scan().locate(filepath.Join(f.root, "dev/dm-1")); err != nil || p.Device != "dm-1" {
		t.Errorf("%+v, %v, want the device that was named", p, err)
	}
}

// A loop device with other sectors has another heartbeat area.
func TestFindOtherSectors(t *testing.T) {
	data := image(t, "global-4096")
	f := newFakeMachine(t)
	f.disk("sda", data)
	f.disk("loop0", data)
	f.write("sys/class/block/loop0/loop/backing_file", []byte("/dev/sda\n"))
	s := f.scan()
	open := s.open
	s.open = func(path string) (*Volume, error) {
		v, err := open(path)
		if err == nil && filepath.Base(path) == "loop0" {
			v.Area.BlockBytes, v.Area.StartBlock = 4096, v.Area.StartBlock/8
		}
		return v, err
	}
	_, err := s.find(t.Context(), fixtures()["global-4096"].UUID)
	if !errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), "512") || !strings.Contains(err.Error(), "4096") {
		t.Errorf("error %v, want ErrAmbiguous with both sector sizes", err)
	}
}

// replicaSignatures write the metadata of each owner into a disk of any size. tests/cluster/disks has the
// real programs do that.
var replicaSignatures = map[string]func(disk []byte){
	"DRBD 8":          func(d []byte) { copy(d[len(d)/4096*4096-4096+60:], "\x83\x74\x02\x6b") },
	"DRBD 8, crashed": func(d []byte) { copy(d[len(d)/4096*4096-4096+60:], "\x83\x74\x02\x6c") },
	"DRBD 9":          func(d []byte) { copy(d[len(d)/4096*4096-4096+60:], "\x83\x74\x02\x6d") },
	"RAID 0.90":       func(d []byte) { copy(d[len(d)/65536*65536-65536:], "\xfc\x4e\x2b\xa9") },
	"RAID 1.0": func(d []byte) {
		sector := (len(d)/512 - 16) / 8 * 8
		copy(d[sector*512:], "\xfc\x4e\x2b\xa9\x01")
		binary.LittleEndian.PutUint64(d[sector*512+144:], uint64(sector))
	},
	"RAID of Intel": func(d []byte) { copy(d[len(d)-1024:], "Intel Raid ISM Cfg Sig. 1.3.00") },
	"RAID DDF":      func(d []byte) { copy(d[len(d)-512:], "\xde\x11\xde\x11") },
}

// withSignature returns a disk with a volume, spare bytes after it, and a signature.
func withSignature(t *testing.T, spare uint64, signature string) []byte {
	t.Helper()
	data := image(t, "metaecc-512")
	v, err := Read(bytes.NewReader(data), 512)
	if err != nil {
		t.Fatal(err)
	}
	disk := make([]byte, v.Size()+spare)
	copy(disk, data)
	replicaSignatures[signature](disk)
	return disk
}

// Each signature is found on a disk of any size, and nothing is found without one.
func TestReplicaOfAnySize(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		size := tailBytes + 512*random.IntN(1024)
		if owner, _, err := findReplica(bytes.NewReader(make([]byte, size)), 0, int64(size)); owner != "" || err != nil {
			t.Fatalf("an empty disk of %d bytes is %q, %v", size, owner, err)
		}
		for name, signature := range replicaSignatures {
			disk := make([]byte, size)
			signature(disk)
			if owner, _, err := findReplica(bytes.NewReader(disk), 0, int64(size)); !strings.Contains(owner, name[:4]) || err != nil {
				t.Fatalf("%s on %d bytes is %q, %v", name, size, owner, err)
			}
		}
	}
}

// A file in the last blocks of a volume may contain anything.
func TestSignatureInFile(t *testing.T) {
	for name := range replicaSignatures {
		f := newFakeMachine(t)
		f.disk("sda", withSignature(t, 0, name))
		if _, err := f.scan().locate(filepath.Join(f.root, "dev/sda")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// While DRBD or the RAID is down its volume is missing, so that a start waits. Then it is on top.
func TestReplica(t *testing.T) {
	data, uuid := image(t, "metaecc-512"), fixtures()["metaecc-512"].UUID
	for name := range replicaSignatures {
		t.Run(name, func(t *testing.T) {
			f := newFakeMachine(t)
			f.disk("sda", withSignature(t, 128<<10, name))
			if _, err := f.scan().find(t.Context(), uuid); !errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), name[:4]) {
				t.Errorf("Find: %v, want ErrNotFound with the owner", err)
			}
			if _, err := f.scan().locate(filepath.Join(f.root, "dev/sda")); !errors.Is(err, ErrOccupied) {
				t.Errorf("Locate: %v, want ErrOccupied", err)
			}

			top := map[string]string{"DRBD": "drbd0", "RAID": "md0"}[name[:4]]
			f.disk(top, data)
			f.hold("sda", top)
			f.write("sys/class/block/"+top+"/slaves/sda", nil)
			if v, err := f.scan().find(t.Context(), uuid); err != nil || filepath.Base(v.Device) != top {
				t.Errorf("Find: %+v, %v, want %s", v, err, top)
			}
			// A heartbeat that runs on sda is not one of this volume.
			if p, err := f.scan().locate(filepath.Join(f.root, "dev", top)); err != nil || !slices.Equal(p.Related, []string{top}) {
				t.Errorf("Locate: %+v, %v, want only %s as related", p, err, top)
			}
		})
	}
}

// The partitions of a RAID show on its members too. But a signature at the end of a disk may also
// belong to its last partition.
func TestPartitionOfReplica(t *testing.T) {
	data := image(t, "metaecc-512")
	disk := make([]byte, 2<<20)
	replicaSignatures["RAID 0.90"](disk)
	for lastPartition, want := range map[bool]error{false: ErrOccupied, true: nil} {
		f := newFakeMachine(t)
		f.disk("sda", disk)
		f.partition("sda", "sda1", data)
		f.write("sys/class/block/sda1/size", []byte("1024\n"))
		if lastPartition {
			f.partition("sda", "sda2", disk[1<<20:])
			f.write("sys/class/block/sda2/start", fmt.Appendln(nil, 1<<20/512))
		}
		_, findErr := f.scan().find(t.Context(), fixtures()["metaecc-512"].UUID)
		_, placeErr := f.scan().locate(filepath.Join(f.root, "dev/sda1"))
		if !errors.Is(findErr, want) || !errors.Is(placeErr, want) {
			t.Errorf("signature in the last partition: %t: errors %v and %v, want %v", lastPartition, findErr, placeErr, want)
		}
	}
}
