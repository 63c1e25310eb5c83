// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// The same volume on devices that are not built on each other, as a disk and its
// snapshot: either could be the copy.
func TestFindCopies(t *testing.T) {
	f := newFakeMachine(t)
	data := image(t, "metaecc-512")
	f.disk("sda", data)
	f.hold("sda", "zdm-0")
	f.disk("zdm-0", data)
	f.disk("sdb", data)
	uuid := fixtures()["metaecc-512"].UUID
	v, err := f.scan().find(t.Context(), uuid)
	if !errors.Is(err, ErrAmbiguous) {
		t.Fatalf("find() = %+v, %v, want ErrAmbiguous", v, err)
	}
	for _, part := range []string{uuid, "dev/zdm-0", "dev/sdb", "tunefs.ocfs2 --cloned-volume"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("error %q does not name %s", err, part)
		}
	}
}

func TestFindMissingVolume(t *testing.T) {
	f := newFakeMachine(t)
	_, err := f.scan().find(t.Context(), "00")
	if !errors.Is(err, ErrNotFound) {
		t.Errorf("no device at all: error %v", err)
	}
	for i := range 20 {
		f.disk(fmt.Sprint("sd", i), make([]byte, 4096))
	}
	for i := range 5 {
		f.disk(fmt.Sprint("bad", i), make([]byte, 4096))
		delete(f.numbers, filepath.Join(f.root, fmt.Sprint("dev/bad", i)))
	}
	_, err = f.scan().find(t.Context(), "00")
	if !errors.Is(err, ErrNotFound) || !errors.Is(err, unix.ENOENT) || !strings.Contains(err.Error(), "and 2 more") {
		t.Errorf("error %v", err)
	}
}

// threeVolumes is a machine with a volume on each of three disks, and their UUIDs
// in another order.
func threeVolumes(t *testing.T) (f *fakeMachine, uuids, names []string) {
	t.Helper()
	f = newFakeMachine(t)
	f.disk("nvme0n1", image(t, "metaecc-512"))
	f.disk("dasda", image(t, "classic-1024"))
	f.disk("zz-no-such-driver7", image(t, "heartbeat-512"))
	known := fixtures()
	uuids = []string{known["heartbeat-512"].UUID, strings.ToLower(known["classic-1024"].UUID), known["metaecc-512"].UUID}
	return f, uuids, []string{"zz-no-such-driver7", "dasda", "nvme0n1"}
}

func TestFindAll(t *testing.T) {
	f, uuids, names := threeVolumes(t)
	found, err := f.scan().findAll(t.Context(), uuids)
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range found {
		if got := filepath.Base(v.Device); got != names[i] || !strings.EqualFold(v.UUID, uuids[i]) {
			t.Errorf("volume %d is %s on %s, want %s on %s", i, v.UUID, got, uuids[i], names[i])
		}
	}
	_, err = f.scan().findAll(t.Context(), append(uuids, "00112233445566778899AABBCCDDEEFF", "11112233445566778899AABBCCDDEEFF"))
	if !errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), "UUID 00112233445566778899AABBCCDDEEFF, 11112233445566778899AABBCCDDEEFF:") {
		t.Errorf("error %v, want ErrNotFound with the two that are missing", err)
	}
}

// hang makes reads of the named devices never end, in the bubble of a synctest.
func hang(t *testing.T, s *scan, names ...string) {
	t.Helper()
	open, release := s.open, make(chan struct{})
	t.Cleanup(func() { close(release) })
	s.open = func(path string) (*Volume, error) {
		for _, name := range names {
			if filepath.Base(path) == name {
				<-release
				return nil, unix.EIO
			}
		}
		return open(path)
	}
}

// Disks that hang, more of them than are read at a time, hold nothing up for long.
func TestFindAllBesideHungDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, uuids, _ := threeVolumes(t)
		var hung []string
		for i := range 3 * maxParallelReads {
			hung = append(hung, fmt.Sprint("a", i))
			f.disk(hung[i], make([]byte, 4096))
		}
		s := f.scan()
		hang(t, s, hung...)
		begin := time.Now()
		if _, err := s.findAll(t.Context(), uuids); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begin); took != 3*slowRead+findSettle {
			t.Errorf("it took %v with all found", took)
		}
		begin = time.Now()
		_, err := s.findAll(t.Context(), []string{"00112233445566778899AABBCCDDEEFF"})
		if !errors.Is(err, ErrNotFound) || !errors.Is(err, unix.ETIMEDOUT) || !strings.Contains(err.Error(), "a0: the disk does not answer") {
			t.Errorf("error %v, want ErrNotFound and a disk that does not answer", err)
		}
		if took := time.Since(begin); took != Patience {
			t.Errorf("it took %v with one missing, want %v", took, Patience)
		}
		survey, err := s.survey(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(survey.Volumes) != 3 || len(survey.Problems) != len(hung) || !errors.Is(survey.Problems[0], unix.ETIMEDOUT) {
			t.Errorf("the survey has volumes %v, problems %v", f.devices(survey), survey.Problems)
		}
	})
}

// What is built on the disk does not answer, and may be what has to be used.
func TestFindAllBelowHungHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, uuids, _ := threeVolumes(t)
		f.hold("dasda", "dm-0")
		f.disk("dm-0", make([]byte, 4096))
		s := f.scan()
		hang(t, s, "dm-0")
		_, err := s.findAll(t.Context(), uuids)
		if !errors.Is(err, ErrNotFound) || !errors.Is(err, unix.ETIMEDOUT) || !strings.Contains(err.Error(), "part of dm-0, which cannot be read") {
			t.Errorf("error %v, want a refusal that names dm-0", err)
		}
	})
}

func TestFindAllCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _, _ := threeVolumes(t)
		s := f.scan()
		hang(t, s, "dasda")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.findAll(ctx, []string{"00"}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v, want context.DeadlineExceeded", err)
		}
	})
}

// A loop device that begins where a partition does shows the same sectors.
func TestFindLoopOverPartition(t *testing.T) {
	data := image(t, "metaecc-512")
	f := newFakeMachine(t)
	f.disk("sda", make([]byte, 4<<20))
	f.partition("sda", "sda1", data)
	f.write("sys/devices/sda/sda1/start", []byte("2048\n"))
	f.disk("loop0", data)
	f.write("sys/class/block/loop0/loop/backing_file", []byte("/dev/sda\n"))
	f.write("sys/class/block/loop0/loop/offset", []byte("1048576\n"))
	v, err := Read(bytes.NewReader(data), 512)
	if err != nil {
		t.Fatal(err)
	}
	found, err := f.scan().find(t.Context(), v.UUID)
	if err != nil || filepath.Base(found.Device) != "sda1" {
		t.Errorf("found %+v, %v; want the partition", found, err)
	}
}

// An image of a volume that lies in it is no second one, and one on another disk is.
func TestFindImageInItself(t *testing.T) {
	data := image(t, "metaecc-512")
	v, err := Read(bytes.NewReader(data), 512)
	if err != nil {
		t.Fatal(err)
	}
	for _, where := range []string{"sda", "sdb"} {
		f := newFakeMachine(t)
		f.disk("sda", data)
		f.disk("sdb", make([]byte, 4<<20))
		f.disk("loop0", data)
		f.write("mnt/backup.img", []byte(filepath.Join(f.root, "dev", where)))
		f.write("sys/class/block/loop0/loop/backing_file", []byte("/mnt/backup.img\n"))
		found, err := f.scan().find(t.Context(), v.UUID)
		if where == "sda" && (err != nil || filepath.Base(found.Device) != "sda") || where == "sdb" && !errors.Is(err, ErrAmbiguous) {
			t.Errorf("with the image on %s: %+v, %v", where, found, err)
		}
	}
}

// A disk that goes between the look at the machine and the read of it hides no other one.
func TestFindWhileADiskIsRemoved(t *testing.T) {
	f, uuids, names := threeVolumes(t)
	s := f.scan()
	open := s.open
	s.open = func(path string) (*Volume, error) {
		if filepath.Base(path) == names[0] {
			f.remove(names[0])
		}
		return open(path)
	}
	if v, err := s.find(t.Context(), uuids[1]); err != nil || filepath.Base(v.Device) != names[1] {
		t.Errorf("the disk that stays: %+v, %v", v, err)
	}
	if v, err := s.find(t.Context(), uuids[0]); !errors.Is(err, ErrNotFound) {
		t.Errorf("the disk that went: %+v, %v", v, err)
	}
}
