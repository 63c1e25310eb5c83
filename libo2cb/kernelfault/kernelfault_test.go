// SPDX-License-Identifier: Apache-2.0

package kernelfault

import (
	"runtime"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// versions are texts as distributions print them. faults has an answer for each of the
// first five of the table, which can hang or fence a cluster: "y" for a kernel that has
// it, "?" for one that may, "n" for one that does not.
var versions = []struct{ release, version, signature, is, faults string }{
	// Debian: /proc/version has the stable version, beside that of the compiler.
	{"4.19.0-27-amd64", "Linux version 4.19.0-27-amd64 (debian-kernel@lists.debian.org) (gcc version 8.3.0 (Debian 8.3.0-6)) #1 SMP PREEMPT_DYNAMIC Debian 4.19.316-1 (2024-06-25)", "", "4.19.316", "nnn??"},
	{"5.10.0-13-amd64", "Linux version 5.10.0-13-amd64 (debian-kernel@lists.debian.org) (gcc-10 (Debian 10.2.1-6) 10.2.1 20210110, GNU ld (GNU Binutils for Debian) 2.35.2) #1 SMP PREEMPT_DYNAMIC Debian 5.10.106-1 (2022-03-17)", "", "5.10.106", "yny??"},
	{"5.10.0-32-amd64", "Linux version 5.10.0-32-amd64 (debian-kernel@lists.debian.org) (gcc-10 (Debian 10.2.1-6) 10.2.1 20210110, GNU ld (GNU Binutils for Debian) 2.35.2) #1 SMP PREEMPT_DYNAMIC Debian 5.10.223-1 (2024-08-10)", "", "5.10.223", "nnn??"},
	{"6.1.0-18-amd64", "Linux version 6.1.0-18-amd64 (debian-kernel@lists.debian.org) (gcc-12 (Debian 12.2.0-14) 12.2.0, GNU ld (GNU Binutils for Debian) 2.40) #1 SMP PREEMPT_DYNAMIC Debian 6.1.76-1 (2024-02-01)", "", "6.1.76", "nnnny"},
	{"6.1.0-58-amd64", "Linux version 6.1.0-58-amd64 (debian-kernel@lists.debian.org) (gcc-12 (Debian 12.2.0-14) 12.2.0, GNU ld (GNU Binutils for Debian) 2.40) #1 SMP PREEMPT_DYNAMIC Debian 6.1.194-1 (2026-11-30)", "", "6.1.194", "nnnnn"},
	{"6.12.9+bpo-amd64", "Linux version 6.12.9+bpo-amd64 (debian-kernel@lists.debian.org) (gcc-12 (Debian 12.2.0-14) 12.2.0, GNU ld (GNU Binutils for Debian) 2.40) #1 SMP PREEMPT_DYNAMIC Debian 6.12.9-1~bpo12+1 (2025-01-19)", "", "6.12.9", "nnnny"},
	{"6.12.57+deb13-amd64", "Linux version 6.12.57+deb13-amd64 (debian-kernel@lists.debian.org) (x86_64-linux-gnu-gcc-14 (Debian 14.2.0-19) 14.2.0, GNU ld (GNU Binutils for Debian) 2.44) #1 SMP PREEMPT_DYNAMIC Debian 6.12.57-1 (2025-11-05)", "", "6.12.57", "nnnny"},
	{"6.6.31+rpt-rpi-v8", "Linux version 6.6.31+rpt-rpi-v8 (serge@raspberrypi.com) (gcc-12 (Debian 12.2.0-14) 12.2.0) #1 SMP PREEMPT Debian 1:6.6.31-1+rpt1 (2024-05-29)", "", "6.6.31", "nnnn?"},
	{"6.1.0-18-amd64", "", "", "6.1~", "nnnn?"},
	// Ubuntu: /proc/version_signature has it; a container may not.
	{"5.4.0-110-generic", "Linux version 5.4.0-110-generic (buildd@lcy02-amd64-054) (gcc version 9.4.0 (Ubuntu 9.4.0-1ubuntu1~20.04.1)) #124-Ubuntu SMP Thu Apr 14 19:46:19 UTC 2022", "Ubuntu 5.4.0-110.124-generic 5.4.181", "5.4.181", "nny??"},
	{"5.4.0-1103-aws", "", "Ubuntu 5.4.0-1103.111-aws 5.4.241", "5.4.241", "nnn??"},
	{"5.15.0-43-generic", "", "Ubuntu 5.15.0-43.46-generic 5.15.39", "5.15.39", "yny??"},
	{"5.15.0-91-generic", "", "Ubuntu 5.15.0-91.101-generic 5.15.131", "5.15.131", "nnn??"},
	{"5.15.0-91-generic", "Linux version 5.15.0-91-generic (buildd@lcy02-amd64-045) (gcc (Ubuntu 11.4.0-1ubuntu1~22.04) 11.4.0) #101-Ubuntu SMP", "", "5.15~", "?n???"},
	{"6.8.0-45-generic", "", "Ubuntu 6.8.0-45.45-generic 6.8.12", "6.8.12", "nnnn?"},
	// Oracle: UEK 7 and 8 have it in the middle, UEK 5 and 6 number their own.
	{"4.14.35-2047.537.4.el7uek.x86_64", "", "", "4.14.35~", "n????"},
	{"5.4.17-2136.330.7.1.el8uek.x86_64", "", "", "5.4.17~", "nn???"},
	{"5.15.0-4.70.2.el9uek.x86_64", "", "", "5.15.70", "nnn??"},
	{"5.15.0-2.52.3.el9uek.x86_64", "", "", "5.15.52", "ynn??"},
	{"5.15.0-209.161.7.2.el8uek.aarch64", "", "", "5.15.161", "nnn??"},
	{"6.12.0-100.28.2.el9uek.x86_64", "", "", "6.12.28", "nnnny"},
	{"6.12.0-203.76.7.3.el10uek.x86_64", "", "", "6.12.76", "nnnny"},
	// SUSE stays at a version; openSUSE Tumbleweed does not.
	{"4.12.14-122.255-default", "Linux version 4.12.14-122.255-default (geeko@buildhost) (gcc version 4.8.5 (SUSE Linux) ) #1 SMP", "", "4.12.14~", "n????"},
	{"5.3.18-150300.59.207-default", "", "", "5.3.18~", "nn???"},
	{"5.14.21-150500.55.52-default", "", "", "5.14.21~", "?n???"},
	{"6.4.0-150600.23.25-default", "", "", "6.4~", "nnnn?"},
	{"6.9.7-1-default", "", "", "6.9.7", "nnnn?"},
	// Fedora, Red Hat and others.
	{"5.17.5-300.fc36.x86_64", "Linux version 5.17.5-300.fc36.x86_64 (mockbuild@bkernel01.iad2.fedoraproject.org) (gcc (GCC) 12.0.1) #1 SMP PREEMPT", "", "5.17.5", "?ny??"},
	{"6.8.0-301.fc40.x86_64", "", "", "6.8", "nnnn?"},
	{"5.14.0-427.13.1.el9_4.x86_64", "", "", "5.14~", "?n???"},
	{"6.8.12-4-pve", "Linux version 6.8.12-4-pve (build@proxmox) (gcc (Debian 12.2.0-14) 12.2.0, GNU ld (GNU Binutils for Debian) 2.40) #1 SMP PREEMPT_DYNAMIC PMX 6.8.12-4 (2024-11-06T15:04Z)", "", "6.8.12", "nnnn?"},
	{"7.3.0-rc7", "", "", "7.3", "nnnnn"},
}

func TestVersions(t *testing.T) {
	for _, v := range versions {
		k, err := Identify(v.release, v.version, v.signature)
		if err != nil {
			t.Errorf("%s: %v", v.release, err)
			continue
		}
		is := k.Version.String()
		if !k.Exact {
			is += "~"
		}
		if faults := answers(t, k); is != v.is || faults != v.faults {
			t.Errorf("%s is %s with %s, want %s with %s", v.release, is, faults, v.is, v.faults)
		}
	}
}

// answers returns what a kernel has of the first five faults.
func answers(t *testing.T, k Kernel) string {
	t.Helper()
	all, err := table()
	if err != nil {
		t.Fatal(err)
	}
	word := ""
	for _, f := range all[:5] {
		letter := "n"
		for _, had := range k.Faults() {
			switch {
			case had.Title != f.Title:
			case had.Certain:
				letter = "y"
			default:
				letter = "?"
			}
		}
		word += letter
	}
	return word
}

// TestRows holds the rules of the table's two first columns.
func TestRows(t *testing.T) {
	for _, c := range []struct{ from, fixed, release, want string }{
		{"any", "none", "9.9.9", "y"},
		{"any", "next 6.1.20", "6.1.19", "y"},
		{"any", "next 6.1.20", "6.1.20", "n"},
		{"any", "next 6.1.20", "6.6.20", "?"}, // the table does not list 6.6
		{"any", "next 6.1.20", "6.1.0-18-amd64", "?"},
		{"any", "6.3 6.1.20", "6.3.0", "n"},
		{"5.8", "6.3 6.1.20", "5.7.1", "n"},
		{"5.8", "6.3 6.1.20", "5.8.0", "?"},
		{"6.3 6.1.8", "6.4 6.1.20", "6.1.7", "n"},
		{"6.3 6.1.8", "6.4 6.1.20", "6.1.8", "y"},
		{"6.3 6.1.8", "6.4 6.1.20", "6.2.1", "?"}, // may have taken the one and the other
		{"6.3 6.1.8", "6.4 6.1.20", "5.15.99", "n"},
		{"5.10.195", "5.10.196", "5.10.195", "y"}, // a fault of one stable version
		{"5.10.195", "5.10.196", "5.15.9", "n"},
	} {
		faults, err := parseTable("head\n" + c.from + "\t" + c.fixed + "\tsubsystem\t\ttitle\teffect\tadvice\n")
		if err != nil {
			t.Fatal(err)
		}
		k, err := Identify(c.release, "", "")
		if err != nil {
			t.Fatal(err)
		}
		got := "n"
		for _, f := range k.filterFaults(faults) {
			got = map[bool]string{true: "y", false: "?"}[f.Certain]
		}
		if got != c.want {
			t.Errorf("from %s, fixed in %s: %s has it: %s, want %s", c.from, c.fixed, c.release, got, c.want)
		}
	}
}

func TestNoVersion(t *testing.T) {
	for _, release := range []string{"", "linux", "6", "6.x.1", "-6.1.2"} {
		if k, err := Identify(release, "", ""); err == nil {
			t.Errorf("%q is %v", release, k)
		}
	}
}

// TestBigEndianFault: on s390x, Linux 6.12.9 mounts no volume.
func TestBigEndianFault(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{"proc/sys/kernel/osrelease": "6.12.9\n", "proc/version": "Linux version 6.12.9\n"})
	faults, err := Concerning(root)
	found := slices.ContainsFunc(faults, func(f Fault) bool { return f.concern == bigEndian })
	if want := runtime.GOARCH == "s390x"; err != nil || found != want {
		t.Errorf("on %s: %v, %v", runtime.GOARCH, faults, err)
	}
}
