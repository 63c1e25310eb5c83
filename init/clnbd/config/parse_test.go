// SPDX-License-Identifier: Apache-2.0

package config

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// sample has each kind of line.
const sample = `# a disk from one machine, by two routes
client data /dev/nbd0 192.0.2.9,10.0.0.9 10809 -t 20 -i 0AB1-22FF
client "old" nbd3 disks.example.org 10809 --export="my disk" -r # read-only

server data 10809 /srv/data.img --allow 192.0.2.1,192.0.2.0/28 --listen 192.0.2.9
server cd 10810 "/srv/a cd.iso" --read-only --allow=2001:db8::/64
server scratch 10811 /dev/vg/scratch --allow 192.0.2.1 --cache --group disk --reservation-file "/srv/shared/the keys"
`

func mustParse(t testing.TB, text string) *File {
	t.Helper()
	f, findings := Parse("clnbd.conf", text)
	if len(findings) > 0 {
		t.Fatalf("findings:\n%v", findings)
	}
	return f
}

func TestParse(t *testing.T) {
	f := mustParse(t, sample)
	want := &File{
		Clients: []Client{
			{ID: "data", Routes: []string{"192.0.2.9", "10.0.0.9"}, Port: 10809, Identity: "0AB1-22FF", Timeout: 20 * time.Second, Pos: conf.Pos{File: "clnbd.conf", Line: 2, Column: 1}},
			{ID: "old", Device: 3, Routes: []string{"disks.example.org"}, Port: 10809, Export: "my disk", ReadOnly: true, Pos: conf.Pos{File: "clnbd.conf", Line: 3, Column: 1}},
		},
		Servers: []Server{
			{ID: "data", Port: 10809, Resource: "/srv/data.img", Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.0/28")},
				Listen: []netip.Addr{netip.MustParseAddr("192.0.2.9")}, Pos: conf.Pos{File: "clnbd.conf", Line: 5, Column: 1}},
			{ID: "cd", Port: 10810, Resource: "/srv/a cd.iso", ReadOnly: true, Allow: []netip.Prefix{netip.MustParsePrefix("2001:db8::/64")}, Pos: conf.Pos{File: "clnbd.conf", Line: 6, Column: 1}},
			{ID: "scratch", Port: 10811, Resource: "/dev/vg/scratch", Cache: true, Group: "disk", ReservationFile: "/srv/shared/the keys", Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}, Pos: conf.Pos{File: "clnbd.conf", Line: 7, Column: 1}},
		},
	}
	if !reflect.DeepEqual(f, want) {
		t.Errorf("got  %+v\nwant %+v", f, want)
	}
}

// malformed are lines with one mistake each, with its code and column.
var malformed = []struct {
	line   string
	code   string
	column int
}{
	{"disk data /dev/nbd0 10.0.0.9 10809", "clnbd-kind", 1},
	{"clinet data /dev/nbd0 10.0.0.9 10809", "clnbd-kind", 1},
	{"client", "clnbd-missing", 1},
	{"client data", "clnbd-missing", 8},
	{"client data /dev/nbd0 10.0.0.9", "clnbd-missing", 23},
	{"client data /dev/nbd0 10.0.0.9 -r", "clnbd-missing", 23},
	{"client ../x /dev/nbd0 10.0.0.9 10809", "clnbd-id", 8},
	{"client generic /dev/nbd0 10.0.0.9 10809", "clnbd-id", 8},
	{`client "" /dev/nbd0 10.0.0.9 10809`, "clnbd-id", 8},
	{"client data /dev/nda 10.0.0.9 10809", "clnbd-device", 13},
	{"client data /dev/sda 10.0.0.9 10809", "clnbd-device", 13},
	{"client data /dev/nbd0p1 10.0.0.9 10809", "clnbd-device", 13},
	{"client data /dev/nbd99999 10.0.0.9 10809", "clnbd-device", 13},
	{"client data /dev/nbd01 10.0.0.9 10809", "clnbd-device", 13},
	{"client data /dev/nbd0 10.0.0 10809", "clnbd-address", 23},
	{"client data /dev/nbd0 10.0.0.9:10809 10809", "clnbd-address", 23},
	{"client data /dev/nbd0 10.0.0.9, 10809", "clnbd-address", 32},
	{"client data /dev/nbd0 nbd://10.0.0.9 10809", "clnbd-address", 23},
	{"client data /dev/nbd0 10.0.0.9 0", "clnbd-port", 32},
	{"client data /dev/nbd0 10.0.0.9 nbd", "clnbd-port", 32},
	{"client data /dev/nbd0 10.0.0.9 70000", "clnbd-port", 32},
	{"client data /dev/nbd0 10.0.0.9 10809 -t 4", "clnbd-value", 41},
	{"client data /dev/nbd0 10.0.0.9 10809 -t", "clnbd-value", 38},
	{"client data /dev/nbd0 10.0.0.9 10809 --timeout=fast", "clnbd-value", 48},
	{"client data /dev/nbd0 10.0.0.9 10809 --read-only=yes", "clnbd-value", 38},
	{"client data /dev/nbd0 10.0.0.9 10809 -r -r", "clnbd-duplicate", 41},
	{"client data /dev/nbd0 10.0.0.9 10809 -a", "clnbd-refused", 38},
	{"client data /dev/nbd0 10.0.0.9 10809 --tiemout 20", "clnbd-option", 38},
	{"client data /dev/nbd0 10.0.0.9 10809 20", "clnbd-option", 38},
	{`client data /dev/nbd0 10.0.0.9 10809 -N "a disk`, "clnbd-quote", 41},
	{"client data\x00 /dev/nbd0 10.0.0.9 10809", "clnbd-byte", 12},
	{"server data 10809 data.img --allow 10.0.0.1", "clnbd-resource", 19},
	{"server data 10809 /srv/../etc/shadow --allow 10.0.0.1", "clnbd-resource", 19},
	{"server data 10809 /srv/data.img", "clnbd-allow", 1},
	{"server data 10809 /srv/data.img --allow 10.0.0.1 --group a:b", "clnbd-value", 58},
	{"server data 10809 /srv/data.img --allow 10.0.0.1/24", "clnbd-address", 41},
	{"server data 10809 /srv/data.img --allow everybody", "clnbd-address", 41},
	{"server data 10809 /srv/data.img --allow 10.0.0.1 --listen eth0", "clnbd-address", 59},
	{"server data 10809 /srv/a --allow 10.0.0.1 --reservation-file keys", "clnbd-value", 62},
	{"server data 10809 /srv/a --allow 10.0.0.1 --reservation-file /srv/a", "clnbd-value", 62},
	{"server data 10809 /srv/a --allow 10.0.0.1 --reservation-file /run/keys", "clnbd-value", 62},
	{"server data 10809 /srv/a /srv/b --allow 10.0.0.1", "clnbd-option", 26},
	{"server data 10809 /srv/data.img -l0 --allow 10.0.0.1", "clnbd-refused", 33},
}

func TestMalformed(t *testing.T) {
	var all strings.Builder
	for _, c := range malformed {
		_, findings := Parse("clnbd.conf", c.line)
		errors := findings.Errors()
		if len(errors) != 1 || errors[0].Column != c.column || string(errors[0].Code) != c.code || errors[0].Mend == "" {
			t.Errorf("%q: got %v, want one %s in column %d", c.line, findings, c.code, c.column)
		}
		all.WriteString(c.line + "\n")
	}
	f, findings := Parse("clnbd.conf", all.String())
	lines := make(map[int]bool)
	for _, finding := range findings.Errors() {
		lines[finding.Line] = true
	}
	if len(lines) != len(malformed) || len(f.Clients)+len(f.Servers) > 0 {
		t.Errorf("together %d of %d lines are wrong", len(lines), len(malformed))
	}
}

// TestTwice: what only one line may have.
func TestTwice(t *testing.T) {
	for _, second := range []string{
		"client data /dev/nbd1 10.0.0.9 10809",
		"client more /dev/nbd0 10.0.0.9 10809",
		"server data 10810 /srv/b --allow 10.0.0.1",
		"server more 10809 /srv/b --allow 10.0.0.1",
	} {
		_, findings := Parse("clnbd.conf", "client data /dev/nbd0 10.0.0.9 10809\nserver data 10809 /srv/a --allow 10.0.0.1\n"+second)
		if len(findings) != 1 || findings[0].Code != CodeDuplicate || findings[0].Line != 3 {
			t.Errorf("%s: %v", second, findings)
		}
	}
}

// TestOldFile: a configuration of ENBD is read, and what clnbd does by itself is said.
func TestOldFile(t *testing.T) {
	f, findings := Parse("enbd.conf", `module enbd rahead=20
client 1 /dev/nbd0 10.0.0.9 1100 -n 4 -p 10 -i mydisk -b 1024
`)
	if len(findings.Errors()) > 0 || len(findings) != 5 || len(f.Clients) != 1 || f.Clients[0].Identity != "" {
		t.Errorf("%v\n%+v", findings, f)
	}
}

// TestEncodings: an editor's way to save a file changes nothing.
func TestEncodings(t *testing.T) {
	want := mustParse(t, sample)
	dos := strings.ReplaceAll(sample, "\n", "\r\n")
	units := utf16.Encode([]rune(dos))
	little := make([]byte, 0, 2*len(units))
	big := make([]byte, 0, 2*len(units))
	for _, u := range units {
		little = binary.LittleEndian.AppendUint16(little, u)
		big = binary.BigEndian.AppendUint16(big, u)
	}
	for name, text := range map[string]string{
		"BOM": "\ufeff" + sample, "CRLF": dos, "CR": strings.ReplaceAll(sample, "\n", "\r"),
		"UTF-16LE": "\xff\xfe" + string(little), "UTF-16BE": "\xfe\xff" + string(big),
		"no last line end": strings.TrimSuffix(sample, "\n"),
		"case and blanks":  strings.ReplaceAll(strings.ReplaceAll(sample, "client ", "Client \t\u00a0"), "server ", "SERVER  "),
		"curly quotes":     strings.ReplaceAll(sample, `"my disk"`, "“my disk”"),
	} {
		if got := mustParse(t, text); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// TestPrinted: what is printed reads as the same file.
func TestPrinted(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	good := 0
	for range 3000 {
		var b strings.Builder
		for range random.IntN(4) {
			if random.IntN(2) == 0 {
				b.WriteString("client " + pick("a", "b", "c.d") + pick(" /dev/nbd0", " nbd1", " /dev/nbd12") + pick(" ::1", " 10.0.0.9,h", " x.y") + " 10809")
				for range random.IntN(3) {
					b.WriteString(pick(" -r", " -t 7", " -t30", ` -N "a b"`, " -N ''", " --export=", " -i 0011-2233", " -n 2", " # x"))
				}
			} else {
				b.WriteString("server " + pick("a", "b") + pick(" 1", " 2") + pick(" /a", ` "/a b"`, " /#") + pick(" --allow ::/0", " --allow=10.0.0.0/8,::1") + pick("", " -r", " --listen ::", " --cache", " --tls /k"))
			}
			b.WriteString("\n")
		}
		f := checkPrinted(t, b.String())
		good += len(f.Clients) + len(f.Servers)
	}
	if good < 1000 {
		t.Errorf("only %d lines were right", good)
	}
}

func checkPrinted(t *testing.T, text string) *File {
	t.Helper()
	f, _ := Parse("clnbd.conf", text)
	again, findings := Parse("clnbd.conf", f.String())
	if len(findings.Errors()) > 0 {
		t.Fatalf("%q\nreads as %+v\nprinted as %s\nwhich is wrong: %v", text, f, f, findings)
	}
	plain := func(f *File) File {
		var p File
		for _, c := range f.Clients {
			c.Pos = conf.Pos{}
			p.Clients = append(p.Clients, c)
		}
		for _, s := range f.Servers {
			s.Pos = conf.Pos{}
			p.Servers = append(p.Servers, s)
		}
		return p
	}
	if !reflect.DeepEqual(plain(f), plain(again)) {
		t.Fatalf("%q\nreads as %+v\nprinted  %+v", text, f, again)
	}
	return f
}

// FuzzParse: no file crashes the parser, every finding lies within the text, and what is
// printed reads as the same file.
func FuzzParse(f *testing.F) {
	f.Add(sample)
	for _, c := range malformed {
		f.Add(c.line)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, findings := Parse("clnbd.conf", text)
		plain, _ := textfile.Decode(text)
		lines := strings.Split(plain, "\n")
		for _, finding := range findings {
			if finding.Line < 1 || finding.Line > len(lines) || finding.Column < 1 || finding.Column > len(lines[finding.Line-1])+1 {
				t.Fatalf("%v lies outside of %q", finding, text)
			}
		}
		checkPrinted(t, text)
	})
}

// TestOtherPrograms: options as people type them for nbd-client and nbd-server mean the same here.
func TestOtherPrograms(t *testing.T) {
	for options, want := range map[string]string{
		"-name data -persist -timeout 600":      "-N data -t 600",
		"-N data -p -t 30 -R":                   "-N data -t 30 -r",
		"--name=data --readonly":                "-N data -r",
		"-persist -timeout=30 -block-size 4096": "-t 30",
		"-C 4 -swap -systemd-mark -nofork":      "",
		"-connections 1 -T 60 -g -L":            "",
		"—name data –t 30 −r":                   "-N data -t 30 -r", // a word processor's dashes
		"–timeout=30 ‑‑read‑only":               "-t 30 -r",
		"-Ndisk -t30 -p 10 -n 1 -x5 -b1024":     "-N disk -t 30",
		"-persist -timeout 30 -identifier x":    "-t 30",
		"—tls=/etc/clnbd.key -r":                "-r --tls /etc/clnbd.key",
	} {
		f, findings := Parse("clnbd.conf", "client d /dev/nbd0 192.0.2.9 10809 "+options)
		if len(findings.Errors()) > 0 || len(f.Clients) != 1 || f.Clients[0].String() != strings.TrimSpace("client d /dev/nbd0 192.0.2.9 10809 "+want) {
			t.Errorf("%s: %v\n%v", options, f, findings)
		}
	}
	for options, want := range map[string]string{
		"–allow 192.0.2.1":                         "--allow 192.0.2.1",
		"--allow 192.0.2.1 --tls \"/etc/my key\"":  "--allow 192.0.2.1 --tls \"/etc/my key\"",
		"—allow=192.0.2.1 —cache –r":               "--allow 192.0.2.1 -r --cache",
		"--allow 192.0.2.1 --sync --flush --fua":   "--allow 192.0.2.1",
		"-allow 192.0.2.1 -M 0 -listenaddr ::1":    "--allow 192.0.2.1 --listen ::1",
		"--allow 192.0.2.1 --readonly -i mine -h2": "--allow 192.0.2.1 -r",
	} {
		f, findings := Parse("clnbd.conf", "server d 10809 /srv/d "+options)
		if len(findings.Errors()) > 0 || len(f.Servers) != 1 || f.Servers[0].String() != "server d 10809 /srv/d "+want {
			t.Errorf("%s: %v\n%v", options, f, findings)
		}
	}
	for line, fix := range map[string]string{
		"client d /dev/nbd0 192.0.2.9 10809 -certfile /etc/x":    "write --tls /etc/clnbd.key",
		"client d /dev/nbd0 192.0.2.9 10809 --nmae data":         "write --name",
		"client d /dev/nbd0 192.0.2.9 10809 -x":                  "write --tls /etc/clnbd.key",
		"client d /dev/nbd0 192.0.2.9 10809 -enable-tls":         "write --tls /etc/clnbd.key",
		"client d /dev/nbd0 192.0.2.9 10809 --tls clnbd.key":     "write /etc/clnbd.key",
		"server d 10809 /srv/d --allow 192.0.2.1 --force_tls":    "write --tls /etc/clnbd.key",
		"server d 10809 /srv/d --authfile /etc/nbd-server/allow": "--allow ADDRESS,ADDRESS",
		"nbd0 gamma data": "write client data /dev/nbd0 gamma 10809 -N data",
		"/dev/nbd3\tgamma\tdisk port=10810,persist,timeout=30,bs=4096": "write client disk /dev/nbd3 gamma 10810 -N disk -t 30",
		"nbd0 gamma data certfile=/etc/c,keyfile=/etc/k,ro":            "-N data -r --tls /etc/clnbd.key",
		"[generic]\n\tuser = nbd\n[data]\nexportname = /srv/data":      "write such a line for each disk, as server data",
		"AUTO_GEN=\"n\"\nNBD_DEVICE[0]=/dev/nbd0\nNBD_TYPE[0]=r":       "write such a line for each disk, as client data",
	} {
		f, findings := Parse("clnbd.conf", line)
		if e := findings.Errors(); len(e) != 1 || !strings.Contains(e[0].Mend, fix) || len(f.Clients)+len(f.Servers) > 0 {
			t.Errorf("%q: %v", line, findings)
		}
	}
}

// TestAdvice: what nbdtab's lines are to be replaced with is a line of this file.
func TestAdvice(t *testing.T) {
	_, findings := Parse("clnbd.conf", "nbd1 gamma data persist,timeout=30,port=10810")
	f, wrong := Parse("clnbd.conf", strings.TrimPrefix(findings[0].Mend, "write "))
	if len(wrong) > 0 || len(f.Clients) != 1 || f.Clients[0].Device != 1 || f.Clients[0].Export != "data" || f.Clients[0].Timeout != 30*time.Second || f.Clients[0].Port != 10810 {
		t.Errorf("%v: %+v, %v", findings, f, wrong)
	}
}

// TestLargeDevice: a device that only some drivers have does not keep the other disks from being used.
func TestLargeDevice(t *testing.T) {
	f, findings := Parse("clnbd.conf", "client a /dev/nbd32767 192.0.2.9 10809\nclient b /dev/nbd32768 192.0.2.9 10809")
	if len(findings.Errors()) > 0 || len(findings) != 1 || findings[0].Line != 2 || len(f.Clients) != 2 {
		t.Errorf("%v, %v", f, findings)
	}
}

func TestLatin1OnlyInComments(t *testing.T) {
	const server = "server data 10809 /srv/a --allow 192.0.2.1"
	for text, valid := range map[string]bool{
		"# donn\xe9es\n" + server:                                true,
		server + " # donn\xe9es":                                 true,
		strings.Replace(server, "/srv/a", "/srv/a#\xe9", 1):      false,
		strings.Replace(server, "/srv/a", "\"/srv/a #\xe9\"", 1): false,
	} {
		if f, findings := Parse("clnbd.conf", text); (len(findings) == 0) != valid || (len(f.Servers) == 1) != valid {
			t.Errorf("%q: %v", text, findings)
		}
	}
}
