// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/copies"
)

func TestTaggedSource(t *testing.T) {
	isDevice := func(path string) bool { return path == "/dev/sdb" || strings.HasPrefix(path, "/dev/disk/") }
	isFolder := func(path string) bool { return path == "/srv" }
	for _, c := range []struct{ command, fstab, want string }{
		{"mount /srv", "UUID=1 /srv ocfs2", "UUID=1"},
		{"mount -a", "LABEL=a /other ocfs2\nLABEL=b /srv auto _netdev", "LABEL=b"},
		{"mount /srv", "/dev/disk/by-label/a /srv ocfs2", "/dev/disk/by-label/a"},
		{"mount /dev/disk/by-uuid/1 /srv -t ocfs2", "", "/dev/disk/by-uuid/1"},
		{"mount LABEL=a /srv", "", "LABEL=a"},
		{"mount /srv", "/dev/sdb /srv ocfs2", ""},
		{"mount /srv", "PARTUUID=1 /srv ocfs2", ""},
		{"mount /dev/sdb /srv", "UUID=1 /srv ocfs2", ""},
		{"mount --source=/dev/sdb", "UUID=1 /srv ocfs2", ""},
		{"mount /dev/disk/by-id/wwn-1 /srv", "UUID=1 /srv ocfs2", ""},
	} {
		l, found := taggedSource(strings.Fields(c.command), fstab.Parse(c.fstab), isDevice, isFolder)
		if l.Source != c.want || found != (c.want != "") {
			t.Errorf("%s with %q: got %q, want %q", c.command, c.fstab, l.Source, c.want)
		}
	}
}

func TestChooseDisk(t *testing.T) {
	given, other := copies.Device{Name: "sdb", Path: "/dev/sdb"}, copies.Device{Name: "sdc", Path: "/dev/sdc"}
	for want, live := range map[string][]copies.Device{
		"":                            {given},
		"nothing shows":               nil,
		"uses /dev/sdc;":              {other},
		"uses /dev/sdb and /dev/sdc;": {given, other},
	} {
		err := chooseDisk(fstab.Line{Source: "LABEL=data"}, given, []copies.Device{other}, live)
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || isTransient(err)) {
			t.Errorf("with %v live: %v", live, err)
		}
	}
}
