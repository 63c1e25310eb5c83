// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

func labeled(kind string) map[string]string {
	return map[string]string{"/srv/data": "system_u:object_r:" + kind + ":s0"}
}

func TestConvergeLabelsMountedVolume(t *testing.T) {
	p := newPlay(t, "alpha", "beta")
	p.running("alpha", "beta")
	p.facts["alpha"].SELinuxLabels, p.facts["beta"].SELinuxLabels = labeled("var_t"), labeled("unlabeled_t")
	p.check(p.run(), "label beta", "an SELinux label")
}

func TestLabelOfAnotherNodeStays(t *testing.T) {
	var nodes []*node
	for _, labels := range []map[string]string{labeled("unlabeled_t"), nil, labeled("virt_image_t")} {
		nodes = append(nodes, &node{facts: machine.Facts{SELinuxLabels: labels}})
	}
	if got := missingLabels(nodes, "/srv/data"); len(got) != 1 || got[0].node != nodes[0] || got[0].Label != "system_u:object_r:virt_image_t:s0" {
		t.Errorf("got %+v", got)
	}
}

// TestNoNodeAboveOldSocket: the member with the highest number has been safe only because it accepted no connection.
func TestNoNodeAboveOldSocket(t *testing.T) {
	p := newPlay(t, "gamma", "beta", "alpha")
	p.running("alpha", "beta")
	p.facts["beta"].OldSocket = true
	p.check(p.run(), "", "[beta] Found:a service that SELinux confines", "reboot it")
}
