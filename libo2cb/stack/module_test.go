// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestParseModules(t *testing.T) {
	got, err := parseModules("ocfs2_stackglue 20480 2 ocfs2_dlmfs,ocfs2_stack_o2cb, Live 0x0000000000000000\n" +
		"nvidia 1 - - Live 0x0 (POE)\nloop 40960 3 - Live 0xffffffffc0a00000\n")
	want := []module{{"ocfs2_stackglue", 2, []string{"ocfs2_dlmfs", "ocfs2_stack_o2cb"}}, {"nvidia", 0, nil}, {"loop", 3, nil}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("parseModules() = %v, %v, want %v", got, err, want)
	}
	for _, bad := range []string{"loop 40960 3\n", "loop 40960 many - Live 0x0\n", "\n"} {
		if got, err := parseModules(bad); err == nil {
			t.Errorf("parseModules(%q) = %v", bad, got)
		}
	}
}

func TestStackModules(t *testing.T) {
	modules, err := parseModules(loaded["proc/modules"] + "ocfs2 1 0 - Live 0x0\njbd2 1 2 ocfs2,ext4, Live 0x0\nmbcache 1 1 ext4, Live 0x0\nlibcrc32c 1 1 jbd2, Live 0x0\ncrc32c_generic 1 0 - Live 0x0\n")
	if err != nil {
		t.Fatal(err)
	}
	got := stackModules(modules)
	slices.Sort(got)
	want := []string{"configfs", "crc32c_generic", "jbd2", "libcrc32c", "ocfs2", "ocfs2_dlm", "ocfs2_dlmfs", "ocfs2_nodemanager", "ocfs2_stack_o2cb", "ocfs2_stackglue"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("stackModules() = %v, want %v", got, want)
	}
}

// says checks that err is cause and names all the parts in one line.
func says(t testing.TB, err, cause error, parts ...string) {
	t.Helper()
	if err == nil || cause != nil && !errors.Is(err, cause) {
		t.Fatalf("error %v, want %v", err, cause)
	}
	for _, p := range append(parts, "") {
		if !strings.Contains(err.Error(), p) || strings.Contains(err.Error(), "\n") {
			t.Errorf("error %q, want one line with %q", err, p)
		}
	}
}

// TestNeeded: a process or volume that needs the driver but no cluster is found before anything is
// changed.
func TestNeeded(t *testing.T) {
	s, _ := fixture(t, loaded)
	var e *InUseError
	if err := s.Needed(t.Context()); !errors.As(err, &e) || len(e.Mounts) != 1 {
		t.Errorf("with a mounted volume: %v", err)
	}

	s, root := fixture(t, quiet())
	if err := s.Needed(t.Context()); err != nil {
		t.Errorf("a cluster alone: %v", err)
	}
	for name, where := range map[string]string{"12": "dlm/dom", "13": "sys/kernel/config", "14": "dlmother"} {
		dir := filepath.Join(root, "proc", name)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "comm"), []byte("sleep\n"), 0o644),
			os.Symlink(filepath.Join(root, where), filepath.Join(dir, "cwd"))); err != nil {
			t.Fatal(err)
		}
	}
	// Without the record of a Load, configfs stays, and only dlmfs is unmounted.
	err := s.Needed(t.Context())
	if !errors.Is(err, unix.EBUSY) {
		t.Fatalf("with a process in dlmfs: %v", err)
	}
	says(t, err, unix.EBUSY, "process 12 (sleep) is in "+filepath.Join(root, "dlm"))
	if err := s.writeRecord(&priorState{BootID: "069aa8eb-7edc-45ec-965f-888fbfb06095"}); err != nil {
		t.Fatal(err)
	}
	says(t, s.Needed(t.Context()), unix.EBUSY, "process 12 (sleep)", "process 13 (sleep) is in "+filepath.Join(root, "sys/kernel/config"))
}
