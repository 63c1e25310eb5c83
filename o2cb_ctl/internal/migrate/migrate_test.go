// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestRead(t *testing.T) {
	for _, test := range []struct {
		name, text string
		system     string
		table      []string
		known, nfs []string
		left       []string // where: what
	}{
		{"hactl", "# group   level\nmail      start\nweb       3\nweb 4 more\n  # indented\nbatch     stop\nalone\n", "OpenMosix::HA",
			[]string{":::cluster:mail,web,batch", ":::boot:mail=start", ":::boot:web=4", ":::boot:batch=stop"}, nil, nil, []string{"hactl:7: alone"}},
		{"clconf.xml", "<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?>\n<root><!-- ours --><global port=\"9900\"/>\n\t<net_known_connections>\n\t192.0.2.1\n\t192.0.2.999\n\t192.0.2.254 </net_known_connections><a><b>c</b></a></root>",
			"Linuxha.net", nil, []string{"192.0.2.1", "192.0.2.254"}, nil,
			[]string{"clconf.xml /root/global/@port: 9900", "clconf.xml /root/net_known_connections: 192.0.2.999", "clconf.xml /root/a/b: c"}},
		{"clstart.xml", "<clstart_config><timeout>120</timeout><background_startup>no</background_startup></clstart_config>", "Linuxha.net", nil, nil, nil,
			[]string{"clstart.xml /clstart_config/timeout: 120", "clstart.xml /clstart_config/background_startup: no"}},
		{"hanfs.conf", "# legacy\nXFS[0]=\"-o rw 192.0.2.0/24:/srv/home\"\nXFS[1]='/srv/pub' # all\nLOCK_MIGRATION=YES\n", "Serviceguard", nil, nil,
			[]string{"EXPORT=-o rw 192.0.2.0/24:/srv/home", "EXPORT=*:/srv/pub"}, []string{"hanfs.conf:4: LOCK_MIGRATION=YES"}},
		{"package.conf", "PACKAGE_NAME  nfs1\r\nnode_name alpha\r\nnode_name beta\r\nip_address 192.0.2.50\r\nnfs/hanfs_export/XFS \"-o rw *:/srv\"\r\nfs_type ext4\r\n", "Serviceguard",
			[]string{":::cluster:nfs1", ":::prefer:nfs1=alpha,beta"}, nil, []string{"ADDRESS=192.0.2.50", "EXPORT=-o rw *:/srv"}, []string{"package.conf:6: fs_type ext4"}},
		{"shop.conf", "package_name\tshop\nnode_name alpha\nnode_name beta\nauto_run yes\nip_subnet 10.9.0.0\nip_address 10.9.0.21\nip_address 192.0.2.9\n" +
			"service_name till\nservice_cmd \"/opt/shop/till --port 80:81\"\nservice_restart 3\nservice_halt_timeout 300\nservice_name idle\n", "Serviceguard",
			[]string{"shop:till:run,:respawn:/opt/shop/till --port 80:81", ":::stopwait:shop/till=300", ":::address:shop=10.9.0.21/24@eth1", ":::cluster:shop", ":::prefer:shop=alpha,beta", ":::boot:shop=run"},
			nil, nil, []string{"shop.conf:5: ip_subnet 10.9.0.0", "shop.conf:10: service_restart 3", "shop: service_name idle", "shop.conf:7: ip_address 192.0.2.9"}},
		{"shop.sh", "PACKAGE_NAME=shop\nIP[0]=10.9.0.21\nSERVICE_NAME[0]=till\nSERVICE_CMD[0]='/opt/shop/till'\n", "Serviceguard",
			[]string{"shop:till:run,:respawn:/opt/shop/till", ":::address:shop=10.9.0.21/24@eth1", ":::cluster:shop"}, nil, nil, nil},
	} {
		r, err := ReadHere("/old/"+test.name, test.text, []Network{{netip.MustParsePrefix("10.9.0.2/24"), "eth1"}})
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		var left []string
		for _, l := range r.Left {
			left = append(left, l.Where+": "+l.What)
			if l.Why == "" {
				t.Errorf("%s: no word of why %s is left", test.name, l.Where)
			}
		}
		if _, findings := cltab.Parse(test.name, strings.Join(r.Table, "\n")); len(findings.Errors()) > 0 {
			t.Errorf("%s: the table has %v", test.name, findings)
		}
		if r.System != test.system || !slices.Equal(r.Table, test.table) || !slices.Equal(r.Known, test.known) || !slices.Equal(r.NFS, test.nfs) || !slices.Equal(left, test.left) {
			t.Errorf("%s: %+v, left %q", test.name, r, left)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	for _, text := range []string{"", "# nothing\n", "web:a:b:once:true\n", "\x7fELF", `<domain type="kvm"><name>vm1</name></domain>`} {
		if _, err := Read("x", text); !errors.Is(err, ErrUnknown) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := Read("x.xml", "<a><b></a>"); err == nil {
		t.Error("broken XML is read")
	}
	if r, err := Read("clconf.xml", "<a/>b"); err == nil && len(r.Left) != 1 {
		t.Errorf("text behind the last element: %+v", r)
	}
}

// TestApplication: the format of appconf.xml is not public, so the result says what to write instead.
func TestApplication(t *testing.T) {
	r, err := Read("/etc/appconf.xml", "<appconf><global><application>shop</application></global></appconf>")
	if err != nil || len(r.Left) != 1 || !strings.Contains(r.Left[0].Why, ":respawn:COMMAND") {
		t.Errorf("%+v, %v", r, err)
	}
}

// TestSamples: a whole file of each system. What is not taken is listed, and nothing is forgotten.
func TestSamples(t *testing.T) {
	for name, want := range map[string]struct{ taken, left int }{
		"hactl": {4, 0}, "clconf.xml": {2, 1}, "clstart.xml": {0, 4}, "hanfs.conf": {2, 7}, "nfs-package.conf": {4, 14},
	} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		r, err := Read(name, string(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if taken := len(r.Table) + len(r.Known) + len(r.NFS); taken != want.taken || len(r.Left) != want.left {
			t.Errorf("%s: %d taken and %d left, want %+v: %+v", name, taken, len(r.Left), want, r)
		}
	}
}
