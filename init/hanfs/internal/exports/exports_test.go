// SPDX-License-Identifier: Apache-2.0

package exports

import (
	"math/rand/v2"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

var oneEntry = regexp.MustCompile(`^/[^\x00- "\\]+ ([^\x00- "\\()#-][^\x00- "\\()]*)\([^\x00- "\\()]+\)\n$`)

// load returns settings with the values of EXPORT lines.
func load(values ...string) (*settings.Settings, error) {
	return settings.Parse("CONF", "nfs", "EXPORT='"+strings.Join(values, "'\nEXPORT='")+"'\nADDRESS=192.0.2.8\nSTATE=/srv/state\n")
}

func parse(values ...string) (*List, error) {
	s, err := load(values...)
	if err != nil {
		return nil, err
	}
	return Parse(s)
}

// exportLines returns the table and the warnings for the values of EXPORT lines, or the errors and false.
func exportLines(values ...string) (string, bool) {
	list, err := parse(values...)
	if err != nil {
		return err.Error(), false
	}
	text := string(list.Table(false, nil))
	for _, warning := range list.Warnings {
		text += warning + "\n"
	}
	return text, true
}

// TestFsids: clients have these numbers in their file handles. They come from the scripts of the releases.
func TestFsids(t *testing.T) {
	for _, c := range []struct{ directory, removed, kept string }{
		{"/srv/a", "59a5cbf5adaa5f70cab22ec1adec97e2", "59a5cbf5adaa5f70cab22ec1adec97e2"},
		{"/srv/data/work", "16b178c84faaea5dec9063061aca5d4d", "16b178c84faaea5dec9063061aca5d4d"},
		{"/srv/data/work/", "16b178c84faaea5dec9063061aca5d4d", "1a5321d5ae6839a08a2f53ab0a385a69"},
		{"/srv/data/work//", "16b178c84faaea5dec9063061aca5d4d", "4cb4543807505f762bb540ba02b30b51"},
		{"/srv//data/./work", "51137c13289360f2ce5f69fa4ed9d05e", "51137c13289360f2ce5f69fa4ed9d05e"},
		{"/srv/Bücher", "630c1ee8c0a8ac805a5a203ce5ec578f", "630c1ee8c0a8ac805a5a203ce5ec578f"},
		{"/srv/100%s", "40f18c110f4237fa9a4b8e8881ed4b47", "40f18c110f4237fa9a4b8e8881ed4b47"},
	} {
		list, err := parse(c.directory + " *")
		if err != nil {
			t.Fatal(err)
		}
		for keep, want := range map[bool]string{false: c.removed, true: c.kept} {
			if got := list.Table(keep, nil); !strings.HasSuffix(string(got), ",fsid="+want+")\n") {
				t.Errorf("%s, keepSlash %v: got %s, want fsid %s", c.directory, keep, got, want)
			}
		}
		if list.DependsOnSlash() != (c.removed != c.kept) {
			t.Errorf("%s: DependsOnSlash is %v", c.directory, list.DependsOnSlash())
		}
	}
}

// TestAddressesOfHosts: the addresses of a host come first, have its options, and do not count as a change.
func TestAddressesOfHosts(t *testing.T) {
	list, err := parse("/srv/a 192.0.2.0/24(rw,fsid=0) 192.0.2.1/32(rw,fsid=0) guest(ro,fsid=0) web(rw,fsid=0) 192.0.2.7(ro,fsid=0)")
	if err != nil {
		t.Fatal(err)
	}
	guest := Host{"guest", "/srv/a", true}
	if got := list.Hosts(); !slices.Equal(got, []Host{guest, {"web", "/srv/a", false}}) {
		t.Errorf("the hosts are %v", got)
	}
	table := list.Table(false, map[Host][]netip.Addr{guest: {netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}})
	const want = "/srv/a 192.0.2.1/32(no_subtree_check,ro,fsid=0) # guest\n/srv/a 2001:db8::1/128(no_subtree_check,ro,fsid=0) # guest\n/srv/a 192.0.2.0/24("
	if !strings.HasPrefix(string(table), want) || table.Len() != 6 {
		t.Errorf("the table is\n%s", table)
	}
	table = list.Table(false, map[Host][]netip.Addr{guest: {netip.MustParseAddr("192.0.2.2")}})
	if table.WithoutAddresses() != list.Table(false, nil) {
		t.Errorf("without addresses the table is\n%s", table.WithoutAddresses())
	}
}

// TestTable: exportfs gets the clients that were written, in their order.
func TestTable(t *testing.T) {
	// Clients have this number in their file handles, so it must never change.
	const fsidOfA = ",fsid=59a5cbf5adaa5f70cab22ec1adec97e2"
	const nested = " also reaches /srv/a/b with its options for /srv/a, if both are on one volume: to prevent that, move the directory out\n"
	const notAddress = " is not an IP address: write four numbers without leading zeros, or a network like 192.0.2.0/24\n"
	const restricted = " has less access than other clients, so it gets their access if its address changes while its name cannot be resolved: write its address\n"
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
		{"/srv/a 192.168.001.005", "/srv/a 192.168.001.005(+)\nCONF:1: 192.168.001.005" + notAddress},
		{"/srv/a not-yet_known.example. bücher", "/srv/a not-yet_known.example.(+)\n/srv/a bücher(+)\n"},
		{"/srv/a *(ro) one(rw,sec=sys) two(rw,sec=krb5:sys) three(rw,anonuid=33) four(rw,sec=krb5)",
			"/srv/a *(,ro+)\n/srv/a one(,rw,sec=sys+)\n/srv/a two(,rw,sec=krb5:sys+)\n/srv/a three(,rw,anonuid=33+)\n/srv/a four(,rw,sec=krb5+)\n" +
				"CONF:1: four" + restricted},
		{"/srv/a *(rw,anonuid=0) one(rw)", "/srv/a *(,rw,anonuid=0+)\n/srv/a one(,rw+)\nCONF:1: one" + restricted},
		{"/srv/a one(rw,async)", "/srv/a one(,rw,async+)\n" +
			"CONF:1: with async, a power cut loses data that one has written with fsync: remove that option\n"},
	} {
		got, ok := exportLines(strings.Split(test.values, "\n")...)
		if got = strings.NewReplacer("(no_subtree_check", "(", fsidOfA, "+").Replace(got); !ok || got != test.want {
			t.Errorf("%q becomes\n%swant\n%s", test.values, got, test.want)
		}
	}
}

// TestErrors: text that exportfs would read in another way is refused.
func TestErrors(t *testing.T) {
	for value, want := range map[string]string{
		"/srv/a #one(rw)":            "names no client",
		"/srv/a ":                    "names no client",
		"/srv/a one (rw)":            "without a space before the bracket",
		"/srv/a one\f(rw)":           "control character",
		"/srv/a one\v(rw)":           "control character",
		`/srv/a ""(rw)`:              "is not a client",
		`/srv/a \052(rw)`:            `\052 is not a client`,
		`/srv/a one(rw) \`:           `\ is not a client`,
		`/srv/a "#one"(rw)`:          "#one is not a client",
		`/srv/a "one two"(rw)`:       "is not a client",
		`/srv/a\nb one(rw)`:          `/srv/a\nb has a quote or a backslash`,
		`/srv/"a b" one(rw)`:         "has a quote or a backslash",
		"/srv/a -rw,sync one":        "write the options after each client",
		"/srv/a one -rw":             "write the options after each client",
		"/srv/a one(no_root_sqash)":  "there is no option no_root_sqash",
		`/srv/a one(mp=\051)`:        "there is no option",
		"/srv/a one(anonuid=nobody)": "has a wrong value",
		"/srv/a one(anongid=1x)":     "has a wrong value",
		"/srv/a one(fsid=home)":      "has a wrong value",
		"/srv/a one(fsid=08)":        "has a wrong value",
		"/srv/a one(sec=kerberos)":   "has a wrong value",
		"/srv/a one(sec=sys:)":       "has a wrong value",
		"/srv/a one(xprtsec=ssl)":    "has a wrong value",
		"/srv/a one(squash_uids=-1)": "has a wrong value",
		"/srv/a one(rw,5)":           "there is no option 5",
		"/srv/a 10.0.0.0/ffff::":     "is not a network",
		"/srv/a 192.0.2.0/(rw)":      "is not a network",
		"/srv/a 192.0.2.0/33(rw)":    "is not a network",
		"/srv/a 10.0.0.0/0.0.0.255":  "is not a network",
		"/srv/a 2001:db8:/64":        "is not a network",
		"/srv/a /srv/b one(rw)":      "is not a network",
		"/srv/a 192.0.2.010(rw)":     "is not an IP address", // 192.0.2.8 to the C library
		"/srv/a 192.0.2(rw)":         "is not an IP address", // 192.0.0.2
	} {
		if got, ok := exportLines(value); ok || !strings.HasPrefix(got, "CONF:1: ") && !strings.HasPrefix(got, "line 1 of CONF ") || !strings.Contains(got, want) {
			t.Errorf("%q: want an error with %q, got\n%s", value, want, got)
		}
	}
}

// TestSkippedLines: a line is not served if it would export another directory, or has a word that cannot be a client.
func TestSkippedLines(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"projects", "projects public", "two  spaces", "my old files/sub", "line\nbreak"} {
		if err := os.MkdirAll(dir+"/"+name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("line\nbreak", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{
		"/projects public 192.0.2.5(rw,fsid=0)": `projects public" has a space`,
		"/projects public 192.0.2.0/24(rw)":     "has a space",
		"/projects public":                      "has a space",
		"/two  spaces one(rw)":                  `two  spaces" has a space`,
		"/my old files/sub one(rw)":             "has a space",
		"/link one(rw)":                         "line break",
		"/home 192.0.2.5,192.0.2.6(rw)":         "separate clients with spaces",
		"/home one(rw) *.a;*.b(rw)":             "separate clients with spaces",
		"/home 10.0.0.0/8,192.0.2.0/24(rw)":     "separate clients with spaces",
		"/home 192.0.2.0/24 rw":                 "is an option",
		"/home $NET(rw)":                        "is a variable",
		"/home 192.0.2.300":                     "is not an IP address",
		"/home 192.0.2.5-9":                     "is not an IP address",
		"/home 192.0.2.010":                     "is not an IP address",
		"/home 192.0.2.0/33":                    "is not a network",
		"/home one:rw":                          "neither a host name nor an address",
		"/projects other public":                "",
		"/projects publication one":             "",
	} {
		list, err := parse("/srv/a one(fsid=1)", dir+value)
		if err != nil {
			t.Errorf("%s: %v", value, err)
			continue
		}
		table := list.Table(false, nil)
		if want == "" && (len(list.Skipped) > 0 || table.Len() != 3) {
			t.Errorf("%s: skipped %v, and the table is\n%s", value, list.Skipped, table)
		}
		if want != "" && (len(list.Skipped) != 1 || !strings.Contains(list.Skipped[0].Problem, want) || table != "/srv/a one(no_subtree_check,fsid=1)\n") {
			t.Errorf("%s: want %q, got %v and the table\n%s", value, want, list.Skipped, table)
		}
	}
}

// TestSkipGivesNoAccess: a skipped line may have restricted a machine that another line admits.
func TestSkipGivesNoAccess(t *testing.T) {
	list, err := parse("/srv/a *(rw)", "/srv/a 192.0.2.7(ro) 192.0.2.8(rw,no_root_squash) a,b(ro)")
	if err != nil {
		t.Fatal(err)
	}
	if got := list.Table(false, nil).Clients("/srv/a"); !slices.Equal(got, []string{"*", "192.0.2.7"}) {
		t.Errorf("the clients are %q", got)
	}
	if got, ok := exportLines("/srv/a *(rw)", "/srv/a 192.0.2.010(ro)"); ok {
		t.Errorf("a machine that was meant to read can write:\n%s", got)
	}
}

func TestListed(t *testing.T) {
	table := Listed("/srv/a  *(rw)\n/srv/a b  one(rw)\n/srv/c  d (old)  two(ro)\n" + `/srv/e\040f\134g  three(ro)`)
	for dir, want := range map[string]string{"/srv/a": "*", "/srv/a b": "one", "/srv/c  d (old)": "two", `/srv/e f\g`: "three"} {
		if got := table.Clients(ListedPath(dir)); !slices.Equal(got, []string{want}) {
			t.Errorf("%s has the clients %q", dir, got)
		}
	}
}

func TestCrossmnt(t *testing.T) {
	table := Table("/a *(ro)\n/a one(rw,crossmnt)\n/b *(nocrossmnt)\n/c 192.0.2.1/32(crossmnt,ro) # web\n/crossmnt *(ro)\n")
	if got := table.Crossmnt(); !slices.Equal(got, []string{"/a", "/c"}) {
		t.Errorf("got %q", got)
	}
}

// TestSettingsOfRunningPackage: stop and monitor can read a line that only an older version starts.
func TestSettingsOfRunningPackage(t *testing.T) {
	for _, value := range []string{"/srv/a #one(rw)", `/srv/a \052(rw)`, "/srv/a 192.0.2.010"} {
		if s, err := load(value); err != nil || !slices.Equal(s.Directories(), []string{"/srv/a"}) {
			t.Errorf("%s: %v", value, err)
		}
	}
}

// checkUnambiguous fails unless hanfs refuses a value, or gives exportfs only lines with one directory and one of the written clients.
func checkUnambiguous(t *testing.T, value string) (accepted bool) {
	t.Helper()
	noBrackets := strings.NewReplacer("[", "", "]", "", `"`, "", "\x00", "")
	got, ok := exportLines(value)
	for line := range strings.Lines(got) {
		if !ok || strings.HasPrefix(line, "CONF:") {
			continue
		}
		if m := oneEntry.FindStringSubmatch(line); m == nil || !strings.Contains(noBrackets.Replace(value+textfile.PlainBlanks(textfile.StraightQuotes(value))), noBrackets.Replace(m[1])) {
			t.Errorf("%q becomes %q", value, line)
		}
	}
	return ok
}

func TestRandomLines(t *testing.T) {
	pieces := []string{" one", " 10.0.0.0/8", " two(rw)", " [::1](ro)", " *", "(ro)", " ", "\t", "\f", "#", "-", `"`, `\`, `\040`, `\n`, "(", ")", ",", "\u00a0"}
	random := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 3000 {
		value := "/srv/a"
		for range 1 + random.IntN(4) {
			value += pieces[random.IntN(len(pieces))]
		}
		if checkUnambiguous(t, value) {
			accepted++
		}
	}
	if accepted < 300 {
		t.Errorf("only %d values were accepted", accepted)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("/srv/a one(rw) #two(rw)")
	f.Add("/srv/a [2001:db8::]/64(ro,fsid=0) *")
	f.Fuzz(func(t *testing.T, value string) { checkUnambiguous(t, value) })
}

// TestSkipped: a client that exportfs has only rewritten is not reported.
func TestSkipped(t *testing.T) {
	for _, c := range []struct{ wanted, active, want string }{
		{"* 10.0.0.0/8", "10.0.0.0/8 *", ""},
		{"* 10.0.0.0/8 @staff 10.1.1.1", "*", "10.0.0.0/8 @staff 10.1.1.1"},
		{"web 10.0.0.0/8", "web.example.org", "10.0.0.0/8"},
		{"web www 10.1.1.1", "web.example.org", ""},
		{"10.1.1.1", "web.example.org", ""},
		{"*.Example.org", "*.example.org", ""},
		{"2001:db8:0::5", "2001:db8::5", ""},
	} {
		table := func(clients, gap string) []string {
			text := "/srv/ab" + gap + "192.0.2.0/24(ro)\n"
			for client := range strings.FieldsSeq(clients) {
				text += "/srv/a" + gap + client + "(rw)\n"
			}
			return Table(text).Clients("/srv/a")
		}
		if got := strings.Join(Skipped(table(c.wanted, " "), table(c.active, "  ")), " "); got != c.want {
			t.Errorf("%s listed as %s: skipped %q, want %q", c.wanted, c.active, got, c.want)
		}
	}
}

// TestValues: the forms of values that exportfs reads are accepted.
func TestValues(t *testing.T) {
	for option := range strings.FieldsSeq("anonuid=-2 anongid=+33 fsid=0x1F fsid=017 fsid=root fsid=c673fa8e-6c5c-4b1a-9f0e-0123456789ab " +
		"sec=krb5p:krb5i:sys xprtsec=tls:mtls squash_gids=0-9,20,30-40,rw mp=/srv refer=/a@b") {
		if got, ok := exportLines("/srv/a one(" + option + ")"); !ok {
			t.Error(got)
		}
	}
}

// TestLinkToDirectory: exportfs takes a directory and a link to it for one. Each keeps its fsid.
func TestLinkToDirectory(t *testing.T) {
	dir, link := t.TempDir(), t.TempDir()+"/link"
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	alone, _ := exportLines(link + " @a(ro)")
	want := strings.Replace(alone, link, dir, 1) + "CONF:2: @a is listed twice"
	if got, _ := exportLines(dir+" @A(ro)", link+" @a(ro)"); !strings.HasPrefix(got, want) {
		t.Errorf("got %s\nwant %s", got, want)
	}
	if got, _ := exportLines(dir+" *(rw)", link+" guest(ro)"); !strings.Contains(got, "guest has less access") {
		t.Errorf("got %s", got)
	}
}

func resolve(name string) []netip.Addr {
	if name == "web" || name == "www" {
		return []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	}
	return nil
}

func TestOmissions(t *testing.T) {
	table := Table("/a 192.0.2.1/32(ro) # web\n/a web(ro)\n/a 192.0.2.1(rw)\n/a old(rw)\n/b www(rw)\n/b web(rw)\n/c 192.0.2.2(rw)\n")
	want := []Omission{{"/a", "192.0.2.1", "web"}, {"/a", "old", ""}, {"/b", "web", "www"}}
	if got := table.Omissions(resolve); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	if table.MayVanish("/a") || !table.MayVanish("/b") || table.MayVanish("/c") {
		t.Error("only /b depends on names")
	}
}

func TestWithNewAddresses(t *testing.T) {
	const table = "/a 192.0.2.7/32(ro) # web\n/a web(ro)\n/b *(ro)\n/b old(rw)\n/b web(rw)\n/b www(ro)\n"
	got := Table(table).WithNewAddresses(resolve)
	if got != "/b 192.0.2.1/32(rw) # web\n"+table || got.WithNewAddresses(resolve) != got {
		t.Errorf("got\n%s", got)
	}
}

// TestSubstitutes: the last address of a name never gets more than it would get without its line.
func TestSubstitutes(t *testing.T) {
	last := []netip.Addr{netip.MustParseAddr("192.0.2.7")}
	for _, c := range []struct {
		group, options, hostOptions string
		kept                        int
		safe                        bool
	}{
		{"192.0.2.0/24", "rw", "ro", 1, true},
		{"*", "rw", "ro", 1, true},
		{"198.51.100.0/24", "rw", "ro", 0, true},
		{"192.0.2.0/24", "insecure", "rw", 0, false},
	} {
		l := &List{entries: []entry{{directory: "/d", client: c.group, options: []string{c.options}}, {directory: "/d", client: "guest", options: []string{c.hostOptions}}}}
		if kept, safe := l.Substitutes(l.Hosts()[0], last); len(kept) != c.kept || safe != c.safe {
			t.Errorf("%+v: %v, %v", c, kept, safe)
		}
		if _, safe := l.Substitutes(l.Hosts()[0], nil); safe {
			t.Errorf("%+v is safe without a record", c)
		}
	}
}
