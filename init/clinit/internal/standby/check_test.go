// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestCheck(t *testing.T) {
	t.Setenv("OCF_ROOT", t.TempDir())
	programs := t.TempDir() // the check only looks for ip, and this machine may lack it
	fixture.Link(t, programs, map[string]string{"ip": "/bin/true"})
	t.Setenv("PATH", os.Getenv("PATH")+":"+programs)
	for _, c := range []struct{ name, lines, what, fix string }{
		{"all is there", "web:a:run,:respawn:while sleep 1; do :; done\nweb:t:test:test:mountpoint -q /\n:::address:web=192.0.2.9/24@lo", "", ""},
		{"a program", "web:a:run,:respawn:A=1 exec no-such-server -x", "no-such-server is missing on beta", "on beta, install what the line web:a needs"},
		{"a path", "web:a:stop,:wait:/opt/no/such stop", "/opt/no/such is missing on beta", "web:a"},
		{"a file that cannot be executed", "web:a:run,:respawn:/etc/passwd", "/etc/passwd is missing on beta", "web:a"},
		{"an optional program", "web:a:run,:wait:no-such-server || true", "", ""},
		{"a function", "web:a:run,:wait:serve () { true; }; serve", "", ""},
		{"its own PATH", "web:a:run,:wait:PATH=/opt/bin no-such-server", "", ""},
		{"a line that is off", "web:a:run,:off:no-such-server", "", ""},
		{"a node that must not run it", "web:a:run,:respawn:no-such-server\n:::only:web=alpha", "", ""},
		{"a group of this node", "web:a:run,:once:true\nown:a:run,:respawn:no-such-server", "", ""},
		{"a program on the group's own disk", "web:m:run,:wait:mount /dev/sdc1 /srv/web\nweb:a:run,:respawn:/srv/web/bin/server", "", ""},
		{"or on that of its leader", "db:m:run,:wait:mount /srv/db\nweb:a:run,:respawn:/srv/db/server\n:::cluster:db\n:::with:web=db", "", ""},
		{"but not in /usr", "web:m:run,:wait:mount /srv/web\nweb:a:run,:respawn:/usr/bin/no-such", "/usr/bin/no-such is missing on beta", "web:a"},
		{"a mount explains a missing program", "web:a:run,:respawn:/etc/ssl/server\nweb:t:test:test:mountpoint -q /etc/ssl/", "/etc/ssl is not mounted on beta", "type mount /etc/ssl"},
		{"a mount after the test", "web:m:run,:wait:mount --bind /etc/ssl/x /var/www\nweb:t:test:test:mountpoint -q /etc/ssl", "/etc/ssl is not mounted on beta", "mount"},
		{"a mount of the leader", "db:m:run,:wait:mount /etc/ssl\nweb:t:test:test:mountpoint -q /etc/ssl\n:::cluster:db\n:::with:web=db", "", ""},
		{"a level that is not in use", "web:a:run,:once:true\nweb:b:backup,:once:no-such-server\n:::boot:web=run", "", ""},
		{"a test of a service", "web:a::once:true\nweb:t:test,:test:test $CLINIT_GROUP != web\n:::service:web", "the test in cltab:2 fails on beta", "that line"},
		{"a test that passes", "web:a::once:true\nweb:t:test,:test:true\n:::service:web", "", ""},
		{"a test of another group", "web:a:run,:once:true\nweb:t:test,:test:false", "", ""},
		{"a test that needs its leader", "db:a::once:true\nweb:a::once:true\nweb:t:test,:test:false\n:::service:web,db\n:::with:web=db", "", ""},
		{"an interface", "web:a:run,:once:true\n:::address:web=192.0.2.9/24@nosuch0", "the interface nosuch0 is missing on beta", "address of group web"},
		{"a network", "web:a:run,:once:true\n:::address:web=2001:db8:dead::9", "an interface in the network of 2001:db8:dead::9 is missing on beta", "address of group web"},
		{"an agent", "web:a:run,:ocf:heartbeat:Dummy", "on beta, cltab:1: the agent heartbeat:Dummy, which is not installed", "resource-agents"},
		{"a guest", ":::guest:web=/no/such.xml", "/no/such.xml does not exist", "mount its volume"},
		{"an NFS package", "web:a:run,:wait:/bin/sh -c true\nweb:b:run,:wait:hanfs start no-such-package || true", "no-such-package.conf", "on beta, "},
	} {
		found := Check(t.Context(), Request{Node: "beta", Path: "cltab", Text: c.lines + "\n:::cluster:web\n"}).Obstacles
		if o := found["web"]; (len(found) == 0) != (c.what == "") || !strings.Contains(o.Found, c.what) || !strings.Contains(o.Fix, c.fix) {
			t.Errorf("%s: %+v, want %q and %q", c.name, found, c.what, c.fix)
		} else if o.Found != "" && o.Code == "" {
			t.Errorf("%s has no code: %+v", c.name, o)
		}
	}
}

// TestPrivate: every user can read the report. It names a missing program, but no other word of a command.
func TestPrivate(t *testing.T) {
	for command, want := range map[string]string{
		"/opt/shop/server -pSECRET": "/opt/shop/server is missing on beta",
		"shop-server -pSECRET":      "shop-server is missing on beta",
		"PASSWORD= SECRET shop":     "beta lacks what cltab:1 needs",
	} {
		text := "web:a:run,:respawn:" + command + "\n:::cluster:web\n"
		o := Check(t.Context(), Request{Node: "beta", Path: "cltab", Text: text, Private: true}).Obstacles["web"]
		if o.Found != want || strings.Contains(o.Fix, "SECRET") {
			t.Errorf("%s: %+v", command, o)
		}
	}
}

// TestPrivateDefinitions: the check makes the definition of a guest private, and no other file that the table names.
func TestPrivateDefinitions(t *testing.T) {
	const definition = "<domain><name>vm1</name><uuid>0b0a4e8e-4f4b-4a55-9d0e-3c1f6f0f7a11</uuid></domain>"
	for text, want := range map[string]os.FileMode{definition: 0o600, "<other/>": 0o644} {
		file := filepath.Join(t.TempDir(), "vm1.xml")
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chmod(file, 0o644)); err != nil {
			t.Fatal(err)
		}
		Check(t.Context(), Request{Node: "beta", Path: "cltab", Text: ":::guest:vm1=" + file + "\n", Private: true})
		if info, err := os.Stat(file); err != nil || info.Mode() != want {
			t.Errorf("%s: got %v, %v, want %v", text, info.Mode(), err, want)
		}
	}
}

func TestVolumes(t *testing.T) {
	const (
		listed  = "/dev/sdb1 /srv/data ocfs2 _netdev 0 0\n"
		bind    = "/srv/data/www /var/www none bind,_netdev 0 0\n"
		mounted = "30 1 8:17 / /srv/data rw - ocfs2 /dev/sdb1 rw\n"
		bound   = "31 1 8:17 /www /var/www rw - ocfs2 /dev/sdb1 rw\n"
	)
	for _, c := range []struct{ name, fstab, mounts, missing string }{
		{"no volume", "/dev/sda1 / ext4 defaults\n", "", ""},
		{"mounted", listed, mounted, ""},
		{"not mounted", listed, "", "/srv/data"},
		{"a second volume", listed + "/dev/sdc1 /srv/more ocfs2 nofail\n", mounted, "/srv/more"},
		{"noauto", "/dev/sdb1 /srv/data ocfs2 noauto\n", "", ""},
		{"an automount", "/dev/sdb1 /srv/data ocfs2 x-systemd.automount\n", "29 1 0:40 / /srv/data rw - autofs systemd-1 rw\n", ""},
		{"a link", "/dev/sdb1 /link ocfs2 _netdev\n", mounted, ""},
		{"read-only", listed, "30 1 8:17 / /srv/data ro - ocfs2 /dev/sdb1 ro\n", ""},
		{"a bind mount", listed + bind, mounted + bound, ""},
		{"only the bind mount", listed + bind, bound, "/srv/data"},
		{"no bind mount", listed + bind, mounted, "/var/www"},
		{"no bind mount through a link", listed + "/link/www /var/www none bind\n", mounted, "/var/www"},
		{"a bind mount of the local disk", listed + bind, mounted + "31 1 8:1 /srv/data/www /var/www rw - ext4 /dev/sda1 rw\n", "/var/www"},
		{"a bind mount of something else", listed + "/srv/database /var/www none bind\n", mounted, ""},
		{"a bind mount with noauto", listed + "/srv/data/www /var/www none bind,noauto\n", mounted, ""},
	} {
		root := fixture.Lay(t, map[string]string{"etc/fstab": c.fstab, "proc/self/mountinfo": c.mounts, "proc/filesystems": ""}, nil)
		if err := os.Symlink("srv/data", root+"/link"); err != nil {
			t.Fatal(err)
		}
		if err := testVolumes(t.Context(), root); c.missing == "" && err != nil || c.missing != "" && fmt.Sprint(err) != c.missing+" is not mounted" {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// TestSums: only the files count that clbuild copies, and that the node's own groups use.
func TestSums(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"/etc/clinit/vm1.xml", "/etc/clinit/other.xml", "/etc/libvirt/qemu/vm2.xml", "/srv/vm3.xml", "/etc/hanfs/home.conf", "/etc/hanfs/unused.conf"} {
		if err := os.MkdirAll(filepath.Dir(root+name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+name, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const text = `:::guest:vm1=/etc/clinit/vm1.xml
:::guest:vm2=/etc/libvirt/qemu/vm2.xml
:::guest:vm3=/srv/vm3.xml
:::guest:vm4=/etc/clinit/missing.xml
nfs:a:run,:wait:hanfs start home
nfs:b:run,:wait:hanfs start missing
`
	own, _ := cltab.Parse("cltab", text)
	want := map[string]string{"the definition of vm1": board.Sum("/etc/clinit/vm1.xml"), "/etc/hanfs/home.conf": board.Sum("/etc/hanfs/home.conf")}
	if got := sums(root, text+":::guest:other=/etc/clinit/other.xml\n", own); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestAddressNeedsIP: without ip(8), a move would stop the service and then fail.
func TestAddressNeedsIP(t *testing.T) {
	table, _ := cltab.Parse("cltab", "web:a:run,:once:true\n:::address:web=192.0.2.9/24@lo\n")
	var programs []string
	for _, l := range table.Lines {
		if program, fix := neededProgram(l); strings.Contains(fix, "iproute2") {
			programs = append(programs, program)
		}
	}
	if len(programs) != 1 || programs[0] != "ip" {
		t.Errorf("the address needs %q", programs)
	}
}
