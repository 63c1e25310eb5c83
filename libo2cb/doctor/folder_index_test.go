// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
)

func TestIndexRisk(t *testing.T) {
	const risk = "/srv has an index of folders"
	for release, want := range map[string]string{"6.1.197": risk, "7.2.7": risk, "7.4.0": ""} {
		if (kernelfault.Kernel{}).HasOneNameHash() {
			want = ""
		}
		e := &examination{root: fixture.Tree(t, map[string]string{"proc/sys/kernel/osrelease": release, "proc/version": release})}
		expectWarning(t, e.indexRisk("/srv", "/dev/sdb"), want)
	}
}

func TestCheckBeginsWithRepair(t *testing.T) {
	const repair = "then tunefs.ocfs2 --fs-features=noindexed-dirs /dev/sdb; fsck.ocfs2 -f /dev/sdb"
	for _, c := range []struct {
		volume libo2cb.VolumeStatus
		want   string
	}{
		{libo2cb.VolumeStatus{Bytes: 1, Indexed: true}, repair},
		{libo2cb.VolumeStatus{}, repair}, // the superblock was not read
		{libo2cb.VolumeStatus{Bytes: 1}, "then fsck.ocfs2 -f /dev/sdb"},
	} {
		c.volume.Source = "/dev/sdb"
		c.volume.State = libo2cb.VolumeReadOnly
		if fix := volumeResult(c.volume).Fix; !strings.HasSuffix(fix, c.want) {
			t.Errorf("%+v: %s", c.volume, fix)
		}
	}
}
