// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestAdviceForVolumes follows the advice for a volume that does not suit the cluster, in the state that the failure has left.
func TestAdviceForVolumes(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "1200M"))
	s := &site{T: t, lab: c, a: c.Node(0), both: c.Nodes()}
	s.install(s.a)
	disk := c.Disk(0)
	mount := "mount -t ocfs2 " + disk + " /srv"
	follow := func(pattern, text string) {
		t.Helper()
		advice := regexp.MustCompile(pattern).FindString(text)
		if advice == "" {
			t.Fatalf("no advice in %q", text)
		}
		s.run(s.a, "yes | "+strings.ReplaceAll(advice, "DEVICE", disk))
	}
	const adapt = `o2cluster [^;\n]*`

	s.run(s.a, makeVolume+"--cluster-name=shop "+disk+"; o2cb_ctl online web")
	follow(adapt, s.expect(s.a, 1, mount, "another cluster"))
	s.run(s.a, mount+"; echo hello >/srv/file; umount /srv")

	page, err := os.ReadFile(repo.Path("docs/troubleshooting.md"))
	if err != nil {
		t.Fatal(err)
	}
	s.expect(s.a, 1, "dd if=/dev/zero bs=4k count=3 oflag=direct of="+disk+"; "+mount, "not an OCFS2 volume")
	follow(`fsck.ocfs2 -r \d DEVICE`, string(page))
	s.expect(s.a, 0, mount+"; cat /srv/file; umount /srv", "hello")

	warning := s.run(s.a, "o2cb_ctl offline; o2cb heartbeat-mode web global; o2cb add-heartbeat web "+disk)
	refusal := s.expect(s.a, 1, "o2cb_ctl online web", regexp.MustCompile(adapt).FindString(warning))
	follow(adapt, warning)
	s.expect(s.a, 0, "o2cb_ctl online web; ! o2cb_ctl status | grep detach && "+mount+" && cat /srv/file", "hello")
	if !strings.Contains(refusal, "o2cluster") {
		t.Errorf("no advice in %q", refusal)
	}
}
