// SPDX-License-Identifier: Apache-2.0

package barrier

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestLacking(t *testing.T) {
	root := fixture.Tree(t, map[string]string{
		"proc/self/mountinfo": `1 0 8:1 / /has rw - ocfs2 /dev/sda1 rw,heartbeat=local,barrier=1
2 0 8:2 / /read-only rw - ocfs2 /dev/sda2 ro,heartbeat=local
3 0 8:3 /www /bound-read-only ro - ocfs2 /dev/sda3 rw,heartbeat=local
4 0 8:3 / /lacks rw - ocfs2 /dev/sda3 rw,heartbeat=local
5 0 8:3 / /lacks-again rw - ocfs2 /dev/sda3 rw,heartbeat=local
6 0 8:4 /tmp /bound-scratch rw - ocfs2 /dev/sda4 rw,heartbeat=local
7 0 8:4 / /scratch rw - ocfs2 /dev/sda4 rw,heartbeat=local
8 0 8:5 / /other rw - ext4 /dev/sda5 rw
`,
		"etc/fstab": "LABEL=scratch /scratch/ ocfs2 _netdev,barrier=0 0 0\n",
	})
	if got, err := Lacking(root); err != nil || len(got) != 1 || got[0].Target != "/lacks" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestRemountOptions(t *testing.T) {
	for running, want := range map[string]string{
		"rw,sync,seclabel,_netdev,heartbeat=local,nointr,commit=1": "heartbeat=local,nointr,commit=1,barrier=1",
		"rw,heartbeat=none,data=writeback":                         "heartbeat=none,data=writeback,intr,barrier=1",
		"rw,heartbeat=none,nointr,cluster_stack=pcmk":              "nointr,cluster_stack=pcmk,barrier=1",
		"rw,_netdev,heartbeat=local,nointr,localflocks,,acl":       "",
	} {
		options, err := remountOptions(strings.Split(running, ","))
		if got := strings.Join(options, ","); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q (%v), want %q", running, got, err, want)
		}
	}
}
