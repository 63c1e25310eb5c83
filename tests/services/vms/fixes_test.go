// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestFixesOfGuests provokes each finding of clinit check about a guest, and follows its fix. The scripts get the
// words of the fix as $1.
func TestFixesOfGuests(t *testing.T) {
	rig.Soak(t)
	h := virt.Start(t, virt.Debian12, 2)
	n, g := h.Node(0), h.NewGuest(t, "vm1")
	g.Define(t, n)
	n.WriteFile("/etc/cltab", []byte(":::guest:vm1="+g.XML+"\n"), 0o644)
	paths := "set -e; xml=" + g.XML + " image=" + g.Image + "\n"
	const typed, dump = `eval "$1"`, `.*or type: (.*) \[`
	for _, c := range []struct{ provoke, fix, follow string }{
		{"o2cb_ctl libvirt disable", `run (o2cb_ctl libvirt enable)`, typed},
		{"virsh autostart vm1", `run (.*) \[`, typed},
		{"rm $xml", "mount its volume" + dump, typed + `; test $(stat -c %a $xml) = 600`},
		{`sed -i "s|$xml|$image|" /etc/cltab; truncate -s 5M $image`, `name the XML file, not the image`, `sed -i "s|$image|$xml|" /etc/cltab`},
		{"sed -i 's|<name>vm1|<name>vm2|' $xml", `use the same name`, "sed -i 's|<name>vm2|<name>vm1|' $xml"},
		{"sed -i /uuid/d $xml", `add a line (<uuid>)…(</uuid>)`, `sed -i "/<name>/a$1$(cat /proc/sys/kernel/random/uuid)$2" $xml`},
		{`mv $image /var/tmp/image; sed -i "s|$image|/var/tmp/image|" $xml`, `mount the volume, or move the image there`, `mv /var/tmp/image $image; sed -i "s|/var/tmp/image|$image|" $xml`},
		{"mv $image /var/tmp/image", `mount its volume, or move the image to an OCFS2 volume`, "mv /var/tmp/image $image"},
		{"sed -i '\\|</domain>|d' $xml", "correct it" + dump, typed},
		// Where libvirt does not know the guest, the file is its only definition.
		{"virsh undefine vm1; sed -i '\\|</domain>|d' $xml", "correct it" + dump, `if eval "$1"; then false; fi; echo '</domain>' >>$xml`},
	} {
		n.MustShell(paths + c.provoke)
		out := n.Run("clinit", "check").Stdout
		words := regexp.MustCompile("fix: " + c.fix).FindStringSubmatch(out)
		if words == nil {
			t.Fatalf("%s: no fix %q in: %s", c.provoke, c.fix, out)
		}
		n.MustRun("sh", append([]string{"-c", paths + c.follow}, words...)...)
		if out := n.Run("clinit", "check").Stdout; !strings.Contains(out, "/etc/cltab: ok") || strings.Contains(out, "fix: ") {
			t.Fatalf("after %s: %s", words[0], out)
		}
	}
	const asUser = "setpriv --reuid nobody clinit check"
	if out := n.Shell(paths + "chmod 600 $xml; " + asUser).Stdout; !strings.Contains(out, "fix: make the file readable") {
		t.Errorf("as a user: %s", out)
	}
	n.MustShell(paths + "chmod 644 $xml; " + asUser)
}
