// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFixesOfCheck provokes what hanfs check finds on a machine, and follows its advice. The scripts get the words
// of the advice as $1.
func TestFixesOfCheck(t *testing.T) {
	rig.Soak(t)
	c := start(t, 2, strings.Replace(settings, "GRACE=15", "GRACE=60", 1))
	n := c.Node(0)
	prelude := "set -e; conf=/etc/hanfs/nfs.conf; volume() { mount -t ocfs2 -o sync,commit=1,barrier=1$1 " + c.Disk(0) + " /srv/data; }\n"
	const typed = `eval "$1"`
	for _, f := range []struct{ provoke, advice, follow string }{
		{"", `and type: (.*)`, typed},
		{"rmdir /srv/data/home", `(\S+) is not a directory: mount its volume, or make it`, `mkdir $1`},
		{"umount /srv/data", `not on OCFS2.*: mount the volume`, "volume"},
		{"umount /srv/data; volume ,localflocks", `mount it without that option`, "umount /srv/data; volume"},
		{"umount /srv/data; volume ,ro", `is read-only: mount it with rw`, "umount /srv/data; volume ,rw"},
		{"chmod 777 /srv/data", `: (chmod go-w /srv/data)`, typed},
		{"ln -s /root /srv/data/.hanfs; chown -h nobody /srv/data/.hanfs", `(\S+) is a symbolic link .*: remove the link`, `rm $1`},
		{"echo 'EXPORT=/srv/data/home old.invalid(rw,fsid=0,no_root_squash)' >>$conf; echo hosts: files >/etc/nsswitch.conf",
			`client (\S+) cannot be resolved: add it to DNS or /etc/hosts`, `echo 192.0.2.9 $1 >>/etc/hosts`},
		{"echo 'EXPORT=/srv/data/home 192.0.2.9(rw,fsid=0)' >>$conf", `and (\S+) are one machine.*remove one of the two`, `sed -i /$1/d $conf`},
		{"echo 'EXPORT=/srv/data/home 192.0.2.0/24(rw,fsid=0,sec=krb5)' >>$conf", `needs gssproxy or rpc.svcgssd: start it`, "sed -i /krb5/d $conf"},
		{`printf '[nfsd]\nhost=127.0.0.1\n' >>/etc/nfs.conf`, `with (\S+) the server .* remove that from`, `sed -i /^$1/d /etc/nfs.conf`},
		{"echo ADDRESS=2001:db8::8/64@lo >>$conf; echo 1 >/proc/sys/net/ipv6/conf/lo/disable_ipv6", `IPv6 is off on lo: .* remove (\S+)`, `sed -i "\\|$1|d" $conf`},
		{"mv /usr/sbin/nfsdcld /tmp", `(\S+) is missing: install`, `mv /tmp/nfsdcld $1`},
		{"echo 'EXPORT=/srv/data/home guest(ro,fsid=0)' >>$conf", `write its address in EXPORT`, "sed -i s/guest/192.0.2.7/ $conf"},
		{"hanfs start nfs; sed -i /192.0.2.7/d $conf", `to apply them, type: (hanfs start nfs)`, typed},
		{"echo THREADS=3 >>$conf; echo GRACE=70 >>$conf; sed -i /GRACE=60/d $conf", `applies only after the package has been stopped`, "hanfs stop nfs; hanfs start nfs; hanfs stop nfs"},
		{"sed 's/home/other/; s/.hanfs/.other/; s/100/101/' $conf >/etc/hanfs/other.conf; mkdir /srv/data/other; hanfs start other",
			`already serves NFS: .* or (hanfs stop) with the name of the other package`, `$1 other`},
		{"systemctl enable nfs-server.service", `its own NFS server: type (systemctl disable) --now (\S+)`, `$1 $2`}, // systemd does not run here
	} {
		n.MustShell(prelude + f.provoke)
		said := n.Run("hanfs", "check", "nfs").Stderr
		words := regexp.MustCompile(f.advice).FindStringSubmatch(said)
		if words == nil {
			t.Fatalf("%s: no advice %q in: %s", f.provoke, f.advice, said)
		}
		n.MustRun("sh", append([]string{"-c", prelude + f.follow}, words...)...)
		if r := n.Run("hanfs", "check", "nfs"); r.Status != 0 || r.Stderr != "" {
			t.Fatalf("after %s: status %d: %s", words[0], r.Status, r.Stderr)
		}
	}
}
