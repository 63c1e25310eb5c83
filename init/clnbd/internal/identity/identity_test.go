// SPDX-License-Identifier: Apache-2.0

package identity

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
)

// heads are the starts of disks that the real programs have formatted, by their names in blkid.txt.
func heads(t *testing.T) map[string][]byte {
	t.Helper()
	f, err := os.Open("testdata/heads.tar.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unpacked, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string][]byte)
	for archive := tar.NewReader(unpacked); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err == nil {
			all[h.Name], err = io.ReadAll(archive)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestRead: the UUID is the one that blkid prints.
func TestRead(t *testing.T) {
	printed, err := os.ReadFile("testdata/blkid.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Fields(string(printed))
	disks := heads(t)
	if len(disks) < 15 || len(lines) != 2*len(disks) {
		t.Fatalf("%d disks, and blkid knows %d", len(disks), len(lines)/2)
	}
	for i := 0; i < len(lines); i += 2 {
		name, uuid := lines[i], lines[i+1]
		got, err := Read(bytes.NewReader(disks[name]))
		if kind := strings.TrimRight(strings.TrimPrefix(got.Kind, "crypto_"), "0123456789"); err != nil || got.UUID != uuid ||
			!strings.HasPrefix(strings.ToLower(name), strings.ToLower(kind)) || kind == "" {
			t.Errorf("%s: got %v, %v, and blkid says %s", name, got, err, uuid)
		}
		if far, err := Fetch(bytes.NewReader(disks[name]), Head); err != nil || far != got {
			t.Errorf("%s from far away: %v, %v", name, far, err)
		}
		if !Is(got.UUID) || !Same(strings.ToUpper(got.UUID), strings.ReplaceAll(got.UUID, "-", "")) {
			t.Errorf("%s: %s is not taken for a UUID", name, got.UUID)
		}
	}
	for _, size := range []int{0, 512, Head} {
		if got, err := Read(bytes.NewReader(make([]byte, size))); err != nil || got.String() != "size only" {
			t.Errorf("a disk of %d zeros: %v, %v", size, got, err)
		}
		if got, err := Fetch(bytes.NewReader(make([]byte, size)), uint64(size)); err != nil || got.String() != "size only" {
			t.Errorf("a disk of %d zeros from far away: %v, %v", size, got, err)
		}
	}
}

// TestMembers: the programs that make these disks need a kernel's device. blkid calls such disks the same.
func TestMembers(t *testing.T) {
	for _, c := range []struct {
		at   int
		text string
		want Identity
	}{
		{4096, "\xfc\x4e\x2b\xa9\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x10\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f",
			Identity{"linux_raid_member", "10111213-1415-1617-1819-1a1b1c1d1e1f"}},
		{512, "LABELONE\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x20\x00\x00\x00LVM2 001abcdef0123456789ABCDEFghijklmnop",
			Identity{"LVM2_member", "abcdef-0123-4567-89AB-CDEF-ghij-klmnop"}},
	} {
		disk := make([]byte, Head)
		copy(disk[c.at:], c.text)
		if got, err := Read(bytes.NewReader(disk)); err != nil || got != c.want || !Is(got.UUID) {
			t.Errorf("got %v, %v, want %v", got, err, c.want)
		}
	}
}

// TestLeftover: a volume's superblock that names another size of blocks was left by an
// earlier volume.
func TestLeftover(t *testing.T) {
	disk := heads(t)["ocfs2-1024"]
	disk[2<<10+0xc0+0x38] = 12
	if got, err := Read(bytes.NewReader(disk)); err != nil || got.Kind != "" {
		t.Errorf("got %v, %v", got, err)
	}
}

type broken struct{}

func (broken) ReadAt([]byte, int64) (int, error) { return 0, errors.New("no disk") }

func TestUnreadable(t *testing.T) {
	if got, err := Read(broken{}); err == nil {
		t.Errorf("got %v", got)
	}
}

func TestIs(t *testing.T) {
	for _, no := range []string{"", "foobar", "mydisk", "0011", "00112233-4455-6677-8899-aabbccddeefg", "abcdefgh"} {
		if Is(no) {
			t.Errorf("%q is no UUID", no)
		}
	}
	for _, yes := range []string{"1234-ABCD", "00112233445566778899AABBCCDDEEFF"} {
		if !Is(yes) {
			t.Errorf("%q is a UUID", yes)
		}
	}
}
