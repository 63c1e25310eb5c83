// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// MaxSize is the maximum size of a configuration in bytes.
const MaxSize = 1 << 20

// Codes of the findings in a configuration. They do not change between releases.
const (
	CodeByte      cluster.Code = "clnbd-byte"      // an invalid character
	CodeQuote     cluster.Code = "clnbd-quote"     // an unterminated quote
	CodeKind      cluster.Code = "clnbd-kind"      // a line that is neither client nor server
	CodeModule    cluster.Code = "clnbd-module"    // a line for ENBD's kernel module
	CodeMissing   cluster.Code = "clnbd-missing"   // fewer fields than a line needs
	CodeID        cluster.Code = "clnbd-id"        // an ID that is not valid as a file name
	CodeDuplicate cluster.Code = "clnbd-duplicate" // a repeated ID, device or port
	CodeDevice    cluster.Code = "clnbd-device"    // not a device of the nbd driver
	CodeAddress   cluster.Code = "clnbd-address"   // an invalid address
	CodePort      cluster.Code = "clnbd-port"      // an invalid port
	CodeResource  cluster.Code = "clnbd-resource"  // not the path of an image or a device
	CodeOption    cluster.Code = "clnbd-option"    // an unknown option
	CodeValue     cluster.Code = "clnbd-value"     // an invalid value for an option
	CodeIgnored   cluster.Code = "clnbd-ignored"   // an ENBD option that has no effect here
	CodeRefused   cluster.Code = "clnbd-refused"   // an ENBD option that would lose data, or that another program implements
	CodeGroup     cluster.Code = "clnbd-group"     // a server whose group does not run it, or runs it twice
	CodeAllow     cluster.Code = "clnbd-allow"     // a server without a list of allowed clients
	CodeKey       cluster.Code = "clnbd-key"       // a key file that does not work, or soon will not
)

// Load reads the configuration at path. The error is a *conf.Error and reports only I/O failures,
// including a missing file. Problems in the text are returned as findings.
func Load(path string) (*File, conf.Findings, error) {
	text, err := textfile.Text(path, MaxSize)
	if err != nil {
		return nil, nil, err
	}
	f, findings := Parse(path, text)
	return f, findings, nil
}

// Parse parses a configuration. The findings use name as their file name. The returned File
// contains everything that could be parsed, and must not be used if the findings include errors.
func Parse(name, text string) (*File, conf.Findings) {
	p := &parser{Lines: conf.Lines{Name: name}, file: &File{}, firstLine: make(map[string]int)}
	p.Each(text, MaxSize, p.line)
	for i, f := range p.Findings {
		if f.Code == conf.CodeNUL {
			p.Findings[i].Code = CodeByte // this file has one code for all invalid characters
		}
	}
	return p.file, p.Sorted()
}

// parser reads one file. Its methods do not return errors. They record a finding and return a zero value, so that
// one pass reports all problems. A line with an error is left out of the result.
type parser struct {
	conf.Lines
	file      *File
	firstLine map[string]int // the first line with each ID, device and port
}

// word is a part of a line.
type word struct {
	text   string
	column int // in bytes from 1
}

// errorAt records an error at a word, and warnAt a warning. found says what is wrong, expected what belongs there,
// and fix what to do.
func (p *parser) errorAt(at word, code cluster.Code, found, expected, fix string) {
	p.Note(max(at.column, 1), cluster.SeverityError, code, found, expected, fix)
}

func (p *parser) warnAt(at word, code cluster.Code, found, expected, fix string) {
	p.Note(max(at.column, 1), cluster.SeverityWarning, code, found, expected, fix)
}

func (p *parser) pos(at word) conf.Pos {
	return p.Pos(max(at.column, 1))
}

// failedSince reports whether an error follows the first n findings.
func (p *parser) failedSince(n int) bool { return len(p.Findings[n:].Errors()) > 0 }

// line parses one line.
func (p *parser) line(text string) {
	words, ok := p.split(text)
	if !ok || len(words) == 0 {
		return
	}
	before := len(p.Findings)
	switch kind := words[0]; strings.ToLower(kind.text) {
	case "client":
		if c := p.client(kind, words[1:]); !p.failedSince(before) {
			p.file.Clients = append(p.file.Clients, c)
		}
	case "server":
		if s := p.server(kind, words[1:]); !p.failedSince(before) {
			p.file.Servers = append(p.file.Servers, s)
		}
	case "module":
		p.warnAt(kind, CodeModule, "this line is for ENBD's kernel module", "a client line or a server line",
			"remove it: clnbd uses the kernel's own driver, nbd")
	default:
		p.unknownKind(words)
	}
}

// split splits a line into words, and drops its comment. A word with spaces must be quoted. After an invalid
// character or an unterminated quote, split records an error and returns false.
func (p *parser) split(line string) ([]word, bool) {
	if at := strings.IndexFunc(line, isInvalid); at >= 0 && !hasComment(line[:at]) {
		p.errorAt(word{column: at + 1}, CodeByte, fmt.Sprintf("the line contains the invalid character %q", []rune(line[at:])[0]),
			"plain text in UTF-8", "write the line again")
		return nil, false
	}
	line = textfile.StraightQuotes(line) // typographic quotes become plain ones; the line does not grow
	var words []word
	for at := 0; at < len(line); {
		if size := spaceLength(line[at:]); size > 0 {
			at += size
			continue
		}
		if line[at] == '#' {
			break
		}
		w, end := nextWord(line, at)
		if end < 0 {
			p.errorAt(word{column: at + 1}, CodeQuote, "a quote is not closed", `"a path with spaces"`, "add the closing quote")
			return nil, false
		}
		words = append(words, w)
		at = end
	}
	return words, true
}

// isInvalid reports whether a character is a control character, or is not UTF-8.
func isInvalid(r rune) bool {
	isControl := r < ' ' && r != '\t' && r != '\r'
	return isControl || r == 0x7f || r == '\ufffd'
}

// hasComment reports whether a comment begins in the first part of a line.
func hasComment(part string) bool {
	part = textfile.StraightQuotes(part)
	for at := 0; at >= 0 && at < len(part); {
		switch size := spaceLength(part[at:]); {
		case size > 0:
			at += size
		case part[at] == '#':
			return true
		default:
			_, at = nextWord(part, at)
		}
	}
	return false
}

// nextWord returns the word that begins at an offset, without its quotes, and the offset of its end. That is -1
// for an unterminated quote.
func nextWord(line string, at int) (w word, end int) {
	var text strings.Builder
	quoted := false
	for end = at; end < len(line) && (quoted || spaceLength(line[end:]) == 0); end++ {
		if line[end] == '"' {
			quoted = !quoted
			continue
		}
		text.WriteByte(line[end])
	}
	if quoted {
		return word{}, -1
	}
	return word{text.String(), at + 1}, end
}

// spaceLength returns the length of the space character at the start of a text, or 0. It also accepts a tab,
// the no-break space of word processors, and a carriage return, which spaces may follow at the end of a line.
func spaceLength(text string) int {
	for _, b := range []string{" ", "\t", "\r", "\u00a0"} {
		if strings.HasPrefix(text, b) {
			return len(b)
		}
	}
	return 0
}

// checkUnique records an error if an earlier line has used the same key. what is the kind of key, such as "device".
func (p *parser) checkUnique(at word, what, key string) {
	if line, twice := p.firstLine[what+" "+key]; twice {
		p.errorAt(at, CodeDuplicate, fmt.Sprintf("the %s %s is already used in line %d", what, key, line),
			"a different one in each line", "choose another one")
		return
	}
	p.firstLine[what+" "+key] = p.Number
}

// suggest returns the fix for a misspelled word: the closest candidate, or otherwise.
func suggest(text string, candidates []string, otherwise string) string {
	if meant := textfile.Nearest(strings.ToLower(text), candidates); meant != "" {
		return "write " + meant
	}
	return otherwise
}

const (
	clientSyntax = "client ID DEVICE SERVER PORT OPTIONS"
	serverSyntax = "server ID PORT RESOURCE OPTIONS"
)

// client reads the words after "client".
func (p *parser) client(kind word, words []word) Client {
	c := Client{Pos: p.pos(kind)}
	fields, rest := cutFields(words, 4)
	if len(fields) < 4 {
		p.reportMissing(kind, fields, []string{"ID", "DEVICE", "SERVER", "PORT"}, clientSyntax)
		return c
	}
	c.ID = p.id("client", fields[0])
	c.Device = p.device(fields[1])
	c.Routes = p.routes(fields[2])
	c.Port = p.port(fields[3])
	p.options(rest, clientOptions, func(o option, value word) { o.client(p, &c, value) })
	return c
}

// server reads the words after "server".
func (p *parser) server(kind word, words []word) Server {
	s := Server{Pos: p.pos(kind)}
	fields, rest := cutFields(words, 3)
	if len(fields) < 3 {
		p.reportMissing(kind, fields, []string{"ID", "PORT", "RESOURCE"}, serverSyntax)
		return s
	}
	s.ID = p.id("server", fields[0])
	s.Port = p.port(fields[1])
	p.checkUnique(fields[1], "server port", strconv.Itoa(s.Port))
	s.Resource = p.resource(fields[2])
	before := len(p.Findings)
	p.options(rest, serverOptions, func(o option, value word) { o.server(p, &s, value) })
	if len(s.Allow) == 0 && !p.failedSince(before) {
		p.errorAt(kind, CodeAllow, "this server has no list of allowed clients", "the addresses of the clients that may use the disk",
			"add --allow ADDRESS,ADDRESS")
	}
	return s
}

// cutFields splits words after the first n, or at an earlier option.
func cutFields(words []word, n int) (fields, rest []word) {
	for i, w := range words {
		if i == n || isOption(w) {
			return words[:i], words[i:]
		}
	}
	return words, nil
}

// reportMissing reports the fields that a line lacks.
func (p *parser) reportMissing(kind word, fields []word, names []string, form string) {
	at := kind
	if len(fields) > 0 {
		at = fields[len(fields)-1]
	}
	p.errorAt(at, CodeMissing, "this line lacks "+strings.Join(names[len(fields):], ", "), form, "add what is missing")
}

var (
	idPattern    = lazy.Regexp(`^[-\w][-\w.]{0,63}$`)
	labelPattern = lazy.Regexp(`^\w([-\w]{0,61}\w)?$`) // one label of a host name
)

// id checks an ID. It becomes part of file names, and is the name of a server's export.
func (p *parser) id(kind string, w word) string {
	if !idPattern().MatchString(w.text) || w.text == "generic" {
		p.errorAt(w, CodeID, "the ID "+textfile.Quote(w.text)+" is not valid",
			"up to 64 letters, digits, dots, hyphens and underscores, and not the word generic", "use another name")
		return ""
	}
	p.checkUnique(w, kind, w.text)
	return w.text
}

// maxDevice is the largest device number with the driver's defaults. Minor numbers have 20 bits, of which 5
// are for partitions (MINORBITS in include/linux/kdev_t.h; part_shift in drivers/block/nbd.c). With the driver's
// option max_part=15, which Debian's nbd-client sets, there are devices up to maxAcceptedDevice.
const (
	maxDevice         = 1<<15 - 1
	maxAcceptedDevice = 1<<16 - 1
)

// device parses /dev/nbdN. ENBD's devices are /dev/nda, /dev/ndb and so on.
func (p *parser) device(w word) int {
	digits, ok := strings.CutPrefix(strings.TrimPrefix(w.text, "/dev/"), "nbd")
	n, err := strconv.Atoi(digits)
	wellFormed := ok && err == nil && digits == strconv.Itoa(n)
	if !wellFormed || n < 0 || n > maxAcceptedDevice {
		fix := "write /dev/nbd0, or another number"
		if name := strings.TrimPrefix(w.text, "/dev/"); isENBDDevice(name) {
			fix = fmt.Sprintf("write /dev/nbd%d, the kernel's name for it", name[2]-'a')
		}
		p.errorAt(w, CodeDevice, "the device "+textfile.Quote(w.text)+" is not valid",
			"/dev/nbdN, a whole device of the kernel's nbd driver", fix)
		return 0
	}
	if n > maxDevice {
		p.warnAt(w, CodeDevice, "by default, the kernel's driver has no device "+textfile.Quote(w.text),
			fmt.Sprintf("/dev/nbd0 to /dev/nbd%d", maxDevice), "use a smaller number")
	}
	p.checkUnique(w, "device", "/dev/nbd"+digits)
	return n
}

func isENBDDevice(name string) bool {
	if len(name) != 3 || !strings.HasPrefix(name, "nd") {
		return false
	}
	return name[2] >= 'a' && name[2] <= 'z'
}

// routes parses the comma-separated addresses of a server.
func (p *parser) routes(w word) []string {
	var routes []string
	for _, route := range splitCommas(w) {
		if !isHost(route.text) {
			p.errorAt(route, CodeAddress, "the address "+textfile.Quote(route.text)+" is not valid",
				"an address or a host name, or several of one server separated by commas", "correct it; the port is the next field")
			continue
		}
		routes = append(routes, route.text)
	}
	return routes
}

// isHost reports whether a text is an address or can be the name of a host (RFC 1123, 2.1).
func isHost(text string) bool {
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}
	if len(text) == 0 || len(text) > 253 {
		return false
	}
	numeric := true // whether the last label has only digits
	for label := range strings.SplitSeq(strings.TrimSuffix(text, "."), ".") {
		if !labelPattern().MatchString(label) {
			return false
		}
		numeric = strings.Trim(label, "0123456789") == ""
	}
	return !numeric // a numeric last label means a mistyped address
}

// port reads a port.
func (p *parser) port(w word) int {
	n, err := strconv.Atoi(w.text)
	if err != nil || n < 1 || n > 65535 {
		p.errorAt(w, CodePort, "the port "+textfile.Quote(w.text)+" is not valid",
			"a number from 1 to 65535", "write the server's port, which is 10809 by default")
		return 0
	}
	return n
}

// resource checks the path of an exported image or device.
func (p *parser) resource(w word) string {
	if !filepath.IsAbs(w.text) || filepath.Clean(w.text) != w.text || w.text == "/" {
		p.errorAt(w, CodeResource, "the resource "+textfile.Quote(w.text)+" is not a valid path",
			"the absolute path of one image or block device",
			"begin the path with /; to serve several disks as one, combine them with LVM or mdadm")
		return ""
	}
	return w.text
}

// keyFile checks the path of a key file.
func (p *parser) keyFile(w word) string {
	if !filepath.IsAbs(w.text) || filepath.Clean(w.text) != w.text || w.text == "/" {
		p.errorAt(w, CodeValue, "the key file "+textfile.Quote(w.text)+" is not a valid path",
			"the absolute path of a file that clnbd key has made", "write /etc/clnbd.key")
		return ""
	}
	return w.text
}

// reservationFile checks the path of the file in which a server stores the keys of storage fencing.
func (p *parser) reservationFile(w word, s *Server) string {
	volatile := slices.ContainsFunc([]string{"/dev/", "/run/", "/var/run/", "/proc/", "/sys/"}, func(dir string) bool {
		return strings.HasPrefix(w.text, dir)
	})
	isFilePath := filepath.IsAbs(w.text) && filepath.Clean(w.text) == w.text && w.text != "/"
	if !isFilePath || w.text == s.Resource || volatile {
		p.errorAt(w, CodeValue, textfile.Quote(w.text)+" cannot be the reservation file",
			"the absolute path of a separate file that survives a reboot",
			"write a path such as /srv/shared/clnbd/data.reservation")
		return ""
	}
	p.checkUnique(w, "reservation file", w.text)
	return w.text
}

// splitCommas splits a word at its commas.
func splitCommas(w word) []word {
	var parts []word
	column := w.column
	for part := range strings.SplitSeq(w.text, ",") {
		parts = append(parts, word{part, column})
		column += len(part) + 1
	}
	return parts
}
