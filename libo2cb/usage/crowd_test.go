// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

const (
	namespaces = 10
	crowd      = 65000 // mounts in each: the kernel allows 100,000
)

// crowded is a machine on which users have namespaces with as many mounts as they like.
func crowded(t testing.TB) (v *View, tables []string) {
	t.Helper()
	v, root := view(t, onlineMachine())
	var table bytes.Buffer
	for i := range crowd {
		fmt.Fprintf(&table, "%d 1 0:40 / /tmp/user/all/%d rw,relatime master:7 - tmpfs none rw,uid=65534,inode64\n", 1000+i, i)
	}
	fixture.Write(t, root, map[string]string{"proc/100/mountinfo": table.String()})
	fixture.Link(t, root, map[string]string{"proc/self/ns/mnt": "mnt:[1]"})
	for i := range namespaces {
		process := filepath.Join(root, fmt.Sprint("proc/", 100+i))
		tables = append(tables, filepath.Join(process, "mountinfo"))
		if i > 0 {
			if err := os.Mkdir(process, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.Link(tables[0], tables[i]); err != nil {
				t.Fatal(err)
			}
		}
		fixture.Link(t, root, map[string]string{
			fmt.Sprintf("proc/%d/ns/mnt", 100+i): fmt.Sprintf("mnt:[%d]", 100+i), fmt.Sprintf("proc/%d/root", 100+i): "/"})
	}
	return v, tables
}

// looks are what status and locks ask for.
var looks = map[string]func(t testing.TB, v *View){
	"status": func(t testing.TB, v *View) {
		if domains, _, err := v.Look(t.Context()); err != nil || len(domains) == 0 {
			t.Errorf("Look() = %v, %v", domains, err)
		}
	},
	"locks": func(t testing.TB, v *View) {
		if r, err := v.Locks(t.Context()); err != nil || len(r.Domains) == 0 {
			t.Errorf("Locks() = %+v, %v", r, err)
		}
	},
}

// The mounts of other users cost the time of reading them, and no memory.
func TestCrowdedNamespaces(t *testing.T) {
	v, _ := crowded(t)
	for name, look := range looks {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		look(t, v)
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 8 {
			t.Errorf("%s allocates %d MiB", name, allocated)
		}
	}
}

func BenchmarkCrowdedNamespaces(b *testing.B) {
	v, tables := crowded(b)
	for name, look := range looks {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				look(b, v)
			}
		})
	}
	b.Run("reading", func(b *testing.B) {
		for b.Loop() {
			for _, table := range tables {
				f, err := os.Open(table)
				if err != nil {
					b.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, f); err != nil {
					b.Fatal(err)
				}
				f.Close()
			}
		}
	})
}
