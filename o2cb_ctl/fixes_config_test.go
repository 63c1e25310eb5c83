// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
)

// configCheckers are o2cb_ctl check, and the check of a definition by o2cb_ctl import.
func configCheckers() []checker {
	kinds := savedKinds()
	read := func(k savedKind) func(string) cluster.Findings {
		return func(text string) cluster.Findings {
			_, findings := k.read(text)
			return findings
		}
	}
	// The settings have the rules of package cluster on timing, and cluster.conf has all others.
	return []checker{{
		name: "cluster.conf", read: read(kinds[0]), texts: confCases(kinds[0].clean),
		sources: []string{"libo2cb/conf/[^l]*.go", "libo2cb/cluster/names.go", "libo2cb/cluster/rules.go",
			"libo2cb/boot_heartbeats.go", "o2cb_ctl/internal/cmd/config/*.go"},
		command: "o2cb_ctl check --json", prepare: edit("s/127.0.0.1/192.0.2.1/"), machines: []machineCase{
			{edit("s/^node:/Node:/"), `(o2cb_ctl fmt --fix .*)`, `eval "command $1 --yes"`},
			{edit(`s/$/\r/`), `(o2cb_ctl fmt --fix .*)`, `eval "command $1 --yes"`},
			{": >etc/ocfs2/cluster.conf", `(o2cb add-cluster) NAME`, `eval "$1 web"`},
			{edit(`s/node_count.*/&\n\theartbeat_mode = global/`), `(o2cb add-heartbeat web) DEVICE`, `eval "$1 ` + someRegion + `"`},
			{"echo gamma >proc/sys/kernel/hostname", `rename a node, or type: (.*) NAME`, `eval "$1 beta"`},
			{"echo gamma >proc/sys/kernel/hostname", `rename a node`, edit("s/alpha/gamma/")},
			{"echo sdb1 >etc/ocfs2/heartbeats", `correct the line`, "echo /dev/sdb1 >etc/ocfs2/heartbeats"},
		},
		elsewhere: map[string]string{"correct ip_address": "tests/services/clinit/fixes_test.go TestFixesOfUnits"},
		untested:  map[string]string{"convert the file to Unix": shadowed, "save the file without one": shadowed},
	}, {
		name: "settings", read: read(kinds[1]), texts: settingsCases(),
		sources: []string{"libo2cb/settings/[fiklmpv]*.go", "libo2cb/cluster/timing.go"}, // the others edit the file
		command: "o2cb_ctl check --json", prepare: edit("s/127.0.0.1/192.0.2.1/"), machines: []machineCase{
			{setting(`O2CB_BOOTCLUSTER = web\n`), `(o2cb_ctl fmt --fix .*)`, `eval "command $1 --yes"`},
			{setting(`O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=wbe\n`), `write (\S+)$`, `sed -i "2c$1" etc/default/o2cb`},
			{setting(`O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=web\n`) + "; : >etc/ocfs2/cluster.conf", `add the cluster: (.*) NAME`, `eval "$1 web"`},
			{setting(`O2CB_NOTIFY=https://example.org/?a&b\n`), `(o2cb_ctl configure .*) ADDRESS`, `eval "$1 root@example.org"`},
			{setting(`O2CB_NOTIFY=root@example.org\n`) + "; mkdir -p var/lib/dpkg/info; : >var/lib/dpkg/info/ocfs2-tools.postinst",
				`(mkdir .*)`, `eval "$(echo "$1" | sed 's| /| ./|g')"`},
			{setting(`O2CB_LOCK_GROUP=staff\n`), `create the group`, `echo staff:x:50: >etc/group`},
			{setting(`O2CB_LOCK_GROUP=staff\n`), `create the group or write its number`, `sed -i s/staff/50/ etc/default/o2cb`},
			{setting(`O2CB_ENABLED=true\n`) + "; mkdir etc/sysconfig; echo O2CB_ENABLED=false >etc/sysconfig/o2cb", `move the values .*, then type: (.*)`, `eval "$1"`},
		},
		elsewhere: map[string]string{"o2cb_ctl service enable": "o2cb_ctl/mistakes_test.go TestMistakes"},
	}, {
		name: "definition", read: read(kinds[2]), texts: definitionCases(kinds[2].clean),
		sources:   []string{"libo2cb/definition/*.go", "libo2cb/internal/tree/tree.go"},
		elsewhere: map[string]string{"import it, and export it again": "o2cb_ctl/fixes_config_test.go TestFixOfDefinitionForms"},
		untested:  map[string]string{"export it again with this version": "there is only one version of the format"},
	}}
}

const shadowed = "no known text reaches it: the finding [form] comes instead"

const someRegion = "77D95EF51C0149D2823674FCC162CF8B"

func confCases(clean string) []textCase {
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }
	node := func(n int) string {
		return fmt.Sprintf("\nnode:\n\tcluster = web\n\tnumber = %d\n\tip_port = 7777\n\tip_address = 198.18.0.%[1]d\n\tname = n%[1]d\n", n)
	}
	region := func(name string) string { return "\nheartbeat:\n\tcluster = web\n\tregion = " + name + "\n" }
	two := func(old, new string) string {
		return with("count = 1", "count = 2") + strings.Replace(node(1), old, new, 1)
	}
	full, regions := with("count = 1", "count = 256"), clean
	for n := 1; n < cluster.MaxNodes; n++ {
		full += node(n)
	}
	for n := range cluster.MaxRegions {
		regions += region(fmt.Sprintf("%032X", n))
	}
	long, large := strings.Repeat("a", 65), strings.Repeat("#", 1<<20+1)
	return []textCase{
		{large, `check that this is the right file`, large, clean},
		{with("= alpha", "="), `write one`, "name =", "name = alpha"},
		{with("alpha", "a/lpha"), `take it out`, "/", ""},
		{with("alpha", long), `shorten it`, long, long[1:]},
		{with("alpha", "al+pha"), `write "(.*)", here and in each stanza`, "al+pha", "$1"},
		{with("web", "w+b"), `write "(.*)", here and in each stanza`, "w+b", "$1", "w+b", "$1"},
		{with("alpha", "+alpha"), `use only these characters`, "+", ""},
		{with("alpha", "alpha.example.org"), `write "(\w+)", which fits`, "alpha.example.org", "$1"},
		{with("alpha", "_alpha"), `name the node after its host`, "_alpha", "alpha"},
		{with("alpha", "1st"), `nothing breaks; a name that starts with a letter`, "1st", "first"},
		{with("web", "_web"), `rename the cluster before you make the first volume`, "_web", "web", "_web", "web"},
		{with("= 0", "= 255"), `give the node a number`, "255", "1"},
		{with("= 0", "= zero"), `write the number in decimal digits`, "zero", "0"},
		{with("= 0", "= -1"), `correct the number`, "-1", "1"},
		{with("7777", "77777"), `use (\d+)`, "77777", "$1"},
		{with("192.0.2.1", "2001:db8::1"), `write the node's IPv4 address`, "2001:db8::1", "192.0.2.1"},
		{with("192.0.2.1", "224.0.0.1"), `write the address of the node`, "224.0.0.1", "192.0.2.1"},
		{with("192.0.2.1", "a.example.org"), `write the address itself`, "a.example.org", "192.0.2.1"},
		{with("192.0.2.1", "192.0.2.1:7000"), `write (\S+), and the port as (\w+)`, "192.0.2.1:7000", "$1", "ip_port = 7777", "$2 = 7000"},
		{with("local", "lokal"), `write (\w+), or global`, "lokal", "$1"},
		{with("= local", "="), `write (\w+), or remove the line`, "mode =", "mode = $1"},
		{with("= local", "="), `write local, or remove the line`, "\theartbeat_mode =\n", ""},
		{with("count = 1", "count = 2"), `write (node_count = \d+)`, "node_count = 2", "$1"},
		{two("n1", "ALPHA"), `name each node after its own host`, "ALPHA", "beta"},
		{two("n1", "alpha.example.org"), `name each node after its own host`, "alpha.example.org", "beta"},

		{two("n1", "alpha"), `rename one of the two nodes`, "alpha", "beta"},
		{two("n1", "alpha"), `rename one of the two nodes, or remove it and lower the node_count`, strings.Replace(node(1), "n1", "alpha", 1), "", "count = 2", "count = 1"},
		{two("number = 1", "number = 0"), `give one of the two the number (\d+)`, "number = 0", "number = $1"},
		{two("198.18.0.1", "192.0.2.1"), `correct one of the two`, "192.0.2.1", "192.0.2.2"},
		{two("198.18.0.1", "127.0.0.1"), `write the address of the node`, "127.0.0.1", "192.0.2.2"},
		{full + node(255), `remove nodes, and lower the node_count`, node(255), "", "= 256", "= 255"},
		{clean + region("zz"), `o2cb_ctl volume shows the UUID`, "zz", someRegion},
		{clean + region(someRegion) + region(someRegion), `remove one of the two stanzas`, region(someRegion), ""},
		{regions + region(someRegion), `remove regions`, region(someRegion), ""},

		{with("\tnumber = 0\n", ""), `add (\w+ =) VALUE`, "", "\t$1 0"},
		{clean + "\tnumber = 1\n", `remove one of the two`, "\tnumber = 1\n", ""},
		{clean + "\tcolour = red\n", `remove it, or put # in the first column`, "\tcolour", "#\tcolour"},
		{with("number", "nubmer"), `write (\w+)`, "nubmer", "$1"},
		{with("node:", "ndoe:"), `write (\w+)$`, "ndoe", "$1"},
		{clean + "\nrouter:\n\tname = r\n", `remove it with its attributes`, "router:\n\tname = r\n", ""},
		{two("web", "wbe"), `write "(\w+)"`, "wbe", "$1"},
		{with("cluster = web", "cluster = shop"), `write "(\w+)" or "(\w+)" in all of them`, "shop", "$1"},
		{with("cluster = web", "cluster = shop"), `write "(\w+)" or "(\w+)" in all of them`, "web", "$2"},
		{two("web", "shop"), `correct the name`, "shop", "web"},
		{clean + "\ncluster:\n\tname = web\n\tnode_count = 0\n", `rename or remove one of the two`, "web", "shop"},

		{with("node:", "node: first"), `put it on a line of its own, a comment with #`, "node: first", "# first\nnode:"},
		{clean + "\nrouter :\n", `remove the space`, "router :", "router:", "router:\n", ""}, // before a known word, the space is only a form
		{with("node:", "node alpha"), `write (\w+:), or indent`, "node alpha", "$1"},
		{with("\tnumber = 0", "number = \\\n0"), `indent the line`, "number", "\tnumber"},
		{with("\tnumber", "\t# first \\\n\tnumber"), `move the # to the first column`, "\t#", "#"},
		{with("node:", "\tnode:\x00"), `remove the spaces before it`, "\tnode:\x00", "node:"},
		{with("\tnumber", "\t+ first\n\tnumber"), `write NAME = VALUE, or make it a comment`, "\t+", "#\t+"},
		{with("number = 0", "number"), `write (\w+ =) VALUE$`, "number", "$1 0"},
		{with("number = 0", "number 0"), `write (\w+ =) VALUE;`, "number", "$1"},
		{with("\tnumber", "\n\tnumber"), `remove the empty line above it`, "\n\tnumber", "\tnumber"},
		{with("cluster:\n", ""), `put the header (\w+:)`, "# ours\n", "$1\n"},
		{clean + "\n\tname = db\n", `put a header such as`, "\tname = db", "cluster:\n\tnode_count = 0\n\tname = db"},
		{with("node:", "host:"), `write (\w+)$`, "host", "$1"},
		{with("node:", "host:"), `first correct the header`, "host", "node"},
		{with("node:", "node:\nnode:"), `remove this line`, "node:\n", ""},
		{with("node:", "+\nnode:"), `put # in the first column`, "+", "#+"},
		{clean + "\x00", `remove it$`, "\x00", ""},
		{with("node:", "\x00node:"), `remove it, and check`, "\x00", ""},
	}
}

func settingsCases() []textCase {
	const known = "O2CB_KNOWN_CONNECTIONS="
	large := strings.Repeat("#", 1<<20+1)
	return []textCase{
		{large, `check that this is the right file`, large, "O2CB_ENABLED=true"},
		{"O2CB_ENABLED=ture", `write (\w+) or false`, "ture", "$1"},
		{"O2CB_NODE=$(hostname)", `write what the command prints`, "$(hostname)", "alpha"},
		{"O2CB_NODE=$HOSTNAME", `write what it stands for`, "$HOSTNAME", "alpha"},
		{"OTHER=$x", `write what it stands for, or put the value in single quotes`, "$x", "'$$x'"},
		{"O2CB_NODE=alpha;", `write one word`, ";", ""},
		{"O2CB_NODE alpha", `write (\S+)$`, "O2CB_NODE alpha", "$1"},
		{"OTHER = 1", `write (\w+=)VALUE, without spaces`, "OTHER = ", "$1"},
		{"start", `write NAME=VALUE, or make the line a comment`, "start", "#start"},
		{"O2CB_NODE=al\x00pha", `remove all NUL bytes`, "\x00", ""},
		{"O2CB_NODE=alpha #\x00", `remove it`, "\x00", ""},
		{"O2CB_NODE=al\rpha\n", `remove it`, "\r", ""},
		{"O2CB_NODE=a\nO2CB_NODE=b", `remove one of the two`, "O2CB_NODE=b", ""},
		{"O2CB_BOOT_CLUSTER=web", `write (\w+)`, "O2CB_BOOT_CLUSTER", "$1"},
		{"O2CB_COLOUR=red", `remove it`, "O2CB_COLOUR=red", ""},
		{"O2CB_STACK=o2cbx", `write (\w+)`, "o2cbx", "$1"},
		{"O2CB_HEARTBEAT_THRESHOLD=061", `write the number in decimal digits`, "061", "61"},
		{"O2CB_HEARTBEAT_THRESHOLD=2", `correct the number, or leave it out`, "=2", "="},
		{"O2CB_HEARTBEAT_THRESHOLD=5", `raise it`, "=5", "=7"},
		{"O2CB_FENCE_METHOD=crash", `write (\w+), or`, "crash", "$1"},
		{"O2CB_KEEPALIVE_DELAY_MS=30000", `set both, the delay to a tenth`, "", "O2CB_IDLE_TIMEOUT_MS=300000"},
		{"O2CB_STORAGE_FENCING=maybe", `write (\w+) or false`, "maybe", "$1"},
		{"O2CB_IF_DECLARED_DEAD=halt", `write (\w+) or warn`, "halt", "$1"},
		{"O2CB_FENCE_AFTER=1", `write (\d+) to 600`, "=1", "=$1"},
		{"O2CB_WATCHDOG_FENCING=1", `write (\w+), false, or`, "=1", "=$1"},
		{known + "tcp:2001:db8::1:80", `write tcp:ADDRESS:PORT, with an IPv6 address in brackets`, "2001:db8::1", "[2001:db8::1]"},
		{known + "192.0.2.1:80", `write (\S+)$`, "192.0.2.1:80", "$1"},
		{known + "192.0.2.1/24", `write (\S+)$`, "192.0.2.1/24", "$1"},
		{known + "192.0.2", `correct or remove it`, "192.0.2", ""},
	}
}

func definitionCases(clean string) []textCase {
	with := func(old, new string) string { return strings.Replace(clean, old, new, 1) }
	other, large := "[[clusters]]\nname = \"web\"\n", strings.Repeat("#", definition.MaxSize+1)
	var many string
	for n := range definition.MaxClusters {
		many += fmt.Sprintf("[[clusters]]\nname = \"c%d\"\n", n)
	}
	return []textCase{
		{large, `check that this is the right file`, large, clean},
		{with("= 0", ": 0"), `correct the text here`, ": 0", "= 0"},
		{with("port", "colour"), `correct or remove it`, "colour = 7777", ""},
		{with("number = 0\n", ""), `add it`, "", "number = 0"},
		{with("= 0", "= true"), `correct the value`, "true", "0"},
		{with(`"local"`, `""`), `write one, or remove the line`, `heartbeat_mode = ""`, ""},
		{with("192.0.2.1", "alpha.org"), `write the address itself`, "alpha.org", "192.0.2.1"},
		{with("192.0.2.1", "192.0.2.1:7000"), `write (\S+), and the port as (\w+)`, "192.0.2.1:7000", "$1", "port = 7777", "$2 = 7000"},
		{with("heartbeat_mode", "regions = [\"77d95ef5-1c01-49d2-8236-74fcc162cf8b\"]\nheartbeat_mode"), `write (\w+)$`, "77d95ef5-1c01-49d2-8236-74fcc162cf8b", "$1"},
		{clean + other, `rename or remove one of the two`, other, ""},
		{many + other, `import them in parts`, other, ""},
	}
}

func TestFixOfDefinitionForms(t *testing.T) {
	kind := savedKinds()[2]
	text := strings.Replace(kind.clean, "number", "Number", 1)
	if _, findings := kind.read(text); len(findings) != 1 || findings[0].Mend != "import it, and export it again" {
		t.Fatal(findings)
	}
	root := t.TempDir()
	if err := layMachine("bare", root); err != nil {
		t.Fatal(err)
	}
	exported, ok := shellBelow(t, root)("rm $ROOT/etc/ocfs2/cluster.conf; echo '" + text + "' | o2cb_ctl import - >/dev/null 2>&1 && o2cb_ctl export")
	if _, findings := kind.read(exported); !ok || len(findings) > 0 {
		t.Errorf("%s: %v", exported, findings)
	}
}
