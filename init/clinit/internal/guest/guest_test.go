// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// model is a host with one guest. tests/services/vms has the real libvirt.
type model struct {
	qemu, noHook, unnamed bool
	others                []string
	state                 string
	on                    map[string]func(context.Context, *model) error // by command of virsh; the others succeed
	did                   []string
}

func (m *model) virsh(ctx context.Context, args ...string) (string, error) {
	if args[0] == "domstate" {
		return m.state, nil
	}
	m.did = append(m.did, args[0])
	if do := m.on[args[0]]; do != nil {
		return "", do(ctx, m)
	}
	return "", nil
}

func (m *model) pid(string) int {
	if m.qemu {
		return 42
	}
	return 0
}

func (m *model) kill(_ int, signal syscall.Signal) {
	m.did, m.qemu = append(m.did, signal.String()), false
}
func (m *model) protected() bool                                 { return !m.noHook }
func (m *model) definition(string, string) error                 { return nil }
func (m *model) boot(string, string) (*guestlock.Element, error) { return &guestlock.Element{}, nil }
func (m *model) holders(string, string) ([]string, bool, error)  { return m.others, m.qemu, nil }
func (m *model) resolve(string) (string, bool)                   { return "192.0.2.2", !m.unnamed }

func TestActions(t *testing.T) {
	type on = map[string]func(context.Context, *model) error
	ends := func(_ context.Context, m *model) error { m.qemu = false; return nil }
	boots := func(_ context.Context, m *model) error { m.qemu = true; return nil }
	fails := func(context.Context, *model) error { return errors.New("no libvirtd") }
	hangs := func(ctx context.Context, _ *model) error { <-ctx.Done(); return ctx.Err() }
	beta := []string{"beta"}
	for _, test := range []struct {
		name, action   string
		m              model
		job            Job
		did, away, err string
	}{
		{name: "no hook", action: cltab.GuestTest, m: model{noHook: true}, err: "o2cb_ctl libvirt enable"},
		{name: "no hook, but it runs", action: cltab.GuestTest, m: model{noHook: true, qemu: true}},
		{name: "boot", action: cltab.GuestStart, m: model{on: on{"create": boots}}, did: "create"},
		{name: "it has arrived", action: cltab.GuestStart, m: model{qemu: true, others: beta}},
		{name: "it runs elsewhere", action: cltab.GuestStart, m: model{others: beta}, away: "beta"},
		{name: "the hook is gone", action: cltab.GuestStart, m: model{noHook: true}, err: "o2cb_ctl libvirt enable"},
		{name: "QEMU ends at once", action: cltab.GuestStart, did: "create", err: "right after its start"},
		{name: "libvirtd is down", action: cltab.GuestCheck, m: model{qemu: true}},
		{name: "migrated by hand", action: cltab.GuestCheck, m: model{others: beta}, away: "beta"},
		{name: "crashed", action: cltab.GuestCheck, err: "does not run"},
		{name: "power button", action: cltab.GuestStop, m: model{qemu: true, on: on{"shutdown": ends}}, job: Job{Guest: cltab.Guest{StopTimeout: time.Hour}}, did: "shutdown"},
		{name: "no ACPI", action: cltab.GuestStop, m: model{qemu: true, on: on{"destroy": ends}}, did: "destroy"},
		{name: "no libvirtd", action: cltab.GuestStop, m: model{qemu: true, on: on{"destroy": fails}}, did: "destroy terminated"},
		{name: "the cluster is lost", action: cltab.GuestStop, m: model{qemu: true}, job: Job{Aborted: true, Leaves: true}, did: "killed"},
		{name: "it has escaped", action: cltab.GuestStop, m: model{others: beta}, away: "beta"},
		{name: "success", action: cltab.GuestMigrate, m: model{qemu: true, on: on{"migrate": ends}}, did: "migrate", away: "beta"},
		{name: "failure", action: cltab.GuestMigrate, m: model{qemu: true, on: on{"migrate": fails}}, did: "migrate", err: "no libvirtd"},
		{name: "timeout", action: cltab.GuestMigrate, m: model{qemu: true, on: on{"migrate": hangs}}, did: "migrate domjobabort", err: "aborted after"},
		{name: "left paused", action: cltab.GuestMigrate, m: model{qemu: true, state: stateMigrating, on: on{"migrate": fails}}, did: "migrate resume", err: "no libvirtd"},
		{name: "an error after the move", action: cltab.GuestMigrate, m: model{others: beta, on: on{"migrate": fails}}, did: "migrate", away: "beta"},
	} {
		g := guest{Job: test.job, name: "vm1", machine: &test.m, poll: time.Millisecond}
		if g.MigrateTimeout = time.Hour; test.name == "timeout" {
			g.MigrateTimeout = time.Millisecond
		}
		away, err := g.do(t.Context(), test.action, beta)
		if did := strings.Join(test.m.did, " "); did != test.did || away != test.away || (err == nil) != (test.err == "") || !strings.Contains(fmt.Sprint(err), test.err) {
			t.Errorf("%s, %s: did %q, away %q, error %v", test.action, test.name, did, away, err)
		}
	}
}

// TestLongArrival: a start that waits for an incoming migration ends before its own timeout.
func TestLongArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, _ := cltab.Parse("cltab", ":::guest:vm1=/srv/vm1.xml\n")
		start, began := table.Lines[1], time.Now()
		g := guest{Job: Job{Guest: start.Guest}, machine: &model{qemu: true, state: stateMigrating}, poll: time.Second}
		if _, err := g.start(t.Context()); err != nil || time.Since(began) >= start.Timeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

// TestNoResume: a paused guest that the destination may have started stays paused.
func TestNoResume(t *testing.T) {
	m := &model{qemu: true, state: stateMigrating, others: []string{"beta"}}
	if g := (guest{machine: m}); g.settle() || len(m.did) > 0 {
		t.Errorf("did %q", m.did)
	}
}

func TestURI(t *testing.T) {
	for _, test := range []struct {
		set     cltab.Guest
		unnamed bool
		want    string
	}{
		{want: "--desturi qemu+ssh://beta/system?no_tty=1"},
		{unnamed: true, want: "--desturi qemu+ssh://192.0.2.2/system?no_tty=1 --migrateuri tcp://192.0.2.2"},
		{set: cltab.Guest{URI: "qemu+tls://ADDRESS/system", MigrateURI: "tcp://NODE-fast"}, want: "--desturi qemu+tls://192.0.2.2/system --migrateuri tcp://beta-fast"},
	} {
		g := guest{Job: Job{Guest: test.set}, machine: &model{unnamed: test.unnamed}}
		if got := strings.Join(g.migration("beta"), " "); !strings.HasSuffix(got, test.want) {
			t.Errorf("%s, want %s", got, test.want)
		}
	}
}

func TestCheck(t *testing.T) {
	const uuid = "<uuid>11111111-2222-4333-8444-555555555555</uuid>"
	const devices = "<devices><emulator>/no/qemu</emulator></devices>"
	for xml, want := range map[string][]string{
		"":                                  {"does not exist"},
		"QFI":                               {"not the XML"},
		"<domain/>":                         {"no <name>", "no <uuid>", "OCFS2"},
		"<domain><uuid>1</uuid></domain>":   {`no <name>; the guest's <uuid> "1"`, "image of vm1"},
		"<domain><name>vm1</name></domain>": {"no <uuid>", "OCFS2"},

		"<domain><name>vm2</name>" + devices + "</domain>": {`defines the guest "vm2"`, "no <uuid>", "OCFS2", "/no/qemu"},
		"<domain><name>vm2</name><uuid>1</uuid></domain>":  {"32 hexadecimal", `defines the guest "vm2"`, "OCFS2"},
		"<domain><name>vm2</name>" + uuid + "</domain>":    {`defines the guest "vm2"`, "OCFS2"},
		"<domain><name>vm1</name>" + uuid + "</domain>":    {"OCFS2"},
	} {
		root := t.TempDir()
		file := filepath.Join(root, "vm1.xml")
		if xml != "" {
			if err := os.WriteFile(file, []byte(xml), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		table, _ := cltab.Parse("cltab", ":::guest:vm1="+file+"\n:::only:vm1=alpha\n")
		findings := Check(root, "alpha", table)
		wantFindings(t, findings, append(want, "no libvirt hook")...)
		wantFindings(t, findings.Errors()[:1], want[0])
		if _, err := (host{guestlock.New(root)}).boot("vm1", file); err == nil || !strings.Contains(err.Error(), want[0]) {
			t.Errorf("%q: the boot returns %v", xml, err)
		}
		if findings := Check(root, "beta", table); len(findings) > 0 {
			t.Errorf("on a node that never runs it: %v", findings)
		}
	}
}

// wantFindings compares each finding with a part of its text.
func wantFindings(t *testing.T, findings conf.Findings, want ...string) {
	t.Helper()
	if !slices.EqualFunc(findings, want, func(f conf.Finding, part string) bool { return strings.Contains(f.Found, part) }) {
		t.Errorf("got %v, want %q", findings, want)
	}
}

func TestRefusedBootHidesOnlyImages(t *testing.T) {
	const uuid = "11111111-2222-4333-8444-555555555555"
	root := t.TempDir()
	var stat unix.Stat_t
	if err := unix.Stat(root, &stat); err != nil {
		t.Fatal(err)
	}
	device := uint64(stat.Dev)
	for name, text := range map[string]string{
		"proc/self/mountinfo": fmt.Sprintf("30 1 %d:%d / %s rw - ocfs2 /dev/sdb rw\n", unix.Major(device), unix.Minor(device), root),
		"vm1.xml": "<domain><name>vm1</name><uuid>" + uuid + "</uuid><devices><emulator>/no/qemu</emulator>" +
			"<disk type='file'><source file='" + root + "/gone'/><target dev='vda'/></disk></devices></domain>",
		".o2cb-guests/" + uuid + "/disks": "{",
	} {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	table, _ := cltab.Parse("cltab", ":::guest:vm1="+root+"/vm1.xml\n")
	wantFindings(t, Check(root, "alpha", table), "could lose data", "/no/qemu", "no libvirt hook")
}

func TestBootAvoidsAsynchronousIO(t *testing.T) {
	root := t.TempDir()
	var stat unix.Stat_t
	if err := unix.Stat(root, &stat); err != nil {
		t.Fatal(err)
	}
	device := uint64(stat.Dev)
	disk := func(file, io string) string {
		return "<disk type='file'><driver cache='none' io='" + io + "'/><source file='" + file + "'/><target dev='" + filepath.Base(file) + "'/></disk>"
	}
	for name, text := range map[string]string{
		"proc/self/mountinfo": fmt.Sprintf("30 1 %d:%d / %s rw - ocfs2 /dev/sdb rw\n", unix.Major(device), unix.Minor(device), root),
		"vm1.xml": "<domain><name>vm1</name><uuid>11111111-2222-4333-8444-555555555555</uuid><devices>" +
			disk(root+"/vda", "native") + disk(root+"/vdb", "io_uring") + disk("/proc/version", "native") + "</devices></domain>",
		"vda": "",
		"vdb": "",
	} {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	doc, err := host{guestlock.New(root)}.boot("vm1", root+"/vm1.xml")
	var got []string
	for _, driver := range doc.All("devices/disk/driver") {
		got = append(got, driver.Attr("io"))
	}
	if want := []string{"threads", "threads", "native"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}
