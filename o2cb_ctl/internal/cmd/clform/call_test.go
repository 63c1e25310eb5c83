// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// TestSSH: each program reaches the other nodes by the command that --ssh names.
func TestSSH(t *testing.T) {
	f, h, b := newForm(cli.Streams{}), newHalt(cli.Streams{}), newBuilder(cli.Streams{})
	for ssh, p := range map[*string]*cobra.Command{&f.ssh: f.cmd, &h.ssh: h.cmd, &b.ssh: b.cmd} {
		if err := p.ParseFlags([]string{"--ssh", "ssh -l admin"}); err != nil || *ssh != "ssh -l admin" {
			t.Errorf("%s uses %q, %v", p.Name(), *ssh, err)
		}
	}
}

// TestRunningWithoutLease: clhalt protects the groups of the last node also just after a restart of its daemon.
func TestRunningWithoutLease(t *testing.T) {
	r := clinit.Report{Groups: []clinit.GroupReport{
		{GroupStatus: clinit.GroupStatus{Name: "web", Level: "run", State: clinit.Done}, Cluster: &clinit.ClusterReport{}},
		{GroupStatus: clinit.GroupStatus{Name: "db", State: clinit.Configured}, Cluster: &clinit.ClusterReport{}},
	}}
	if got := running(r); !slices.Equal(got, []string{"web"}) {
		t.Errorf("the running groups are %q", got)
	}
}
