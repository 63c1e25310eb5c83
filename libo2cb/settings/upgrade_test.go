// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestLoadDuringUpgrade(t *testing.T) {
	const saved = "O2CB_BOOTCLUSTER=old\nexport O2CB_FENCE_AFTER='never' # why\n"
	for name, test := range map[string]struct {
		file, text          string
		copyAge             time.Duration // when ocfs2-tools was unpacked
		cluster, fenceAfter string
	}{
		"erased":            {defaultFile, "O2CB_BOOTCLUSTER=web", time.Second, "web", Never},
		"unpacked earlier":  {defaultFile, "O2CB_BOOTCLUSTER=web\n", 0, "web", Never},
		"being written":     {defaultFile, "", time.Second, "old", Never},
		"set again":         {defaultFile, "O2CB_BOOTCLUSTER=web\nO2CB_FENCE_AFTER=\n", time.Second, "web", ""},
		"a stale copy":      {defaultFile, "O2CB_BOOTCLUSTER=web\n", -time.Second, "web", ""},
		"of the other file": {sysconfigFile, "O2CB_BOOTCLUSTER=web\n", time.Second, "web", ""},
	} {
		root, now := t.TempDir(), time.Now()
		fixture.FileIn(t, root, test.file, test.text)
		fixture.Must(t, os.Chtimes(fixture.FileIn(t, root, "var/lib/dpkg/info/ocfs2-tools.list", ""), now, now))
		fixture.Must(t, os.Chtimes(fixture.FileIn(t, root, "etc/o2cb/settings-before-dpkg", saved), now, now.Add(-test.copyAge)))
		s, _, findings, err := LoadMachine(root)
		if err != nil || len(findings) > 0 || s.BootCluster != test.cluster || s.FenceAfter != test.fenceAfter {
			t.Errorf("%s: %+v, %v, %v; want the cluster %q and %s=%s", name, s, findings, err, test.cluster, FenceAfter, test.fenceAfter)
		}
	}
}

func TestLoadDuringPurge(t *testing.T) {
	root := fixture.Tree(t, map[string]string{"etc/o2cb/settings-before-dpkg": "O2CB_FENCE_AFTER=never\n"})
	if s, _, _, err := LoadMachine(root); err != nil || s.FenceAfter != Never {
		t.Errorf("without the file: %+v, %v", s, err)
	}
	fixture.FileIn(t, root, defaultFile, "O2CB_ENABLED=true\n")
	if s, _, _, err := LoadMachine(root); err != nil || s.FenceAfter != "" {
		t.Errorf("with a new file: %+v, %v", s, err)
	}
}
