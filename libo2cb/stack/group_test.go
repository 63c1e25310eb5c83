// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLockGroup(t *testing.T) {
	files := maps.Clone(loaded)
	files["etc/group"] = fmt.Sprintf("shop:x:%d:\n", os.Getgid())
	files["etc/default/o2cb"], files["run/o2cb/dlm/dom"], files["secret"] = "", "", ""
	files["var/lib/o2cb/once/moved-here"] = ""
	s, root := fixture(t, files)
	path := func(name string) string { return filepath.Join(root, name) }
	mode := func(name string) uint32 {
		var st unix.Stat_t
		if err := unix.Stat(path(name), &st); err != nil {
			t.Fatal(err)
		}
		return st.Mode & 0o7777
	}
	apply := func(group string) string {
		if err := os.WriteFile(path("etc/default/o2cb"), []byte("O2CB_LOCK_GROUP="+group+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		l := &loading{Stack: s, done: newActions(nil)}
		if err := l.applyLockGroup(); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(l.done.list)
	}
	if err := os.Symlink(path("secret"), path("run/o2cb/dlm/link")); err != nil {
		t.Fatal(err)
	}
	mount, secret, moved := mode("dlm"), mode("secret"), mode("var/lib/o2cb/once/moved-here")
	for _, step := range []struct {
		group, want string
		mount       uint32
	}{
		{"", "[]", mount},
		{"shpo", `[skip O2CB_LOCK_GROUP=shpo: ` + path("etc/group") + ` has no group "shpo"; create it, or write the group's number]`, mount},
		{"shop", "[set lock group shop]", 0o3774},
		{fmt.Sprint(os.Getgid()), fmt.Sprintf("[set lock group %d: already done]", os.Getgid()), 0o3774},
	} {
		if got := apply(step.group); got != step.want || mode("dlm") != step.mount {
			t.Errorf("group %q: %s and mode %o, want %s and %o", step.group, got, mode("dlm"), step.want, step.mount)
		}
	}
	for name, want := range map[string]uint32{
		"dlm/dom": 0o2775, "dlm/dom/res": 0o660, "run/o2cb/dlm/dom": 0o660, "secret": secret,
		"var/lib/o2cb/once": 0o2770, "var/lib/o2cb/once/moved-here": moved,
	} {
		if got := mode(name); got != want {
			t.Errorf("%s has mode %o, want %o", name, got, want)
		}
	}

	// The setting is removed, and the node reboots.
	if err := errors.Join(os.Chmod(path("dlm"), dlmfsMode), os.RemoveAll(path("run/o2cb"))); err != nil {
		t.Fatal(err)
	}
	if got := apply(""); got != "[]" || mode("var/lib/o2cb/once") != 0o700 {
		t.Errorf("without the setting: %s, and the records have mode %o", got, mode("var/lib/o2cb/once"))
	}
}
