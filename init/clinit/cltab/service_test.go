// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"slices"
	"strings"
	"testing"
)

// short is what clinit add writes.
const short = `:::service:site
site:nginx::respawn:unit:nginx.service
site:fs::ocf:heartbeat:Filesystem device=/dev/sdc1 directory=/srv/db fstype=ext4
site:up::wait:docker compose -f /srv/data/c.yml up -d
site:down:stop,:wait:docker compose -p shop down
site:data:test,:test:test -d /srv/data/www
:::address:site=192.0.2.80
:::check:site=http://192.0.2.80/
`

func tagsAt(table *Table, level string) string {
	var tags []string
	for _, l := range table.Lines {
		if l.Levels.Has(level) {
			tags = append(tags, l.Tag)
		}
	}
	return strings.Join(tags, " ")
}

// TestService: the setting implies the cluster, the boot, the level and the volumes, wherever it stands.
func TestService(t *testing.T) {
	setting, rest, _ := strings.Cut(short, "\n")
	for _, text := range []string{short, rest + setting, short + ":::cluster:site\n" + setting} {
		table := mustParse(t, text)
		if !slices.Equal(table.Cluster, []string{"site"}) || table.Boot["site"] != "run" {
			t.Errorf("cluster %q, boot %q", table.Cluster, table.Boot)
		}
		for level, want := range map[string]string{
			"run":  "volumes:fstab address:192.0.2.80 nginx fs up monitor:fs check:http",
			"test": "volumes:fstab data stop:fs no-address:192.0.2.80",
			"stop": "down stop:fs no-address:192.0.2.80",
			"r":    "stop:fs no-address:192.0.2.80",
		} {
			if got := tagsAt(table, level); got != want {
				t.Errorf("level %s has %q, want %q", level, got, want)
			}
		}
		checkPrinted(t, text)
	}
	if table := mustParse(t, ":::boot:site=stop\n"+short); table.Boot["site"] != "stop" {
		t.Errorf("the setting boot is ignored: %q", table.Boot)
	}
	if got := tagsAt(mustParse(t, short+"site:disk:test,:test:mountpoint -q /srv/data"), "test"); strings.Contains(got, VolumesTag) {
		t.Errorf("a group that tests its mount point needs all volumes: %s", got)
	}
	const guest = ":::guest:vm1=/srv/vm1.xml\n"
	if got, want := mustParse(t, guest+":::service:vm1"), mustParse(t, guest); !slices.Equal(got.Lines, want.Lines) || !slices.Equal(got.Cluster, want.Cluster) {
		t.Errorf("the setting changes a guest: %q", got.Lines)
	}
}

// TestMisspeltService: one finding has the right line, and the group counts as down until then.
func TestMisspeltService(t *testing.T) {
	for _, line := range []string{":::servcie:site", ":::services:site", "::::service:site", ":::service\u00a0:site", ":::service:stie", ":::service:Site", `:::service:"site"`} {
		table, findings := Parse("cltab", strings.Replace(short, ":::service:site", line, 1))
		if len(findings) != 1 || findings[0].Code != CodeUnclear || !strings.HasPrefix(findings[0].Mend, "write :::service:site;") || findings.ErrPermissive() != nil {
			t.Errorf("%s: %v", line, findings)
		}
		if table.Unclear("site") == "" || table.Boot["site"] != "run" {
			t.Errorf("%s: unclear %q, boot %q", line, table.Unclear("site"), table.Boot)
		}
	}
}

// TestShortAddress: the line passes on what the table names, and nothing else.
func TestShortAddress(t *testing.T) {
	for text, want := range map[string][2]string{"192.0.2.9": {"192.0.2.9"}, "192.0.2.9/24": {"192.0.2.9/24"}, "192.0.2.9@eth0": {"192.0.2.9", "eth0"},
		"2001:DB8::9": {"2001:db8::9"}, "fe80::9/64@eth0": {"fe80::9/64", "eth0"}} {
		if prefix, link := mustParse(t, "web:a:1:once:true\n:::address:web="+text).Lines[0].Address(); [2]string{prefix, link} != want {
			t.Errorf("%s: got %q and %q", text, prefix, link)
		}
	}
	table := mustParse(t, short+":::service:db\ndb:a::once:true\n:::address:db=192.0.2.80/24@eth0")
	if findings := table.CheckAddresses(nil); len(findings) != 1 {
		t.Errorf("an address in two groups: %v", findings)
	}
}

func TestSyntax(t *testing.T) {
	for setting, want := range map[string]int{"cluster:web": 0, "local:web": 0, "address:web=192.0.2.9/24@eth0": 0,
		"service:web": 1, "address:web=192.0.2.9/24": 1, "address:web=192.0.2.9@eth0": 1} {
		if got := mustParse(t, "web:a:run,:once:true\n:::"+setting).Syntax(); got != want {
			t.Errorf("%s: got %d", setting, got)
		}
	}
}
