// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// others lays out a machine with processes in mount namespaces of their own, whose
// tables are these, beside the volume of this one.
func others(t *testing.T, tables ...string) FS {
	files := map[string]string{"proc/self/mountinfo": "25 1 0:20 / / rw - ext4 /dev/vda rw\n26 25 8:1 / /mnt rw shared:1 - ocfs2 /dev/sda1 rw,heartbeat=local\n"}
	links := map[string]string{"proc/self/ns/mnt": "mnt:[1]"}
	for i, table := range tables {
		process := fmt.Sprintf("proc/%d/", 100+i)
		files[process+"mountinfo"], files[process+"comm"] = table, "x\n"
		links[process+"ns/mnt"], links[process+"root"] = fmt.Sprintf("mnt:[%d]", 100+i), "/jail"
	}
	root := fixture.Lay(t, files, nil)
	fixture.Link(t, root, links)
	return New(root)
}

// A user can have lines of any length, and mount any number of times what is there.
func TestMountsOfAnyLength(t *testing.T) {
	long := "100 1 0:40 / /" + strings.Repeat(`\040`, 40000) + " rw - tmpfs none rw\n101 1 8:2 / /v rw - ocfs2 /dev/sdb rw\n"
	farAway := "102 1 8:3 / /" + strings.Repeat("x/", 50000) + "v rw master:1 - ocfs2 /dev/sdc rw\n"
	got, err := others(t, long, farAway).Mounts(t.Context(), "ocfs2")
	if err != nil || len(got.Kept) != 3 || len(got.Unread) != 0 {
		t.Fatalf("Mounts() = %d, %v, %v", len(got.Kept), got.Unread, err)
	}
	if m := got.Kept[1]; m.Device != "8:2" || m.Target != "/v" || m.Path != "/jail/v" || m.PID != 100 || !got.Listed(100) || got.Listed(99) {
		t.Errorf("%+v", m)
	}
	if m := got.Kept[2]; m.Source != "/dev/sdc" || len(m.Target) != maxField || m.ID != 102 {
		t.Errorf("%s, %d bytes of target", m.Source, len(m.Target))
	}
}

// One process whose mounts cannot be read is named and concerns nobody else.
func TestUnreadMounts(t *testing.T) {
	f := others(t, "no mounts\n", "", "101 1 8:2 / /v rw - ocfs2 /dev/sdb rw\n")
	table := f.Path("proc/101/mountinfo")
	if err := os.Remove(table); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(table, 0o755); err != nil {
		t.Fatal(err)
	}
	got, err := f.Mounts(t.Context(), "ocfs2")
	if err != nil || len(got.Kept) != 2 || len(got.Unread) != 2 || got.Unread[0].PID != 100 || got.Unread[1].PID != 101 {
		t.Errorf("Mounts() = %+v, %v", got, err)
	}
}

// Of each file system some mounts stand for all, and all are known by their number.
func TestManyMounts(t *testing.T) {
	const mounts = 60000
	var table bytes.Buffer
	for i := range mounts {
		fmt.Fprintf(&table, "%d 1 8:1 / /a/rather/long/path/on/which/it/is/mounted/%d rw - ocfs2 /dev/sda1 rw\n", 1000+i, i)
	}
	f := others(t, table.String())
	table.Reset()
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	got, err := f.Mounts(t.Context(), "ocfs2")
	runtime.GC()
	runtime.ReadMemStats(&after)
	if err != nil || len(got.Kept) != 1+maxCopies {
		t.Fatalf("Mounts() = %d, %v", len(got.Kept), err)
	}
	if m := got.ByID(1000 + mounts - 1); m == nil || m.Device != "8:1" || !got.Listed(1000+mounts-1) {
		t.Errorf("the last mount is %+v", m)
	}
	if kept := after.HeapAlloc - before.HeapAlloc; after.HeapAlloc > before.HeapAlloc && kept > 4<<20 {
		t.Errorf("%d mounts take %d bytes", mounts, kept)
	}
}

func TestChildren(t *testing.T) {
	var table strings.Builder
	table.WriteString("200 1 8:2 / /v rw - ocfs2 /dev/sdb rw\n")
	for i := range 2 * maxChildren {
		fmt.Fprintf(&table, "%d 200 0:9 / /v/%d rw - tmpfs none rw\n", 300+i, i)
	}
	f := others(t, table.String())
	all, err := f.Mounts(t.Context(), "ocfs2")
	if err != nil {
		t.Fatal(err)
	}
	got, err := f.Children(all.Kept)
	if err != nil || len(got) != maxChildren || got[0].Target != "/v/0" {
		t.Errorf("Children() = %d, %v", len(got), err)
	}
}

// A process that may see all of a namespace stands for those with another root.
func TestOneTableOfANamespace(t *testing.T) {
	f := others(t, "101 1 8:2 / /v rw - ocfs2 /dev/sdb rw\n", "102 1 8:3 / /w rw - ocfs2 /dev/sdc rw\n")
	for link, target := range map[string]string{"ns/mnt": "mnt:[100]", "root": "/"} {
		path := filepath.Join(f.Process(101), link)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, path); err != nil {
			t.Fatal(err)
		}
	}
	got, err := f.Mounts(t.Context(), "ocfs2")
	if err != nil || len(got.Kept) != 2 || got.Kept[1].PID != 101 {
		t.Errorf("Mounts() = %+v, %v", got, err)
	}
}

// FuzzMounts: whatever a table holds, the reader ends, and a mount has its number.
func FuzzMounts(f *testing.F) {
	for _, text := range []string{"36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ocfs2 /dev/root rw,errors=continue\n", "1 2 - ocfs2  \n", "1 1 1:1 / /a - b - ocfs2 x y\n", "99999999999 1\n", "5 \\040 - ocfs2 a b"} {
		f.Add(text, 3)
	}
	f.Fuzz(func(t *testing.T, text string, times int) {
		table := strings.Repeat(text, 1+max(0, times%100))
		all := &Mounts{}
		err := eachLine(strings.NewReader(table), func(line []byte) bool {
			id, ok := number(line)
			if !ok || !hasType(line, []string{"ocfs2"}) {
				return true
			}
			m, err := parseMount(line)
			if err == nil {
				if m.ID != id {
					t.Errorf("%q has number %d, not %d", line, m.ID, id)
				}
				all.keep(m)
				if got := all.ByID(id); got == nil || got.Device != m.Device && got.ID == id && len(all.Kept) == 1 {
					t.Errorf("%q is %+v", line, got)
				}
			}
			return true
		})
		if err != nil && len(table) < 32*maxField {
			t.Error(err)
		}
	})
}

func TestMountsOfOneProcess(t *testing.T) {
	const table = "25 1 0:20 / / rw - ext4 /dev/vda rw\n26 25 8:1 / /my\\040data ro - ocfs2 /dev/sda1 rw\n"
	f := New(fixture.Lay(t, map[string]string{"proc/self/mountinfo": table, "proc/7/mountinfo": table}, nil))
	if all, err := f.Here(); err != nil || len(all) != 2 {
		t.Errorf("without types: %v, %v", all, err)
	}
	if got, err := f.MountsOf(7, "ocfs2"); err != nil || len(got) != 1 || got[0].Target != "/my data" || !got[0].ReadOnly {
		t.Errorf("process 7: %v, %v", got, err)
	}
	if _, err := f.MountsOf(8); !Gone(err) {
		t.Errorf("a process that has ended: %v", err)
	}
}
