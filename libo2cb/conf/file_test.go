// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

func TestClusters(t *testing.T) {
	f, findings := Parse("c", []byte(`node:
	name = a
	cluster = web
	number = +5
	ip_address = 10.0.0.1
	ip_port = 07777
cluster:
	name = web
	node_count = 1
	heartbeat_mode = Global
cluster:
	name = two
	node_count = 0
heartbeat:
	cluster = web
	region = 77D95EF51C0149D2823674FCC162CF8B
`))
	if len(findings) != 0 {
		t.Error(findings)
	}
	want := []*cluster.Cluster{
		{
			Name: "web", HeartbeatMode: cluster.GlobalHeartbeat,
			Nodes:   []cluster.Node{{Name: "a", Number: 5, Address: netip.MustParseAddr("10.0.0.1"), Port: 7777}},
			Regions: []cluster.Region{{Name: "77D95EF51C0149D2823674FCC162CF8B"}},
		},
		{Name: "two", HeartbeatMode: cluster.LocalHeartbeat},
	}
	if !reflect.DeepEqual(f.Clusters(), want) {
		t.Errorf("Clusters: %s", show(f))
	}
	if !reflect.DeepEqual(f.Cluster("two"), want[1]) || f.Cluster("x") != nil {
		t.Error("Cluster finds the wrong one")
	}
}

func TestParseNumber(t *testing.T) {
	for _, test := range []struct {
		text string
		n    uint64
		err  error
	}{
		{"0", 0, nil}, {"007", 7, nil}, {"+5", 5, nil}, {"-0", 0, nil}, {"\v\f\r\n 5", 5, nil},
		{"100", 100, nil}, {"101", 0, errOutOfRange}, {"-1", 0, errOutOfRange},
		{"-18446744073709551615", 1, nil}, {"18446744073709551616", 0, errOutOfRange},
		{"", 0, errNotDecimal}, {"+", 0, errNotDecimal}, {"++1", 0, errNotDecimal}, {"+ 1", 0, errNotDecimal},
		{"0x5", 0, errNotDecimal}, {"5 5", 0, errNotDecimal}, {"5\v", 0, errNotDecimal}, {"٣", 0, errNotDecimal},
	} {
		if n, err := parseNumber(test.text, 100); n != test.n || !errors.Is(err, test.err) {
			t.Errorf("parseNumber(%q) = %d, %v, want %d, %v", test.text, n, err, test.n, test.err)
		}
	}
}

// TestLargestFilesAreRead reads files at the limit that would take for ever, or
// all memory, if anything but time linear in their size were spent on them.
func TestLargestFilesAreRead(t *testing.T) {
	size := seeds.Count(MaxSize/10, MaxSize)
	fill := func(text string) []byte { return bytes.Repeat([]byte(text), size/len(text)) }
	// A quarter of the limit where each line costs a finding: plenty to tell
	// linear from quadratic, and quick under the race detector.
	after := func(head, text string) []byte {
		return append([]byte(head), bytes.Repeat([]byte(text), size/4/len(text))...)
	}
	for name, data := range map[string][]byte{
		"blank lines":      fill("\n"),
		"blanks":           fill(" "),
		"comments":         fill("#\n"),
		"errors":           after("", "=\n"),
		"unknown stanzas":  after("", "a:\n"),
		"attributes":       after("node:\n", " a=\n"),
		"one value":        append([]byte("node:\n a="), fill("\\\n")[:size/2]...),
		"clusters, nodes":  append(after("", "cluster:\n name=abcdefgh\n"), after("", "node:\n cluster=abcdefgi\n")...),
		"duplicate nodes":  after(web, "node:\n cluster=web\n name=a\n number=1\n ip_address=10.0.0.1\n"),
		"one region again": after(web, "heartbeat:\n cluster=web\n region=a\n"),
	} {
		f, findings := Parse("c", data)
		if f.tooLarge || !bytes.Equal(f.Bytes(), data) {
			t.Errorf("%s: not read, %v", name, findings.Err())
		}
	}
}

func TestTooLargeFile(t *testing.T) {
	data := bytes.Repeat([]byte("\n"), MaxSize+1)
	f, findings := Parse("c", data)
	if len(findings) != 1 || findings[0].Code != CodeFileTooLarge || findings.ErrPermissive() == nil {
		t.Errorf("Parse: %v", findings)
	}
	if !bytes.Equal(f.Bytes(), data) || f.Clusters() != nil {
		t.Error("Parse: not printed as it was, or clusters")
	}
	path := filepath.Join(t.TempDir(), "c")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, findings, err := Load(path)
	if err != nil || len(findings) != 1 || findings[0].Code != CodeFileTooLarge {
		t.Errorf("Load: %v, %v", findings, err)
	}
	if err := f.AddCluster("web"); err == nil {
		t.Error("edited")
	}
	if _, err := Format(f); err == nil {
		t.Error("formatted")
	}
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cluster.conf")
	for _, missing := range []string{path, filepath.Join(dir, "no", "such", "cluster.conf")} {
		f, findings, err := Load(missing)
		if err != nil || len(findings) != 0 || len(f.Clusters()) != 0 {
			t.Errorf("Load of a missing file: %v, %v", findings, err)
		}
	}
	if err := os.WriteFile(path, []byte(web+"x"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, findings, err := Load(path)
	if err != nil || string(f.Bytes()) != web+"x" || len(findings) != 1 || findings[0].File != path {
		t.Errorf("Load: %q, %v, %v", f.Bytes(), findings, err)
	}
}

func TestLoadRefusesIrregularFiles(t *testing.T) {
	dir := t.TempDir()
	fifo := filepath.Join(dir, "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(dir, "link")
	if err := os.Symlink("/dev/null", link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, fifo, link, "/dev/zero"} {
		_, _, err := Load(path)
		var failed *Error
		if !errors.Is(err, ErrNotRegular) || !errors.As(err, &failed) {
			t.Errorf("Load(%s): %v", path, err)
		}
		err = Edit(t.Context(), path, func(f *File) error { return f.AddCluster("web") })
		if !errors.Is(err, ErrNotRegular) {
			t.Errorf("Edit(%s): %v", path, err)
		}
	}
	if _, _, err := Load(filepath.Join(fifo, "cluster.conf")); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("Load below a FIFO: %v", err)
	}
	loop := filepath.Join(dir, "loop")
	if err := os.Symlink("loop", loop); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Load(loop); !errors.Is(err, syscall.ELOOP) || !strings.Contains(err.Error(), loop) {
		t.Errorf("Load of a loop: %v", err)
	}
}

// mistakes has twelve different mistakes.
const mistakes = `cluster:
	name = my.web
	node_count = 4
	hearbeat_mode = global

node:
	name = a
	cluster = my.web
	number = 0
	ip_address = 10.0.0.1
	ip_port = 7777

node:
	name = a
	cluster =   my.web
	number = 300
	ip_address = fe80::1
	ip_port = 65535

nodes:
	name = x

node:
	name = c
	cluster = my.wed
	number = 1

node:
	number   =   two
	cluster = my.web
	ip_address = 10.0.0.1
	ip_port = 7777
	rack 4
`

func TestAllMistakesAtOnce(t *testing.T) {
	want := []string{
		"2:9 name-characters",
		"4:2 unknown-attribute",
		"14:9 duplicate-name",
		"16:11 number-range",
		"17:15 address-ipv6",
		"18:12 port-range",
		"20:1 unknown-stanza",
		"23:1 missing-attribute",
		"23:1 missing-attribute",
		"25:12 unknown-cluster",
		"28:1 missing-attribute",
		"29:15 number-syntax",
		"31:15 duplicate-address",
		"33:7 syntax-attribute",
	}
	_, findings := Parse("c", []byte(mistakes))
	var got []string
	for _, f := range findings {
		got = append(got, fmt.Sprintf("%d:%d %s", f.Line, f.Column, f.Code))
	}
	if !slices.Equal(got, want) {
		t.Errorf("findings:\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestMisnamedCluster has the name of the cluster wrong: the nodes' own mistakes show too,
// and nothing that only follows from the name.
func TestMisnamedCluster(t *testing.T) {
	f, findings := Parse("c", []byte(`cluster:
	name = wbe
	node_count = 2

node:
	name = a
	cluster = web
	number = 1
	ip_address = 10.0.0.1
	ip_port = 77777

node:
	name = b
	cluster = web
	number = 1
	ip_address = 10.0.0.2
	ip_port = 7777
`))
	if got, want := codes(findings), []string{"unknown-cluster", "port-range", "duplicate-number"}; !slices.Equal(got, want) {
		t.Errorf("findings: %v, want %v", findings, want)
	}
	if findings.ErrPermissive() != nil || len(f.Clusters()) != 1 || len(f.Clusters()[0].Nodes) != 0 {
		t.Errorf("%v, %+v: the C tools read a cluster without nodes", findings.ErrPermissive(), f.Clusters())
	}
}

func TestFindingTextAndJSON(t *testing.T) {
	_, findings := Parse("/etc/ocfs2/cluster.conf", []byte("cluster:\n\tname = web\n\tnode_count = 2\n"))
	if len(findings) != 1 {
		t.Fatal(findings)
	}
	wantText := "/etc/ocfs2/cluster.conf:3:15: error: node_count is 2, but this cluster has 0 node stanzas; expected 0;" +
		" fix: write node_count = 0, or look for a missing or misspelt node [node-count]"
	if got := findings[0].String(); got != wantText {
		t.Errorf("text: %s\nwant: %s", got, wantText)
	}
	wantJSON := `{"file":"/etc/ocfs2/cluster.conf","line":3,"column":15,"severity":"error","code":"node-count",` +
		`"found":"node_count is 2, but this cluster has 0 node stanzas","expected":"0",` +
		`"mend":"write node_count = 0, or look for a missing or misspelt node","permissible":true,"fix":"write node_count = 0, or look for a missing or misspelt node"}`
	if got, err := json.Marshal(findings[0]); err != nil || string(got) != wantJSON {
		t.Errorf("JSON: %s, %v\nwant: %s", got, err, wantJSON)
	}
}

func TestFindingsErr(t *testing.T) {
	warning := Finding{Severity: cluster.SeverityWarning}
	lenient := Finding{Severity: cluster.SeverityError, Permissible: true}
	strict := Finding{Severity: cluster.SeverityError, Code: "strict"}
	for _, test := range []struct {
		findings        Findings
		err, permissive int // how many findings the error has
	}{
		{nil, 0, 0},
		{Findings{warning}, 0, 0},
		{Findings{warning, lenient}, 1, 0},
		{Findings{strict, lenient, warning}, 2, 1},
	} {
		if got := count(test.findings.Err()); got != test.err {
			t.Errorf("%v.Err: %d findings, want %d", test.findings, got, test.err)
		}
		if got := count(test.findings.ErrPermissive()); got != test.permissive {
			t.Errorf("%v.ErrPermissive: %d findings, want %d", test.findings, got, test.permissive)
		}
	}
	if text := (Findings{strict, lenient}).Err().Error(); !strings.Contains(text, "strict") || !strings.Contains(text, "(and 1 more)") {
		t.Error(text)
	}
}

// count returns how many findings an error has; 0 for nil.
func count(err error) int {
	if invalid, ok := errors.AsType[*InvalidError](err); ok {
		return len(invalid.Findings)
	}
	return 0
}

// member is a node of a cluster.
func member(of string) string {
	return "node:\n\tcluster = " + of + "\n\tname = a\n\tnumber = 1\n\tip_address = 192.0.2.1\n\tip_port = 7777\n"
}

// TestStrays: what is wrong in nodes of a cluster that the file does not have shows at once, and
// no fix hides a node.
func TestStrays(t *testing.T) {
	broken := func(of string) string { return strings.Replace(member(of), "7777", "99999", 1) }
	second := strings.NewReplacer("= a\n", "= b\n", "= 1\n", "= 2\n", "2.1\n", "2.2\n")
	for _, c := range []struct {
		what, text string
		want       string
		refused    bool // by the C tools and the kernel, too
	}{
		{"a misspelt cluster explains the count", "cluster:\n\tname = web\n\tnode_count = 2\n" + member("web") + second.Replace(broken("wbe")),
			"error unknown-cluster, error port-range", false},
		{"the count was made to fit", "cluster:\n\tname = web\n\tnode_count = 1\n" + member("web") + second.Replace(member("wbe")),
			"error node-count, error unknown-cluster", false},
		{"another cluster", "cluster:\n\tname = web\n\tnode_count = 1\n" + member("web") + broken("storage"), "warning unknown-cluster, warning port-range", false},
		{"a cluster with another number", "cluster:\n\tname = db1\n\tnode_count = 1\n" + member("db1") + broken("db2"), "warning unknown-cluster, warning port-range", false},
		{"an error in a member stays one", "cluster:\n\tname = web\n\tnode_count = 2\n" + broken("web") + second.Replace(member("wbe")),
			"error port-range, error unknown-cluster", true},
	} {
		f, findings := Parse("c", []byte(c.text))
		var got []string
		for _, finding := range findings {
			got = append(got, fmt.Sprintf("%s %s", finding.Severity, finding.Code))
		}
		if all := strings.Join(got, ", "); all != c.want || (findings.ErrPermissive() != nil) != c.refused {
			t.Errorf("%s: %s, want %s: %v", c.what, all, c.want, findings)
		}
		if n := len(f.Clusters()[0].Nodes); n != 1 {
			t.Errorf("%s: %d nodes are used, the C tools use 1", c.what, n)
		}
	}
}

func TestFixesSuggestTheNearestWord(t *testing.T) {
	for _, test := range []struct{ text, fix string }{
		{"nod:\n", "write node"},
		{"router:\n", "remove it with its attributes"},
		{web + "\tnodecount = 1\n", "write node_count"},
		{"cluster:\n\tname = web\n\tnode_count = 2\n" + member("web") + strings.NewReplacer("= a\n", "= b\n", "= 1\n", "= 2\n", "2.1\n", "2.2\n").Replace(member("wep")), `write "web"`},
		{web + member("storage"), "correct the name, or add the cluster"},
	} {
		_, findings := Parse("c", []byte(test.text))
		if len(findings) != 1 || findings[0].Mend != test.fix {
			t.Errorf("%q: %v, want the fix %q", test.text, findings, test.fix)
		}
	}
}

// TestFindingsAreShort reads lines that are as long as a file can be.
func TestFindingsAreShort(t *testing.T) {
	word := strings.Repeat("x", 100000)
	for _, text := range []string{
		word + "\n", word + ":\n", word + ": x\n", word + " :\n", word + " = 1\n", " " + word + "\n", " " + word + " x\n", " " + word + ":\n",
		"node:\n " + word + " = 1\n", "cluster:\n name = " + word + "\n node_count = " + word + "\n heartbeat_mode = " + word + "\n",
		"node:\n cluster = " + word + "\n",
	} {
		_, findings := Parse("c", []byte(text))
		if len(findings) == 0 {
			t.Errorf("%.20q: nothing found", text)
		}
		for _, f := range findings {
			if line := f.String(); len(line) > 600 {
				t.Errorf("%.20q: a line of %d bytes: %.300s", text, len(line), line)
			}
		}
	}
}
