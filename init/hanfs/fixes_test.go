// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// problems returns what Check says, except about programs, volumes and interfaces. Those need the lab.
func (f *fixture) problems() string {
	s, list, err := f.load()
	if err != nil {
		return err.Error()
	}
	f.output.Reset()
	f.warnOfOtherPackages(s)
	f.warnOfRisks(s, list)
	return strings.Join(slices.Concat(f.checkExportFiles(), checkNames(s), f.hazards(s, list)), "\n") + f.output.String()
}

// TestFixes makes each mistake in a package's file, and does what the message says. Then there is no message.
func TestFixes(t *testing.T) {
	const head, export = "ADDRESS=192.0.2.8\nSTATE=/nowhere/state\n", "EXPORT=/srv/a "
	const good = head + export + "*(rw)\n"
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(dir+"/a b", 0o755), os.Symlink("a b", dir+"/a-b"), os.Mkdir(dir+"/c\nd", 0o755), os.Symlink("c\nd", dir+"/link"))
	if err != nil {
		t.Fatal(err)
	}
	var followed []string
	// The new text takes the words of the message as $1.
	for _, c := range []struct{ text, message, old, new string }{
		{good + "GRACE 60", `this is not NAME=VALUE`, "GRACE 60", "GRACE=60"},
		{good + `SCOPE="a`, `does not end with (.)`, `"a`, `"a$1`},
		{good + "GRACE=", `has no value`, "GRACE=", "GRACE=60"},
		{good + "THREAD=4", `there is no setting THREAD: .* (THREADS)`, "THREAD", "$1"},
		{good + "THREADS=4\nTHREADS=5", `already set in line 4`, "THREADS=4", ""},
		{good + "ADDRESS=nfs", `write it like (\S+), (\S+) or (\S+)`, "=nfs", "=$1\nADDRESS=$2\nADDRESS=$3"},
		{"ADDRESS=192.0.2.8\nSTATE=state\n" + export + "*", `write its absolute path`, "=state", "=/nowhere/state"},
		{good + "SCOPE=a/b", `use at most 64 letters`, "a/b", "a-b"},
		{good + "THREADS=0", `at least (\d+)`, "=0", "=$1"},
		{good + "GRACE=5", `at least \d+; write (\S+)`, "GRACE=5", "$1"},
		{good + "GRACE=20", `write (GRACE=\d+) into`, "GRACE=20", "$1"},
		{good + "NAMESPACE=maybe", `neither (yes) nor no`, "maybe", "$1"},
		{head + "EXPORT=a *", `names no directory: write (.*)`, "EXPORT=a *", "$1"},
		{head + export + "192.0.2.0/24 (rw)", `write (\S+), without a space`, "192.0.2.0/24 (rw)", "$1"},
		{head + export + "a\x01", `type it again`, "\x01", ""},
		{head + `EXPORT=/srv/a\b *`, `export a directory without them`, `\`, ""},
		{head + `EXPORT='"/srv/a b" *'`, `without spaces in its name, and omit these quotes`, `"/srv/a b"`, "/srv/a-b"},
		{head + export, `write (EXPORT=".*"), or`, export, "$1"},
		{head + export + "*(wr)", `there is no option wr`, "wr", "rw"},
		{head + export + "*(anonuid=nobody)", `must be a number`, "nobody", "65534"},
		{head + export + "*(refer=" + strings.Repeat("a", 500) + ")", `shorten it`, strings.Repeat("a", 400), ""},
		{head + export + "192.0.2.0/24 rw", `line 3 of \S+ is skipped, because rw is an option.* like (\S+)`, "192.0.2.0/24 rw", "$1"},
		{head + export + "192.0.2.0/24 rw,sync", `is an option.* like (\S+)`, "192.0.2.0/24 rw,sync", "$1"},
		{head + export + "$NET(rw)", `is a variable.*write its value`, "$NET", "192.0.2.0/24"},
		{head + export + "*(fsid=1,reexport=none)", `remove it from EXPORT`, ",reexport=none", ""},
		{good + "NAMESPACE=yes\nEXPORT=/srv/b *(sec=sys:krb5)", `uses Kerberos.*remove that option`, "(sec=sys:krb5)", ""},
		{good + "NAMESPACE=yes\nEXPORT=/srv/b *(xprtsec=mtls)", `uses TLS.*remove that option`, "(xprtsec=mtls)", ""},
		{head + "EXPORT=/nowhere/state *", `is or contains the export.*not exported`, "STATE=/nowhere", "STATE=/elsewhere"},
		{head + "EXPORT=/nowhere/state/home *", `is or contains the export`, "STATE=/nowhere", "STATE=/elsewhere"},
		{head + "EXPORT=/nowhere *", `is inside the export.*not exported`, "STATE=/nowhere", "STATE=/elsewhere"},
		{head + export + "-rw a", `after each client, like (\S+)`, "-rw a", "$1"},
		{head + export + `a\b`, `without quotes and backslashes`, `\`, ""},
		{head + export + "192.0.2", `or a network like (\S+)`, "/a 192.0.2", "/a $1"},
		{head + export + "192.0.2.300", `or a network like (\S+)`, "192.0.2.300", "$1"},
		{head + export + "192.0.2.0/33", `write it like (\S+) or (\S+)`, "192.0.2.0/33", "$1 $2"},
		{head + export + "a,b(rw)", `separate clients with spaces`, "a,b", "a(rw) b"},
		{head + export + "a:rw", `neither a host name nor an address: correct it`, "a:rw", "a(rw)"},
		{head + "EXPORT=" + dir + "/a b *", `export a link to it`, "/a b", "/a-b"},
		{head + "EXPORT=" + dir + "/link *", `rename that directory`, "/link", "/renamed"},
		{head + export + "a(ro) a(rw)", `remove one of the two`, "a(ro)", ""},
		{head + export + "*(rw) guest(ro)", `write its address`, "guest", "192.0.2.7"},
		{head + export + "*(rw,async)", `remove that option`, ",async", ""},
		{good + "EXPORT=/srv/a/b 192.0.2.7(rw)", `move the directory out`, "/a/b", "/b"},
		{head + export + "10.0.0.0/8(ro) 10.1.0.0/16(rw)", `write the smaller network first`, "10.0.0.0/8(ro) 10.1.0.0/16(rw)", "10.1.0.0/16(rw) 10.0.0.0/8(ro)"},
		{head + export + "*(fsid=1)\nEXPORT=/srv/b *(fsid=1)", `remove one fsid`, "(fsid=1)", ""},
	} {
		f, message := newFixture(t, "nfs"), regexp.MustCompile(c.message)
		f.write(f.settingsFile(), c.text)
		before := f.problems()
		match := message.FindStringSubmatchIndex(before)
		if match == nil {
			t.Errorf("%q: no %q in %q", c.text, c.message, before)
			continue
		}
		followed = append(followed, before)
		f.write(f.settingsFile(), strings.Replace(c.text, c.old, string(message.ExpandString(nil, c.new, before, match)), 1))
		if after := f.problems(); after != "" {
			t.Errorf("%s\nleads to %s", before, after)
		}
	}

	files, _ := filepath.Glob("internal/[es][xe]*/*.go") // exports and settings
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range regexp.MustCompile("\\.(?:fail|warn|skip|skipMisread)\\((?:\\w+\\.line, )?(?:\"([^\"]+)\"|`([^`]+)`)").FindAllStringSubmatch(string(source), -1) {
			format := regexp.MustCompile(regexp.MustCompile(`%[\\[\]\d]*[a-z]`).ReplaceAllString(regexp.QuoteMeta(call[1]+call[2]), ".*"))
			if !slices.ContainsFunc(followed, format.MatchString) {
				t.Errorf("%s: no case follows the message %q", file, call[1]+call[2])
			}
		}
	}
}

// TestFixesOfOtherFiles is TestFixes for the messages about a second file.
func TestFixesOfOtherFiles(t *testing.T) {
	const other = "ADDRESS=192.0.2.%d\nSTATE=/nowhere/other\nEXPORT=%s *\n"
	for _, c := range []struct{ file, text, message, then, own string }{
		{"etc/exports", "/srv/b *(rw)", "move them to EXPORT lines", "", "EXPORT=/srv/b *(rw)"},
		{"etc/hanfs/other.conf", fmt.Sprintf(other, 8, "/srv/b"), "with the same address", fmt.Sprintf(other, 9, "/srv/b"), ""},
		{"etc/hanfs/other.conf", fmt.Sprintf(other, 9, "/srv/a/b"), "export both from one package", "", "EXPORT=/srv/a/b *"},
		{"state/scope", "old\n", "write SCOPE=old", "old\n", "SCOPE=old"},
	} {
		f := newFixture(t, "nfs")
		f.configure("EXPORT=/srv/a *")
		f.write(f.path(c.file), c.text)
		if got := f.problems(); !strings.Contains(got, c.message) {
			t.Errorf("%s: no %q in %q", c.file, c.message, got)
		}
		f.write(f.path(c.file), c.then)
		f.configure("EXPORT=/srv/a *\n" + c.own)
		if got := f.problems(); got != "" {
			t.Errorf("%q leads to %s", c.message, got)
		}
	}
}
