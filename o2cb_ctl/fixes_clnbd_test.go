// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// clnbdCheckers are the parts of clnbd check.
func clnbdCheckers() []checker {
	const (
		groups = "o2cb_ctl/internal/cmd/clnbd/group_test.go TestFixesOfGroups"
		images = "tests/services/nbdtools/clients_test.go TestOtherFormats"
	)
	return []checker{{
		name: "clnbd.conf", sources: []string{"init/clnbd/config/*.go"}, texts: append(diskCases(), optionCases()...),
		read: func(text string) cluster.Findings {
			_, findings := config.Parse("clnbd.conf", text)
			return cluster.Findings(findings)
		},
	}, {
		name: "clnbd files", sources: []string{"init/clnbd/internal/keyfile/keyfile.go", "init/clnbd/internal/serve/resource.go", "o2cb_ctl/internal/cmd/clnbd/group.go"},
		command: "clnbd check --json conf", prepare: `echo "server data 10809 $ROOT/img --allow 192.0.2.1 --tls \"$ROOT/my key\"" >conf`, machines: []machineCase{
			{"", `copy it from another machine, or make the first one with (.*)`, `eval "$1"`},
			{"clnbd key 'my key'; chmod 644 'my key'", `type (.*)`, `eval "$1"`},
			{"clnbd key 'my key'; chmod 640 'my key'", `type (.*)`, `eval "$1"`},
			{"echo x >'my key'", `correct it, or copy the file`, `clnbd key other; cp -p other 'my key'`},
			{"echo clnbd:00112233445566778899aabbccddeeff >'my key'", `make a new file with (.*) FILE`, `$1 new; sed -i 's/my key/new/' conf`},
		},
		elsewhere: map[string]string{"add to ": groups, ", and the line :::boot:": groups, "convert it": images,
			"replace that certificate in the file": "init/clnbd/internal/keyfile/keyfile_test.go TestRenewedCertificate"},
		untested: map[string]string{"type sudo clnbd check": "it names no fault", "nothing, if a client": "it asks for nothing"},
	}}
}

const (
	clientLine = "client data /dev/nbd0 192.0.2.9 10809 "
	serverLine = "server data 10809 /srv/data.img --allow 192.0.2.1 "
)

func diskCases() []textCase {
	client := func(old, new string) string { return strings.Replace(clientLine, old, new, 1) }
	server := func(old, new string) string { return strings.Replace(serverLine, old, new, 1) }
	whole := func(text, fix string) textCase { return textCase{text, fix, text, "$1"} }
	return []textCase{
		{clientLine + "\x01", `write the line again`, "\x01", ""},
		{clientLine + `-N "a b`, `add the closing quote`, "a b", `a b"`},
		{"module merge_requests=8", `remove it`, "module merge_requests=8", ""},
		{client("client", "cleint"), `write (\w+)`, "cleint", "$1"},
		{"note", `begin it with one of them, or make it a comment with #`, "note", "#note"},
		whole("nbd0 192.0.2.9 data port=1100,timeout=20,ro,certfile=/x", `write (.*)`),
		whole("nbd0 192.0.2.9 /srv/data.img", `write (.*)`),
		whole("NBD_HOST[0]=x", `write such a line for each disk, as (.*)`),
		whole("[generic]", `write such a line for each disk, as (.*)`),
		{client("10809", ""), `add what is missing`, ".9", ".9 10809"},
		{client("data", "generic"), `use another name`, "generic", "data"},
		{clientLine + "\n" + client("data", "more"), `choose another one`, "nbd0", "nbd1"},
		{client("nbd0", "sdb"), `write (\S+), or`, "/dev/sdb", "$1"},
		{client("nbd0", "ndb"), `write (\S+), the`, "/dev/ndb", "$1"},
		{client("nbd0", "nbd40000"), `use a smaller number`, "40000", "4"},
		{client(".9", ".9:10809"), `correct it; the port is the next field`, ":10809", ""},
		{client("10809", "nbd-port"), `write the server's port, which is (\d+)`, "nbd-port", "$1"},
		{server("/srv/", ""), `begin the path with /`, "data.img", "/srv/data.img"},
		{server("--allow 192.0.2.1", ""), `add (\S+) ADDRESS,ADDRESS`, ".img", ".img $1 192.0.2.1,192.0.2.2"},
		{server("192.0.2.1", "alpha"), `correct it`, "alpha", "192.0.2.1"},
		{server(".1", ".1/24"), `write (\S+) for that machine, or (\S+) for`, "192.0.2.1/24", "$1,$2"},
	}
}

func optionCases() []textCase {
	long := strings.Repeat("n", 256)
	all := []textCase{
		{clientLine + "-N " + long, `shorten it`, long, long[1:]},
		{clientLine + "-t 1", `write (\d+),`, "-t 1", "-t $1"},
		{clientLine + "-t", `write one, or remove the option`, "-t", ""},
		{clientLine + "-r -r", `remove one`, "-r", ""},
		{clientLine + "--read-only=yes", `remove the = and the value`, "=yes", ""},
		{clientLine + "--tls key", `write (\S+)`, "key", "$1"},
		{clientLine + "--timeuot 20", `write (\S+)`, "--timeuot", "$1"},
		{clientLine + "--timeuot=20", `write (\S+)`, "--timeuot", "$1"},
		{clientLine + "--colour red", `remove it, with its value`, "--colour red", ""},
		{clientLine + "--presist", `remove it`, "--presist", ""},
		{clientLine + "-N my disk", `remove it, or put a path with spaces between quotes`, "my disk", `"my disk"`},
		{serverLine + "--listen alpha", `correct it`, "alpha", "192.0.2.9"},
		{serverLine + "--group a:b", `write its name`, "a:b", "disk"},
		{serverLine + "--reservation-file /run/x", `write a path such as (\S+)`, "/run/x", "$1"},
		{"server data 10809 /srv/data.img --authfile /x", `write the addresses into the line instead: (\S+)`, "--authfile /x", "$1 192.0.2.1"},
	}
	const tls = `remove all options for TLS and write (\S+ \S+) once`
	for line, options := range map[string][]string{
		clientLine: {"-x", "-s", "-c /x", "--enable-tls --certfile /x --keyfile /y", "--certfil /x"},
		serverLine: {"--force-tls", "--certfile /x --keyfile /y"},
	} {
		for _, option := range options {
			all = append(all, textCase{line + option, tls, option, "$1"})
		}
	}
	for line, options := range map[string][]string{
		clientLine: {"-i 0123", "-n 4", "-x 5", "-p 10", "-b 1024", "-a", "--persist", "--unix"},
		serverLine: {"-s 10G", "-l /x", "--multi-file", "--copy-on-write"},
	} {
		for _, option := range options {
			fix := `(combine .*)?remove (it|the option)`
			if strings.Contains(option, " ") && option != "-l /x" {
				fix = `remove the option and its value`
			}
			all = append(all, textCase{line + option, fix, option, ""})
		}
	}
	return all
}
