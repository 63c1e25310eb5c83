// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestOwnLabel(t *testing.T) {
	for _, c := range []struct {
		label, advice     string
		confined, selinux bool
	}{
		{"", "SELinux or AppArmor", false, false},
		{"kernel\x00", "SELinux or AppArmor", false, false}, // SELinux without a policy
		{"unconfined\n", "SELinux or AppArmor", false, false},
		{":lxd:shop (complain)\n", "SELinux or AppArmor", false, false},
		{"/usr/bin/shop (enforce)\n", "the profile /usr/bin/shop;", true, false},
		{"system_u:system_r:init_t:s0\x00", "as init_t;", true, true},
		{"system_u:system_r:container_t:s0:c1,c2\x00", "label=disable", true, true},
	} {
		root := t.TempDir()
		fixture.FileIn(t, root, ownLabel, c.label)
		if !strings.Contains(Advice(root), c.advice) || Confined(root) != c.confined || (KernelLabel(root) != "") != c.selinux {
			t.Errorf("%q: advice %q, confined %t, kernel's label %q", c.label, Advice(root), Confined(root), KernelLabel(root))
		}
	}
}

func TestExplain(t *testing.T) {
	err := Explain(fmt.Errorf("join: %w", Explain(unix.EACCES)))
	want := 1
	if os.Geteuid() != 0 || !IsRoot() {
		want = 0
	}
	if strings.Count(err.Error(), Advice("/")) != want || !errors.Is(err, unix.EACCES) {
		t.Errorf("want the advice %d times: %v", want, err)
	}
	if Explain(nil) != nil || Explain(unix.ENOENT) != unix.ENOENT {
		t.Error("another error was changed")
	}
}

func TestEnforcedProfiles(t *testing.T) {
	root := t.TempDir()
	fixture.FileIn(t, root, "sys/kernel/security/apparmor/profiles", "my shop (enforce)\nb (complain)\nc (unconfined)\nd (kill)\n")
	if got := EnforcedProfiles(root); !slices.Equal(got, []string{"my shop", "d"}) {
		t.Errorf("got %q", got)
	}
}

func TestCheckListener(t *testing.T) {
	const nodes = "sys/kernel/config/cluster/web/node/"
	root := t.TempDir()
	want := func(when string, fault ListenerFault) {
		t.Helper()
		if got := CheckListener(root); got != fault {
			t.Errorf("%s: %q, want %q", when, got, fault)
		}
	}
	fixture.FileIn(t, root, "sys/fs/selinux/enforce", "1")
	want("offline", "")
	fixture.FileIn(t, root, nodes+"beta/local", "0\n")
	want("without a local node", "")
	fixture.FileIn(t, root, nodes+"alpha/local", "1\n")
	want("without the record", OldListener)
	fixture.FileIn(t, root, "sys/fs/selinux/enforce", "0")
	want("permissive", "")
	fixture.FileIn(t, root, "sys/fs/selinux/enforce", "1")

	dir := filepath.Join(root, nodes, "alpha")
	setSticky(dir)
	want("with the label", "")

	// The kernel may refuse the label itself. If it does not, this refuses the socket.
	listens := false
	err := Listen("no label", dir, func() error {
		if CheckListener(root) != RefusedListener {
			return unix.EACCES
		}
		listens = true
		return nil
	})
	if err != nil || !listens {
		t.Errorf("after a refusal: listens %t, %v", listens, err)
	}
}

// TestVolumeLabels: with Debian's policy, a volume is unlabeled_t and refuses every label.
func TestVolumeLabels(t *testing.T) {
	for options, want := range map[string]int{"rw,seclabel,_netdev": 1, "rw,_netdev": 0, "ro,seclabel": 0} {
		root := t.TempDir()
		fixture.FileIn(t, root, ownLabel, "system_u:system_r:init_t:s0\x00")
		fixture.FileIn(t, root, "proc/self/mountinfo", "30 1 8:16 / /srv/data rw - ocfs2 /dev/sdb "+options+"\n")
		if got := VolumeLabels(root); len(got) != want {
			t.Errorf("%s: got %q", options, got)
		}
	}
}

func TestProblemNamesEachProfile(t *testing.T) {
	d := Denial{Profiles: strings.Fields("a b c d e f g")}
	if !strings.HasSuffix(d.Problem(), ": a, b, c, d, e, f, g") {
		t.Error(d.Problem())
	}
}
