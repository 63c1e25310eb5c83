// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// unprepared gives all machines the state of a fresh Debian.
func (s *script) unprepared() {
	for _, f := range s.facts {
		f.Unprepared = machine.Preparation{MoveSettings: true, Sysctls: map[string]string{"kernel.panic": "30", "kernel.panic_on_oops": "1"}}
	}
}

func TestInitPrepares(t *testing.T) {
	for want, change := range map[string]func(*script){
		"alpha, beta: set kernel.panic=30 and kernel.panic_on_oops=1, so that": func(*script) {},
		"alpha, beta: move the settings to /etc/sysconfig/o2cb":                func(*script) {},
		"  beta: set kernel.panic_on_oops=1, so":                               func(s *script) { delete(s.facts["beta"].Unprepared.Sysctls, "kernel.panic") },
		"alpha, beta: set kernel.panic_on_oops=1, so":                          func(s *script) { s.facts["alpha"].Settings = "O2CB_FENCE_METHOD=panic\n" },
		"  beta: set net.ipv4.tcp_wmem='1 2 3', so":                            func(s *script) { s.facts["beta"].Unprepared.Sysctls["net.ipv4.tcp_wmem"] = "1 2 3" },
		"reboot it: sysctl": func(s *script) { s.facts["beta"].Unprepared.BufferFixes = []string{"sysctl"} },
	} {
		s := newScript(t)
		s.r.erase = s.r.disk
		s.unprepared()
		change(s)
		s.check(s.init(), strings.Replace(complete, "start alpha", "prepare alpha, prepare beta, start alpha", 1), want, success)
	}
}

// TestInitLeavesMembersAlone: a script that runs again, or adds a volume, finds its settings where they were.
func TestInitLeavesMembersAlone(t *testing.T) {
	s := newScript(t)
	s.r.erase = s.r.disk
	s.unprepared()
	s.facts["alpha"].Boots = "web"
	s.check(s.init(), strings.Replace(complete, "start alpha", "prepare beta, start alpha", 1), "  beta: set kernel.panic=30", "  beta: move the settings")
}

// TestConvergePreparesOnlyNewNodes: after an upgrade, an unchanged play changes nothing.
func TestConvergePreparesOnlyNewNodes(t *testing.T) {
	p := newPlay(t, "alpha", "beta")
	p.running("alpha", "beta")
	p.unprepared()
	p.check(p.run(), "", "Problems:[] Steps:[] ")

	for dryRun, steps := range map[bool]string{false: "apply alpha, apply beta, prepare gamma, start gamma, mount gamma", true: ""} {
		p = newPlay(t, "alpha", "beta", "gamma")
		p.running("alpha", "beta")
		p.unprepared()
		p.desired.DryRun = dryRun
		p.check(p.run(), steps, "[gamma] Does:set kernel.panic=30")
		if out := p.out.String(); strings.Count(out, "move the settings") != 1 {
			t.Errorf("want one step that moves the settings: %s", out)
		}
	}
}

func TestSlotsFitTheDisk(t *testing.T) {
	for _, c := range []struct {
		size uint64
		flag int
		want string
	}{
		{1 << 30, 0, "up to 3 nodes, because the disk is small; --slots"},
		{3e9, 0, "up to 6 nodes, because"},
		{4e9, 0, "up to 8 nodes\n"},
		{1 << 30, 8, "up to 8 nodes\n"},
		{1e12, 2, "up to 2 nodes\n"},
		{1e12, 1, "1 slot is too small for 2 nodes"},
	} {
		s := newScript(t)
		s.DryRun, s.r.slots, s.facts["alpha"].Disk.Size, s.facts["beta"].Disk.Size = true, c.flag, c.size, c.size
		s.check(s.init(), "", c.want)
	}
}

func TestCompleteOperands(t *testing.T) {
	s := newScript(t)
	text := string(s.running("alpha", "beta").file.Bytes())
	const all = "web alpha=192.0.2.1 beta=192.0.2.2"
	for _, c := range []struct{ text, args, want string }{
		{text, "", all},
		{text, "web", all},
		{text, "shop", "shop"},
		{"", "", ""},
		{strings.Replace(text, "192.0.2.2", "192.0.2", 1), "", "an error"},
	} {
		path := filepath.Join(t.TempDir(), "cluster.conf")
		if err := os.WriteFile(path, []byte(c.text), 0o644); err != nil {
			t.Fatal(err)
		}
		args, err := completeOperands(path, strings.Fields(c.args))
		got := strings.Join(args, " ")
		if err != nil {
			got = "an error"
		}
		if got != c.want {
			t.Errorf("%q with the file %q: got %q (%v), want %q", c.args, c.text, got, err, c.want)
		}
	}
}
