// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// exportLines returns what hanfs gives to exportfs for the values of EXPORT lines, followed by its warnings.
// If hanfs refuses them, it returns the mistakes and false.
func exportLines(t *testing.T, shell *exec.Cmd, values ...string) (string, bool) {
	t.Helper()
	return withExports(t, shell, "parse_exports && export_lines && export_warnings", values...)
}

// withExports reads settings with the values of EXPORT lines, and then runs commands.
func withExports(t *testing.T, shell *exec.Cmd, commands string, values ...string) (string, bool) {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "nfs.conf")
	text := "EXPORT='" + strings.Join(values, "'\nEXPORT='") + "'\nADDRESS=192.0.2.8\nSTATE=/srv/state\n"
	if err := os.WriteFile(conf, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := *shell
	cmd.Args = append(append([]string(nil), shell.Args...), "-c", `set -u; parts=$1 conf=$2 package=nfs
		. "$parts/settings"; . "$parts/exports"
		read_settings && `+commands, "sh", script(t), conf)
	out, err := cmd.CombinedOutput()
	return strings.ReplaceAll(string(out), conf, "CONF"), err == nil
}

// TestExportLines: exportfs gets the clients that were written, in their order.
func TestExportLines(t *testing.T) {
	// Clients have this number in their file handles, so it must never change.
	const fsidOfA = ",fsid=59a5cbf5adaa5f70cab22ec1adec97e2"
	const nested = " also reaches /srv/a/b with its options for /srv/a, if both are on one volume: to prevent that, move the directory out\n"
	const notAddress = " is not an IP address: write four numbers without leading zeros, or a network like 192.0.2.0/24\n"
	const restricted = " has less access than other clients, so the package does not start while that name cannot be resolved: write its address\n"
	for name, shell := range shells(t) {
		for _, test := range []struct{ values, want string }{
			{"/srv/a 10.9.0.0/28(ro) 10.9.0.0/24(rw)\n/srv/a/ 10.0.0.0/8(ro) @b @a(rw,) *",
				"/srv/a 10.9.0.0/28(,ro+)\n/srv/a 10.9.0.0/24(,rw+)\n/srv/a 10.0.0.0/8(,ro+)\n/srv/a @b(+)\n/srv/a @a(,rw+)\n/srv/a *(+)\n"},
			{"/srv/a one(rw) #two(rw) three(rw)", "/srv/a one(,rw+)\n"},
			{"/srv/a one(rw)\t# Bob \"B\" (sales) \\", "/srv/a one(,rw+)\n"},
			{"/srv/a one(fsid=0,squash_uids=0-9,20) ", "/srv/a one(,fsid=0,squash_uids=0-9,20)\n"},
			{"/srv/a [2001:db8::]/64 [2001:db8::1] web[0-9].example 10.0.0.0/255.0.0.0 gss/krb5",
				"/srv/a 2001:db8::/64(+)\n/srv/a 2001:db8::1(+)\n/srv/a web[0-9].example(+)\n/srv/a 10.0.0.0/255.0.0.0(+)\n/srv/a gss/krb5(+)\n"},
			{"/srv/a one(rw) two\n/srv/a one(ro) two", "/srv/a one(,ro+)\n/srv/a two(+)\n" +
				"CONF:2: one is listed twice for /srv/a, and only its last options apply (ro): remove one of the two\n"},
			{"/srv/a 10.9.0.0/255.255.255.0(rw) 10.9.0.16/28(ro) 10.9.1.0/28(ro)", "/srv/a 10.9.0.0/255.255.255.0(,rw+)\n/srv/a 10.9.0.16/28(,ro+)\n/srv/a 10.9.1.0/28(,ro+)\n" +
				"CONF:1: the options of 10.9.0.16/28 never apply, because 10.9.0.0/255.255.255.0 comes first: write the smaller network first\n"},
			{"/srv/a 2001:DB8::/32(rw) 2001:db9::/64(ro) 2001:0db8:f::/64(ro)", "/srv/a 2001:DB8::/32(,rw+)\n/srv/a 2001:db9::/64(,ro+)\n/srv/a 2001:0db8:f::/64(,ro+)\n" +
				"CONF:1: the options of 2001:0db8:f::/64 never apply, because 2001:DB8::/32 comes first: write the smaller network first\n"},
			{"/srv/a one(fsid=0)\n/srv/b two(fsid=0)\n/srv/c one(ro,fsid=root)", "/srv/a one(,fsid=0)\n/srv/b two(,fsid=0)\n/srv/c one(,ro,fsid=root)\n" +
				"CONF:3: /srv/a and /srv/c both have fsid=0, so a client can get the wrong one: remove one fsid\n"},
			{"/srv/a *(rw) one(rw,no_root_squash) 192.0.2.1(ro) two(ro) three(rw,all_squash)",
				"/srv/a *(,rw+)\n/srv/a one(,rw,no_root_squash+)\n/srv/a 192.0.2.1(,ro+)\n/srv/a two(,ro+)\n/srv/a three(,rw,all_squash+)\n" +
					"CONF:1: two" + restricted + "CONF:1: three" + restricted},
			{"/srv/a one(rw) two(ro) three(ro)\n/srv/a/b one(ro,fsid=1) two(rw,fsid=1)\n/srv/ab four(fsid=2)",
				"/srv/a one(,rw+)\n/srv/a two(,ro+)\n/srv/a three(,ro+)\n/srv/a/b one(,ro,fsid=1)\n/srv/a/b two(,rw,fsid=1)\n/srv/ab four(,fsid=2)\n" +
					"CONF:2: one" + nested + "CONF:2: three" + nested},
			{`/srv/a "one"(rw,sec="sys") "*"`, "/srv/a one(,rw,sec=sys+)\n/srv/a *(+)\n"},
			{"/srv/a @lab+2(mp=) [fe80::1%eth0] 10.0.0.0/255.0.255.0", "/srv/a @lab+2(,mp=+)\n/srv/a fe80::1%eth0(+)\n/srv/a 10.0.0.0/255.0.255.0(+)\n"},
			// exportfs skips the first two, and the other clients must not lose the package for that.
			{"/srv/a one,two 192.0.2.300 192.168.001.005", "/srv/a one,two(+)\n/srv/a 192.0.2.300(+)\n/srv/a 192.168.001.005(+)\n" +
				"CONF:1: one,two is not a host name: separate clients with spaces, each with its own options\n" +
				"CONF:1: 192.0.2.300" + notAddress + "CONF:1: 192.168.001.005" + notAddress},
			{"/srv/a *(ro) one(rw,sec=sys) two(rw,sec=krb5:sys) three(rw,anonuid=33) four(rw,sec=krb5)",
				"/srv/a *(,ro+)\n/srv/a one(,rw,sec=sys+)\n/srv/a two(,rw,sec=krb5:sys+)\n/srv/a three(,rw,anonuid=33+)\n/srv/a four(,rw,sec=krb5+)\n" +
					"CONF:1: four" + restricted},
			{"/srv/a *(rw,anonuid=0) one(rw)", "/srv/a *(,rw,anonuid=0+)\n/srv/a one(,rw+)\nCONF:1: one" + restricted},
			{"/srv/a one(rw,async)", "/srv/a one(,rw,async+)\n" +
				"CONF:1: with async, a power cut loses data that one has written with fsync: remove that option\n"},
		} {
			got, ok := exportLines(t, shell, strings.Split(test.values, "\n")...)
			if got = strings.NewReplacer("(no_subtree_check", "(", fsidOfA, "+").Replace(got); !ok || got != test.want {
				t.Errorf("%s: %q becomes\n%swant\n%s", name, test.values, got, test.want)
			}
		}
	}
}

// TestExportMistakes: text that exportfs would read in another way is refused.
func TestExportMistakes(t *testing.T) {
	for name, shell := range shells(t) {
		for value, want := range map[string]string{
			"/srv/a #one(rw)":           "names no client",
			"/srv/a ":                   "names no client",
			"/srv/a one (rw)":           "without a blank before the bracket",
			"/srv/a one\f(rw)":          "control character",
			"/srv/a one\v(rw)":          "control character",
			`/srv/a ""(rw)`:             "is not a client",
			`/srv/a \052(rw)`:           `\052 is not a client`,
			`/srv/a one(rw) \`:          `\ is not a client`,
			`/srv/a "#one"(rw)`:         "#one is not a client",
			`/srv/a "one two"(rw)`:      "is not a client",
			`/srv/a\nb one(rw)`:         `/srv/a\nb has a quote or a backslash`,
			`/srv/"a b" one(rw)`:        "has a quote or a backslash",
			"/srv/a -rw,sync one":       "write the options after each client",
			"/srv/a one -rw":            "write the options after each client",
			"/srv/a one(no_root_sqash)": "there is no option no_root_sqash",
			`/srv/a one(mp=\051)`:       "there is no option",
			"/srv/a 192.0.2.0/(rw)":     "is not a network",
			"/srv/a 192.0.2.0/33(rw)":   "is not a network",
			"/srv/a 10.0.0.0/0.0.0.255": "is not a network",
			"/srv/a /srv/b one(rw)":     "is not a network",
			"/srv/a 192.0.2.010(rw)":    "is not an IP address", // 192.0.2.8 to the C library
			"/srv/a 192.0.2(rw)":        "is not an IP address", // 192.0.0.2
		} {
			if got, ok := exportLines(t, shell, value); ok || !strings.HasPrefix(got, "CONF:1: ") || !strings.Contains(got, want) {
				t.Errorf("%s: %q: want a mistake with %q, got\n%s", name, value, want, got)
			}
		}
	}
}

// TestSettingsOfRunningPackage: stop and monitor can read a line that only an older version starts.
func TestSettingsOfRunningPackage(t *testing.T) {
	for _, value := range []string{"/srv/a #one(rw)", `/srv/a \052(rw)`, "/srv/a 192.0.2.010"} {
		if got, ok := withExports(t, exec.Command("sh"), "trees", value); !ok || got != "/srv/a\n" {
			t.Errorf("%s: %s", value, got)
		}
	}
}

// checkUnambiguous fails unless hanfs refuses a value, or gives exportfs only lines with one directory and one of the written clients.
func checkUnambiguous(t *testing.T, value string) (accepted bool) {
	t.Helper()
	entry := regexp.MustCompile(`^/[^\x00- "\\]+ ([^\x00- "\\()#-][^\x00- "\\()]*)\([^\x00- "\\()]+\)\n$`)
	noBrackets := strings.NewReplacer("[", "", "]", "", `"`, "", "\x00", "")
	got, ok := exportLines(t, exec.Command("sh"), value)
	for line := range strings.Lines(got) {
		if !ok || strings.HasPrefix(line, "CONF:") {
			continue
		}
		if m := entry.FindStringSubmatch(line); m == nil || !strings.Contains(noBrackets.Replace(value), noBrackets.Replace(m[1])) {
			t.Errorf("%q becomes %q", value, line)
		}
	}
	return ok
}

func TestRandomExports(t *testing.T) {
	pieces := []string{" one", " 10.0.0.0/8", " two(rw)", " [::1](ro)", " *", "(ro)", " ", "\t", "\f", "#", "-", `"`, `\`, `\040`, `\n`, "(", ")", ",", "\u00a0"}
	random := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 200 {
		value := "/srv/a"
		for range 1 + random.IntN(4) {
			value += pieces[random.IntN(len(pieces))]
		}
		if checkUnambiguous(t, value) {
			accepted++
		}
	}
	if accepted < 20 {
		t.Errorf("only %d values were accepted", accepted)
	}
}

func FuzzExports(f *testing.F) {
	f.Add("/srv/a one(rw) #two(rw)")
	f.Add("/srv/a [2001:db8::]/64(ro,fsid=0) *")
	f.Fuzz(func(t *testing.T, value string) { checkUnambiguous(t, value) })
}
