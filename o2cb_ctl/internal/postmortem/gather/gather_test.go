// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
)

func makeRoot(t *testing.T, files map[string]string) (root string) {
	t.Helper()
	root = t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// TestRecords: the parts of a record are joined, the oldest line first, and the name has the time.
func TestRecords(t *testing.T) {
	at := time.Unix(1798085000, 0)
	for name, files := range map[string]map[string]string{
		"ACPI": {"sys/fs/pstore/dmesg-erst-7722716270000000001": "Panic#1 Part1\n<4>[    2.0] b\n"},
		"UEFI, in two parts": {
			"sys/fs/pstore/dmesg-efi_pstore-179808500001001": "Panic#1 Part1\n<4>[    2.0] b\n",
			"sys/fs/pstore/dmesg-efi_pstore-179808500002001": "Panic#1 Part2\n<4>[    1.0] a\n",
		},
		"moved by systemd":         {"var/lib/systemd/pstore/7722716270000000001/dmesg.txt": "Panic#1 Part1\n<4>[    2.0] b\n"},
		"moved from UEFI":          {"var/lib/systemd/pstore/1798085000/001/dmesg.txt": "Panic#1 Part1\n<4>[    2.0] b"},
		"beside what has no words": {"sys/fs/pstore/dmesg-erst-7722716270000000001": "Panic#1 Part1\n<4>[    2.0] b\n", "sys/fs/pstore/console-ramoops-0": "x", "sys/fs/pstore/dmesg-erst-2.enc.z": "\x00"},
	} {
		got := pstoreRecords(makeRoot(t, files))
		if len(got) != 1 || got[0].Time.Sub(at).Abs() > time.Minute || !strings.HasSuffix(got[0].Text, "[    2.0] b\n") || strings.Contains(got[0].Text, "] a") != strings.Contains(name, "two") {
			t.Errorf("%s: %v", name, got)
		}
	}
	if got := pstoreRecords(t.TempDir()); got != nil {
		t.Errorf("without a store: %v", got)
	}
}

// TestTwoResets: the records of two boots have the same id, and stay two records.
func TestTwoResets(t *testing.T) {
	got := pstoreRecords(makeRoot(t, map[string]string{
		"sys/fs/pstore/dmesg-efi_pstore-179808500001001": "Panic#1 Part1\nb\n",
		"sys/fs/pstore/dmesg-efi_pstore-179808500102001": "Panic#1 Part2\na\n",
		"sys/fs/pstore/dmesg-efi_pstore-179809500001001": "Panic#1 Part1\nc\n",
	}))
	if len(got) != 2 || got[0].Text != "Panic#1 Part2\na\nPanic#1 Part1\nb\n" || got[1].Text != "Panic#1 Part1\nc\n" || got[1].Time.Unix() != 1798095000 {
		t.Errorf("%q", got)
	}
}

// TestMachine reads everything that a machine can have.
func TestMachine(t *testing.T) {
	root := makeRoot(t, map[string]string{
		"sys/module/pstore/parameters/backend": "erst\n", "proc/self/mountinfo": "30 22 0:25 / /sys/fs/pstore rw - pstore pstore rw\n", "var/log/messages": "Dec 24 04:00:00 beta kernel: x\n",
		"var/lib/clinit/verdict":                    `{"time":"2026-12-24T04:14:15Z","why":"no known connection has answered"}` + "\n",
		"var/crash/202612240414/dmesg.202612240414": "[    9.1] Debian\n", "var/crash/127.0.0.1-2026-12-24-04:14:00/vmcore-dmesg.txt": "[    9.1] Red Hat\n",
		"var/crash/127.0.0.1-2026-12-24-04:14:00/kexec-dmesg.log": "[    1.1] the kernel that saves it\n", "var/crash/202612240414/dump.202612240414": "x",
		"dev/sdb1": "", "dev/disk/by-label/x": "", "dev/disk/by-uuid/x": "",
	})
	for link, to := range map[string]string{"by-label/data": "../../sdb1", "by-uuid/4d8a5930-79f9-4d47-a600-6b8a175ee08f": "../../sdb1"} {
		if err := os.Symlink(to, filepath.Join(root, "dev/disk", link)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", t.TempDir()) // without journalctl
	m, err := Machine(t.Context(), root)
	if err != nil || m.Store != "erst" || m.Labels["4D8A593079F94D47A6006B8A175EE08F"] != "data" || !strings.Contains(m.Journal, "beta kernel") ||
		len(m.Reasons) != 1 || len(m.Dumps) != 2 || strings.Contains(m.Dumps[0].Text+m.Dumps[1].Text, "saves") || m.Reasons[0].Text != "no known connection has answered" {
		t.Errorf("%+v, %v", m, err)
	}
	if got := pstoreBackend(makeRoot(t, map[string]string{"sys/module/pstore/parameters/backend": "erst\n", "proc/self/mountinfo": ""})); got != "" {
		t.Errorf("what is not mounted cannot be read, but counts as %s", got)
	}
}

// TestJournal: journalctl is asked for each boot, and for the last line of any program. It fails for a boot
// that it does not have.
func TestJournal(t *testing.T) {
	bin := makeRoot(t, map[string]string{"journalctl": `#!/bin/sh
case "$*" in
*--boot=-1*--lines=1) echo "1798085001.000000 beta sshd[7]: last";;
*--boot=-1*) echo "1798085000.000000 beta kernel: o2dlm: x";;
*--boot=0*) echo "1798085100.000000 beta kernel: Linux version 6.1";;
*) echo "no such boot" >&2; exit 1;;
esac
`})
	t.Setenv("PATH", bin+":/bin:/usr/bin")
	m, err := Machine(t.Context(), t.TempDir())
	if want := "-- Boot -1 --\n1798085000.000000 beta kernel: o2dlm: x\n1798085001.000000 beta journal[1]: the last entry of this boot\n-- Boot 0 --\n"; err != nil || !strings.HasPrefix(m.Journal, want) {
		t.Errorf("%q, %v", m.Journal, err)
	}
	all := m.Explain()
	if len(all) != 1 || all[0].Cause != postmortem.Silent || all[0].EndTime().Unix() != 1798085001 {
		t.Errorf("%+v", all)
	}
}

// TestServices: why, history and report ask the journal for the lines of each service.
func TestServices(t *testing.T) {
	for _, name := range []string{"o2hbmonitor", "o2cb-fence", "clinit", "clnbd", "watchdog-mux", "sbd", "pacemaker-fenced", "corosync", "watchdog"} {
		if !slices.Contains(journalMatches(), "SYSLOG_IDENTIFIER="+name) {
			t.Errorf("the journal is not asked for %s", name)
		}
	}
}

func TestWitnessMode(t *testing.T) {
	for value, want := range map[string]string{"": "off", "192.0.2.254": "on", "dry-run,192.0.2.254": "dry-run"} {
		root := t.TempDir()
		if err := os.CopyFS(root, fstest.MapFS{"etc/default/o2cb": {Data: []byte("O2CB_KNOWN_CONNECTIONS=" + value + "\n")}}); err != nil {
			t.Fatal(err)
		}
		if got := witnessMode(root); string(got) != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}
