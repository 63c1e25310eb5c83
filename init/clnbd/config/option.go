// SPDX-License-Identifier: Apache-2.0

package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/identity"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// This file has the options of client and server lines. Its tables also list the options of ENBD, nbd-client and
// nbd-server, so that a line copied from one of those programs gets exact advice.

// option describes an option of a line. Exactly one of the fields client, server, ignored and refused is set.
type option struct {
	short          string // "-t"
	long           string // "--timeout"; may be empty
	aliases        string // its names in nbd-client and nbd-server, separated by spaces
	hasValue       bool   // a value follows
	optionalNumber bool   // the value is a number and may be missing: programs differ in that

	// These check the option's value, and store it in the line.
	client func(*parser, *Client, word)
	server func(*parser, *Server, word)

	// Options of other programs that have no meaning here.
	origin  string // the program that has the option; "" for ENBD
	ignored string // why it is not needed; the option causes a warning
	refused string // what to do instead; the option is an error
}

// earlyAcknowledgement is the advice for ENBD's option -a.
const earlyAcknowledgement = "remove it: a crash would lose the writes that have not reached the server yet"

// wantsTLS is the advice for the TLS options of other programs.
const wantsTLS = "remove all options for TLS and write --tls /etc/clnbd.key once; make that file with clnbd key /etc/clnbd.key, and copy it to all machines"

// joinDisks is the advice for options that serve several files as one disk.
const joinDisks = "combine the disks with LVM or mdadm, name the combined device, and remove the option"

var clientOptions = []option{
	{short: "-N", long: "--export", aliases: "name", hasValue: true, client: func(p *parser, c *Client, value word) {
		if len(value.text) > 255 {
			p.errorAt(value, CodeValue, "the name is longer than 255 bytes", "the server's name for the disk", "shorten it")
		}
		c.Export = value.text
	}},
	{short: "-i", long: "--identity", hasValue: true, client: func(p *parser, c *Client, value word) {
		if !identity.Is(value.text) {
			p.warnAt(value, CodeIgnored, "clnbd ignores the identity "+textfile.Quote(value.text)+", because it is not a UUID",
				"the UUID of the data, as blkid prints it",
				"remove the option and its value: clnbd identifies a disk by its content")
			return
		}
		c.Identity = value.text
	}},
	{short: "-t", long: "--timeout", hasValue: true, client: func(p *parser, c *Client, value word) {
		n, err := strconv.Atoi(strings.TrimSuffix(value.text, "s"))
		if least := int(ShortestTimeout / time.Second); err != nil || n < least || n > 3600 {
			p.errorAt(value, CodeValue, "the timeout "+textfile.Quote(value.text)+" is not valid",
				fmt.Sprintf("%d to 3600 seconds", least),
				"write 20, a third of the time after which a node without its disk resets itself")
			return
		}
		c.Timeout = time.Duration(n) * time.Second
	}},
	{short: "-r", long: "--read-only", aliases: "readonly R", client: func(_ *parser, c *Client, _ word) { c.ReadOnly = true }},
	{long: "--tls", hasValue: true, client: func(p *parser, c *Client, value word) { c.TLS = p.keyFile(value) }},
	{short: "-n", aliases: "C connections", hasValue: true, optionalNumber: true, client: func(p *parser, _ *Client, value word) {
		if value.text != "1" && value.text != "" { // without a value it is nbd-client's -nofork
			p.warnAt(value, CodeIgnored, "clnbd uses one connection, not "+textfile.Quote(value.text),
				"1, because a delayed write on a second connection could overwrite a later write",
				"remove the option and its value; name the server's other addresses as further routes")
		}
	}},
	{short: "-a", refused: earlyAcknowledgement},
	{short: "-b", hasValue: true, ignored: "the server reports its block sizes"},
	{short: "-p", hasValue: true, optionalNumber: true, ignored: "the kernel monitors the connection, and clnbd reconnects"},
	{short: "-x", hasValue: true, optionalNumber: true, client: func(p *parser, _ *Client, value word) {
		if value.text == "" {
			p.errorAt(value, CodeRefused, "clnbd does not support the option -x of nbd-client", "a line without it", wantsTLS)
			return
		}
		p.warnAt(value, CodeIgnored, "clnbd ignores the option -x of ENBD, because it retries indefinitely",
			"a line without it", "remove the option and its value")
	}},
	{short: "-s", refused: wantsTLS},
	{short: "-c", hasValue: true, refused: wantsTLS},
	{long: "--persist", origin: nbdClient, ignored: "clnbd always reconnects"},
	{long: "--nofork", origin: nbdClient, ignored: "clnbd has one process for all disks"},
	{long: "--swap", aliases: "systemd-mark m", origin: nbdClient, ignored: "clnbd always protects itself against a memory shortage"},
	{long: "--block-size", aliases: "size B", hasValue: true, origin: nbdClient, ignored: "the server reports this value"},
	{long: "--dead-timeout", aliases: "T", hasValue: true, origin: nbdClient,
		ignored: "reads and writes wait as long as the server is unreachable"},
	{long: "--no-optgo", aliases: "nonetlink preinit g L P", origin: nbdClient,
		ignored: "clnbd detects the features of the server and the kernel"},
	{long: "--identifier", hasValue: true, origin: nbdClient, ignored: "clnbd chooses the identifier"},
	{long: "--enable-tls", origin: nbdClient, refused: wantsTLS},
	{long: "--certfile", aliases: "keyfile cacertfile tlshostname priority F K A H y",
		hasValue: true, origin: nbdClient, refused: wantsTLS},
	{long: "--unix", aliases: "u", origin: nbdClient, refused: "remove it: use losetup to attach an image on this machine"},
}

const (
	nbdClient = "nbd-client"
	nbdServer = "nbd-server"
)

var serverOptions = []option{
	{long: "--allow", hasValue: true, server: func(p *parser, s *Server, value word) {
		for _, w := range splitCommas(value) {
			prefix, err := netip.ParsePrefix(w.text)
			if address, addrErr := netip.ParseAddr(w.text); addrErr == nil && address.Zone() == "" {
				prefix, err = address.Prefix(address.BitLen())
			}
			if err != nil || prefix.Masked() != prefix {
				fix := "correct it"
				if err == nil {
					fix = fmt.Sprintf("write %s for that machine, or %s for its whole network", prefix.Addr(), prefix.Masked())
				}
				p.errorAt(w, CodeAddress, "the client address "+textfile.Quote(w.text)+" is not valid",
					"an address, or a network such as 192.0.2.0/24", fix)
				continue
			}
			s.Allow = append(s.Allow, prefix)
		}
	}},
	{long: "--listen", aliases: "listenaddr", hasValue: true, server: func(p *parser, s *Server, value word) {
		for _, w := range splitCommas(value) {
			address, err := netip.ParseAddr(w.text)
			if err != nil {
				p.errorAt(w, CodeAddress, "the address "+textfile.Quote(w.text)+" is not valid",
					"an address of this machine", "correct it")
				continue
			}
			s.Listen = append(s.Listen, address)
		}
	}},
	{short: "-r", long: "--read-only", aliases: "readonly", server: func(_ *parser, s *Server, _ word) { s.ReadOnly = true }},
	{long: "--cache", server: func(_ *parser, s *Server, _ word) { s.Cache = true }},
	{long: "--tls", hasValue: true, server: func(p *parser, s *Server, value word) { s.TLS = p.keyFile(value) }},
	{long: "--group", hasValue: true, server: func(p *parser, s *Server, value word) {
		if value.text == "" || strings.ContainsAny(value.text, ":=,/ \t") {
			p.errorAt(value, CodeValue, "the group name "+textfile.Quote(value.text)+" is not valid",
				"the name of a group of clinit", "write its name as in /etc/cltab")
		}
		s.Group = value.text
	}},
	{long: "--reservation-file", hasValue: true, server: func(p *parser, s *Server, value word) {
		s.ReservationFile = p.reservationFile(value, s)
	}},
	{short: "-i", hasValue: true, ignored: "a client identifies the disk by its content"},
	{short: "-b", hasValue: true, ignored: "clients ask for the blocks that they need"},
	{short: "-t", hasValue: true, ignored: "the server waits for clients as long as they need"},
	{short: "-x", hasValue: true, ignored: "clients retry indefinitely"},
	{short: "-F", hasValue: true, ignored: "a server uses only one port"},
	{short: "-h", hasValue: true, ignored: "the kernel caches the image"},
	{short: "-w", hasValue: true, ignored: "the driver orders the writes"},
	{short: "-a", refused: earlyAcknowledgement},
	{short: "-s", hasValue: true, refused: "remove the option and its value; give a new image its size with truncate -s"},
	{short: "-l", hasValue: true, refused: joinDisks},
	{long: "--sync", aliases: "flush fua", origin: nbdServer,
		ignored: "the server always syncs its writes, unless the line has --cache"},
	{long: "--max-connections", aliases: "maxconnections M", hasValue: true, origin: nbdServer,
		ignored: "a client needs a second connection after a failure of the network"},
	{long: "--authfile", aliases: "authorize-file", hasValue: true, origin: nbdServer,
		refused: "write the addresses into the line instead: --allow ADDRESS,ADDRESS"},
	{long: "--force-tls", aliases: "forcetls force_tls", origin: nbdServer, refused: wantsTLS},
	{long: "--certfile", aliases: "keyfile cacertfile tlsprio", hasValue: true, origin: nbdServer, refused: wantsTLS},
	{long: "--copy-on-write", aliases: "copyonwrite c", origin: nbdServer,
		refused: "remove it: each client would see a private copy of the disk; for a read-only disk, use -r"},
	{long: "--multi-file", aliases: "multifile m", origin: nbdServer, refused: joinDisks},
}

// options reads the options of a line. It calls apply for each one that clnbd implements, with its value, and
// records a finding for each other one.
func (p *parser) options(words []word, known []option, apply func(option, word)) {
	seen := make(map[string]bool)
	for i := 0; i < len(words); i++ {
		w := normalizeDashes(words[i])
		o, value, attached := findOption(known, w)
		numberFollows := i+1 < len(words) && onlyDigits(words[i+1].text)
		// First find the option's value, which is attached to its name or is the next word.
		switch {
		case o == nil:
			p.unknownOption(w, known)
			for i+1 < len(words) && !isOption(words[i+1]) {
				i++ // it may be the option's value
			}
			continue
		case !o.hasValue && attached:
			p.errorAt(w, CodeValue, "the option "+o.name()+" takes no value", "only its name", "remove the = and the value")
			continue
		case o.optionalNumber && !attached && !numberFollows:
			value = word{"", w.column}
		case o.hasValue && !attached:
			if i++; i == len(words) {
				p.errorAt(w, CodeValue, "the option "+o.name()+" has no value", "a value after it", "write one, or remove the option")
				return
			}
			value = words[i]
		}
		// Then apply the option, or say why it is not applied.
		switch {
		case o.ignored != "":
			p.warnAt(w, CodeIgnored, "clnbd ignores the option "+o.nameAsWritten(w)+" of "+o.program()+", because "+o.ignored,
				"a line without it", o.removalAdvice(value))
		case o.refused != "":
			p.errorAt(w, CodeRefused, "clnbd does not support the option "+o.nameAsWritten(w)+" of "+o.program(),
				"a line without it", o.refused)
		case seen[o.name()]:
			p.errorAt(w, CodeDuplicate, "the option "+o.name()+" is repeated", "each option once", "remove one")
		default:
			apply(*o, value)
		}
		seen[o.name()] = true
	}
}

// onlyDigits is also true for an empty text.
func onlyDigits(text string) bool { return strings.Trim(text, "0123456789") == "" }

func (o *option) name() string { return cmp.Or(o.short, o.long) }

func (o *option) program() string { return cmp.Or(o.origin, "ENBD") }

// removalAdvice returns how to remove the option. A value that was left over would be an error.
func (o *option) removalAdvice(value word) string {
	if value.text != "" {
		return "remove the option and its value"
	}
	return "remove it"
}

// nameAsWritten returns the option's name as a word spells it.
func (o *option) nameAsWritten(w word) string {
	name, _, _ := strings.Cut(w.text, "=")
	if o.hasName(strings.TrimLeft(name, "-")) {
		return name
	}
	return o.name()
}

// hasName reports whether a name, without hyphens, is the option's long name or an alias.
func (o *option) hasName(name string) bool {
	return name != "" && (o.long == "--"+name || slices.Contains(strings.Fields(o.aliases), name))
}

// findOption returns the option that a word names, and its value if that is in the same word:
// --timeout=20 and -t20. nbd-client writes long names after one hyphen, too: -timeout.
func findOption(known []option, w word) (o *option, value word, attached bool) {
	name, text, split := strings.Cut(w.text, "=")
	bare := strings.TrimPrefix(strings.TrimPrefix(name, "-"), "-")
	// Whole names come first, so that -timeout is not read as -t with the value "imeout".
	for i := range known {
		switch o := &known[i]; {
		case w.text == o.short && o.short != "":
			return o, word{}, false
		case bare != name && o.hasName(bare):
			return o, word{text, w.column + len(name) + 1}, split
		}
	}
	for i := range known {
		switch o := &known[i]; {
		case o.short != "" && o.hasValue && strings.HasPrefix(w.text, o.short):
			return o, word{w.text[len(o.short):], w.column + len(o.short)}, true
		}
	}
	return nil, word{}, false
}

// unknownOption reports a word that is not a known option.
func (p *parser) unknownOption(w word, known []option) {
	if !strings.HasPrefix(w.text, "-") {
		p.errorAt(w, CodeOption, textfile.Quote(w.text)+" follows the last field, but is not an option",
			"only options here", "remove it, or put a path with spaces between quotes")
		return
	}
	// names are clnbd's own options, which the message lists. candidates are all long names, for finding a
	// misspelling.
	var names, candidates []string
	for _, o := range known {
		if o.long != "" && o.origin == "" {
			names = append(names, o.long)
		}
		for name := range strings.FieldsSeq(strings.TrimPrefix(o.long, "--") + " " + o.aliases) {
			if len(name) > 1 {
				candidates = append(candidates, "--"+name)
			}
		}
	}
	name, _, _ := strings.Cut(w.text, "=")
	fix := "remove it, with its value if it has one"
	near := textfile.Nearest(strings.ToLower(name), candidates)
	if o, _, _ := findOption(known, word{text: near}); o != nil && o.ignored == "" {
		fix = cmp.Or(o.refused, "write "+near)
	}
	p.errorAt(w, CodeOption, "the option "+textfile.Quote(w.text)+" is unknown", strings.Join(names, ", "), fix)
}

// unknownKind reports a line that is neither client nor server. For a line from the files of nbd-client or
// nbd-server, it suggests the equivalent.
func (p *parser) unknownKind(words []word) {
	first := words[0]
	device, isDevice := strings.CutPrefix(strings.TrimPrefix(first.text, "/dev/"), "nbd")
	namesDevice := isDevice && device != "" && onlyDigits(device)
	isAssignment := strings.Contains(first.text, "=") || (len(words) > 1 && words[1].text == "=")
	switch {
	case namesDevice && len(words) >= 3:
		p.errorAt(first, CodeKind, "this line has the format of nbdtab", clientSyntax, "write "+convertNbdtab(words))
	case strings.HasPrefix(first.text, "NBD_") || strings.HasPrefix(first.text, "AUTO_GEN"):
		p.reportForeign(first, "these settings are for Debian's nbd-client", clientSyntax,
			"write such a line for each disk, as client data /dev/nbd0 192.0.2.9 10809 -N EXPORT")
	case strings.HasPrefix(first.text, "[") || isAssignment:
		p.reportForeign(first, "these settings are for nbd-server", serverSyntax,
			"write such a line for each disk, as server data 10809 /srv/data.img --allow 192.0.2.1")
	default:
		p.errorAt(first, CodeKind, "a line cannot begin with "+textfile.Quote(first.text), "client or server",
			suggest(first.text, []string{"client", "server"}, "begin it with one of them, or make it a comment with #"))
	}
}

// reportForeign reports another program's settings at the first of their lines.
func (p *parser) reportForeign(at word, found, form, fix string) {
	if _, known := p.firstLine[found]; !known {
		p.firstLine[found] = p.Number
		p.errorAt(at, CodeKind, found, form, fix)
	}
}

// convertNbdtab converts a line of nbdtab(5), DEVICE HOST EXPORT OPTION,OPTION, to a client line.
func convertNbdtab(words []word) string {
	export := words[2].text
	port := "10809"
	options := ""
	tlsOption := ""
	if len(words) > 3 {
		for _, o := range splitCommas(words[3]) {
			switch name, value, _ := strings.Cut(o.text, "="); name {
			case "port":
				port = value
			case "timeout":
				options += " -t " + value
			case "ro", "readonly":
				options += " -r"
			case "certfile", "keyfile", "cacertfile", "tlshostname", "enable-tls":
				tlsOption = " --tls /etc/clnbd.key"
			}
		}
	}
	device := "/dev/" + strings.TrimPrefix(words[0].text, "/dev/")
	id := export
	if !idPattern().MatchString(id) { // the name of an export is often a path
		id = strings.TrimPrefix(device, "/dev/")
	}
	return fmt.Sprintf("client %s %s %s %s -N %s%s%s", id, device, words[1].text, port, quote(export), options, tlsOption)
}

// dashes are the characters with which word processors and web pages replace hyphens.
const dashes = "-\u2010\u2011\u2012\u2013\u2014\u2015\u2212\ufe63\uff0d"

// isOption reports whether a word begins with a hyphen or a dash.
func isOption(w word) bool { return strings.IndexAny(w.text, dashes) == 0 }

// normalizeDashes replaces the dashes in an option's name with hyphens. One long dash can stand for two hyphens.
func normalizeDashes(w word) word {
	name, value, valued := strings.Cut(w.text, "=")
	bare := strings.Map(func(r rune) rune {
		if strings.ContainsRune(dashes, r) {
			return '-'
		}
		return r
	}, name)
	if bare == name {
		return w
	}
	bare = strings.TrimLeft(bare, "-")
	numberAttached := len(bare) > 1 && bare[1] >= '0' && bare[1] <= '9'
	if len(bare) == 1 || numberAttached { // -r, -t20
		w.text = "-" + bare
	} else {
		w.text = "--" + bare
	}
	if valued {
		w.text += "=" + value
	}
	return w
}
