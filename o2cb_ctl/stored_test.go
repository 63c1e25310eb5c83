// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/nbd/key"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A storedFormat is a sample in package stored, and its reader.
type storedFormat struct {
	sample string
	// read describes the content of the sample.
	read func(t *testing.T, sample string) string
	want string
	// folder replaces read and want for a reader that this package cannot call. Its stored_test.go reads the sample.
	folder string
}

func storedFormats() []storedFormat {
	return []storedFormat{
		{sample: "92f11b0/definition", read: readStoredDefinition, want: storedDefinition},

		{sample: "8461857/clinit", folder: "init/clinit"},
		{sample: "8461857/verdict", read: readStoredResets, want: "2027-01-05 14:39:27: this node has lost its network"},
		{sample: "8461857/cltab", read: readStoredTable, want: storedFirstTable},
		{sample: "8461857/clnbd.conf", read: readStoredDisks, want: storedDisks},
		{sample: "8461857/hanfs", folder: "init/hanfs"},
		{sample: "8461857/hanfs-state", folder: "init/hanfs"},

		{sample: "c16a974/clinit", folder: "init/clinit"},
		{sample: "c16a974/cltab", read: readStoredTable, want: storedTableWithCheck},
		{sample: "c16a974/clnbd.conf", read: readStoredDisks, want: storedDisksWithKey},
		{sample: "c16a974/clnbd.key", read: readStoredKey, want: "TLS until 2127-01-05"},
		{sample: "c16a974/hanfs", folder: "init/hanfs"},
		{sample: "c16a974/hanfs-state", folder: "init/hanfs"},

		{sample: "e525375/fence-file", folder: "libo2cb/internal/fenceagent"},
		{sample: "e525375/key", folder: "libo2cb/internal/fencing/keys"},
		{sample: "e525375/fence-note", read: readStoredBlock, want: "node 1, valid true, generation 0; fence by 2 at 1798000070 of 1122334455667788, cause 2; shutdowns map[]"},
		{sample: "e525375/fenced", read: readStoredFences, want: "beta by gamma at 1798000070, cause command, last heartbeat 1798000000"},
		{sample: "e525375/reservation", folder: "init/clnbd/internal/gate"},
		{sample: "e525375/guest", folder: "internal/libvirt/guestdisk"},
		{sample: "e525375/cltab", read: readStoredTable, want: storedTableWithGuest},

		{sample: "2d6f76d/cltab", read: readStoredTable, want: storedTableWithServices},
		{sample: "2d6f76d/clinit", folder: "init/clinit"},
		{sample: "2d6f76d/guest", folder: "internal/libvirt/guestdisk"},
		{sample: "2d6f76d/hanfs-state", folder: "init/hanfs"},
		{sample: "2d6f76d/settings", read: readStoredRecipient, want: "root@example.org"},
		{sample: "2d6f76d/told", folder: "o2cb_ctl/internal/notify"},

		{sample: "2c7083c/clinit", folder: "init/clinit"},
		{sample: "2c7083c/shutdown-note", read: readStoredBlock, want: "node 0, valid true, generation 0; fence by 0 at 0 of 0, cause 0; shutdowns map[0:1798000003]"},
		{sample: "2c7083c/marks", folder: "libo2dlm/internal/claim"},

		{sample: "a765c17/clinit", folder: "init/clinit"},
		{sample: "a765c17/heartbeats", folder: "libo2cb/internal/hbrecord"},
		{sample: "a765c17/mounts", read: readStoredMounts, want: "pending: /srv/data false, /srv/other true"},
		{sample: "a765c17/boot", folder: "o2cb_ctl/internal/notify"},

		{sample: "3700c06/once", folder: "internal/dlmfs"},
		{sample: "4b8674f/once", folder: "internal/dlmfs"},
		{sample: "5ae949f/once", folder: "internal/dlmfs"},

		{sample: "86a7ab5/clients", folder: "init/clnbd/internal/rootport"},
		{sample: "e3e4808/hanfs-served", folder: "init/hanfs"},
		{sample: "a95a248/unchecked", read: readStoredMark, want: "marked true"},

		{sample: "3550111/local-data", folder: "init/clinit"},
		{sample: "3550111/restart-policies", folder: "init/clinit/internal/container"},
	}
}

// TestStoredFormats: what users have stored with any release opens whole. If this test fails, write a migration.
func TestStoredFormats(t *testing.T) {
	t.Parallel()
	var listed []string
	for _, f := range storedFormats() {
		listed = append(listed, f.sample)
		t.Run(f.sample, func(t *testing.T) {
			if f.read != nil {
				if got := f.read(t, f.sample); got != f.want {
					t.Errorf("got\n%s\nwant\n%s", got, f.want)
				}
				return
			}
			source, err := os.ReadFile(filepath.Join("..", f.folder, "stored_test.go"))
			fixture.Must(t, err)
			if !strings.Contains(string(source), strconv.Quote(f.sample)) {
				t.Errorf("%s/stored_test.go does not read this sample", f.folder)
			}
		})
	}
	slices.Sort(listed)
	if samples := stored.Samples(t); !slices.Equal(samples, listed) {
		t.Errorf("internal/testutil/stored has the samples\n%q\nand storedFormats lists\n%q", samples, listed)
	}
}

func unpackStored(t *testing.T, sample string) (root string) {
	root = t.TempDir()
	stored.Unpack(t, sample, root)
	return root
}

func readStoredDefinition(t *testing.T, sample string) string {
	var results []string
	for _, name := range []string{"web.toml", "web.json"} {
		d, findings := definition.Read(name, []byte(stored.Read(t, sample+"/"+name)))
		fixture.Must(t, findings.Err())
		for _, c := range d.Clusters {
			text := fmt.Sprintf("%s %s, threshold %d, %v %v %v", c.Name, c.Mode(), c.Timing.DeadThreshold,
				c.Timing.IdleTimeout, c.Timing.KeepaliveDelay, c.Timing.ReconnectDelay)
			for _, r := range c.Regions {
				text += "\nregion " + r.Name
			}
			for _, n := range c.Nodes {
				text += fmt.Sprintf("\nnode %d %s %s:%d", n.Number, n.Name, n.Address, n.Port)
			}
			results = append(results, text)
		}
	}
	return strings.Join(slices.Compact(results), "\n")
}

func readStoredTable(t *testing.T, sample string) string {
	table, findings := cltab.Parse("cltab", stored.Read(t, sample))
	if len(findings) > 0 {
		t.Error(findings)
	}
	return fmt.Sprintf("cluster %v, boot %v\n%s", table.Cluster, table.Boot, table)
}

func readStoredDisks(t *testing.T, sample string) string {
	f, findings := config.Parse("clnbd.conf", stored.Read(t, sample))
	fixture.Must(t, findings.Err())
	return fmt.Sprintf("%v\n%v", f.Servers, f.Clients)
}

func readStoredKey(t *testing.T, sample string) string {
	k, err := key.Parse(stored.Read(t, sample))
	fixture.Must(t, err)
	return "TLS until " + k.Expires().UTC().Format(time.DateOnly)
}

func readStoredResets(t *testing.T, sample string) string {
	reasons, err := reset.Read(fixture.FileIn(t, t.TempDir(), "verdict", stored.Read(t, sample)))
	if err != nil || len(reasons) != 1 {
		t.Fatal(reasons, err)
	}
	return reasons[0].Time.Format(time.DateTime) + ": " + reasons[0].Why
}

func readStoredMark(t *testing.T, sample string) string {
	since := reset.UncheckedAt(unpackStored(t, sample)).Since("A7A5E4B944A54D979E5E86FAC376BB7D", 1799543020)
	return fmt.Sprint("marked ", !since.IsZero())
}

func readStoredFences(t *testing.T, sample string) string {
	events, err := fence.Past(unpackStored(t, sample))
	if err != nil || len(events) != 1 {
		t.Fatal(events, err)
	}
	e := events[0]
	return fmt.Sprintf("%s by %s at %d, cause %s, last heartbeat %d", e.Node, e.By, e.Time.Unix(), e.Cause, e.LastBeat.Unix())
}

// readStoredBlock reads a heartbeat block, and the notes in it.
func readStoredBlock(t *testing.T, sample string) string {
	disk := strings.NewReader(strings.Repeat("\x00", 4096) + stored.Read(t, sample))
	var v volume.Volume
	v.Area = cluster.Area{StartBlock: 8, Blocks: 1, BlockBytes: 512}
	slots, err := volume.ReadSlots(disk, v.Area)
	if err != nil || len(slots) != 1 {
		t.Fatal(slots, err)
	}
	shutdowns, err := v.ShutdownNotes(disk)
	fixture.Must(t, err)
	s := slots[0]
	return fmt.Sprintf("node %d, valid %t, generation %x; fence by %d at %d of %x, cause %d; shutdowns %v",
		s.Node, s.Valid, s.Generation, s.Fence.By, s.Fence.Time, s.Fence.Generation, s.Fence.Cause, shutdowns)
}

func readStoredRecipient(t *testing.T, sample string) string {
	s, findings := settings.Parse("o2cb", []byte(stored.Read(t, sample)))
	fixture.Must(t, findings.Err())
	return s.Notify
}

func readStoredMounts(t *testing.T, sample string) string {
	root := unpackStored(t, sample)
	pending := func(path string) bool { return latemount.MountPoint{Root: root, Path: path}.Pending() }
	return fmt.Sprintf("pending: /srv/data %t, /srv/other %t", pending("/srv/data"), pending("/srv/other"))
}

// The expected contents of the longer samples.
const (
	storedDefinition = `web global, threshold 61, 1m0s 3s 4s
region 0123456789ABCDEF0123456789ABCDEF
node 0 alpha 192.0.2.1:7777
node 7 beta 192.0.2.2:7778`

	storedFirstTable = `cluster [], boot map[db:run web:run]
:::boot:web=run
:::boot:db=run
:::timeout:db/stop=90
web:disk:run,test:test:mountpoint -q /srv
web:nginx:run,:respawn:unit:nginx.service
db:start:run,:wait:/usr/local/sbin/dbctl start
db:stop:stop,:wait:/usr/local/sbin/dbctl stop
`

	storedDisks = `[server data 10809 /srv/data.img --allow 192.0.2.1,192.0.2.2]
[client data /dev/nbd0 192.0.2.9,198.51.100.9 10809]`

	storedTableWithCheck = `cluster [], boot map[db:run web:run]
:::check:web=http://127.0.0.1/
:::boot:web=run
:::boot:db=run
:::timeout:db/stop=90
web:disk:run,test:test:mountpoint -q /srv
web:nginx:run,:respawn:unit:nginx.service
db:start:run,:wait:/usr/local/sbin/dbctl start
db:stop:stop,:wait:/usr/local/sbin/dbctl stop
`

	storedDisksWithKey = `[server data 10809 /srv/data.img --allow 192.0.2.1,192.0.2.2 --tls /etc/clnbd.key]
[client data /dev/nbd0 192.0.2.9,198.51.100.9 10809 --tls /etc/clnbd.key]`

	storedTableWithGuest = `cluster [vm1], boot map[vm1:run]
:::guest:vm1=/srv/data/vm1.xml
db:fs:run,:ocf:heartbeat:Filesystem --interval=20s --timeout=40s device="/dev/shop/db" directory="/srv/db" fstype=ext4
`

	storedTableWithServices = `cluster [db shop], boot map[db:run proxy:run shop:run]
:::service:db
:::address:db=192.0.2.81
:::service:shop
:::timeout:shop/stop=90
:::with:shop=db
:::after:shop=db
:::boot:proxy=run
db:fs::ocf:heartbeat:Filesystem device=/dev/sdc1 directory=/srv/db fstype=ext4
db:server::ocf:heartbeat:pgsql pgdata=/srv/db/data
shop:start:run,:wait:/usr/local/sbin/shopctl start
shop:stop:stop,:wait:/usr/local/sbin/shopctl stop
proxy:nginx:run,:respawn:unit:nginx.service
`
)
