// SPDX-License-Identifier: Apache-2.0

package lastwords

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

func machine(t *testing.T, value string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range map[string]string{parameter: value, backend: "(null)", smallfile.BootID: "first"} {
		set(t, root, name, text)
	}
	return root
}

func set(t *testing.T, root, name, text string) {
	t.Helper()
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

func value(t *testing.T, root string) string {
	t.Helper()
	text, err := smallfile.ReadIfThere(filepath.Join(root, parameter))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func do(t *testing.T, root string, change func(string) error) {
	t.Helper()
	if err := change(root); err != nil {
		t.Fatal(err)
	}
}

// TestKeepAndRestore: the parameter is afterwards what it was.
func TestKeepAndRestore(t *testing.T) {
	for _, before := range []string{"N", "Y"} {
		root := machine(t, before)
		do(t, root, Restore) // which has nothing to do
		for range 2 {
			do(t, root, Keep)
			do(t, root, Keep)
			if got := value(t, root); got != "Y" {
				t.Errorf("%s, kept: %s", before, got)
			}
			do(t, root, Restore)
			if got := value(t, root); got != before {
				t.Errorf("%s, restored: %s", before, got)
			}
		}
	}
}

// TestAnotherBoot: where /run outlives a boot, its record says nothing about the next one.
func TestAnotherBoot(t *testing.T) {
	root := machine(t, "N")
	do(t, root, Keep)
	set(t, root, smallfile.BootID, "second")
	do(t, root, Restore)
	if got := value(t, root); got != "Y" {
		t.Errorf("it changed what another boot has: %s", got)
	}
}

// TestWithoutKernelSupport: an old kernel lacks the parameter, and most virtual machines the store.
func TestWithoutKernelSupport(t *testing.T) {
	empty := t.TempDir()
	do(t, empty, Keep)
	do(t, empty, Restore)
	root := machine(t, "N")
	if got := Store(empty) + Store(root); got != "" {
		t.Errorf("a store: %q", got)
	}
	set(t, root, backend, "erst")
	if got := Store(root); got != "erst" {
		t.Errorf("no store: %q", got)
	}
}
