// SPDX-License-Identifier: Apache-2.0

// Package migrate converts the configurations of older cluster managers: OpenMosix::HA, the NFS
// toolkit of Serviceguard, and Linuxha.net. It converts only what has a certain equivalent, and
// lists everything else with its position.
package migrate

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// Result is the conversion of one file.
type Result struct {
	System string   // the cluster manager that the file belongs to
	Table  []string // lines for /etc/cltab
	Known  []string // for O2CB_KNOWN_CONNECTIONS
	NFS    []string // for the settings of an NFS package, as NAME=VALUE
	Left   []Left   // the parts that were not converted

	networks []Network
}

// Network is a network to which this machine is connected. It supplies the prefix length and the
// interface, which addresses in old files lack.
type Network struct {
	Prefix    netip.Prefix
	Interface string
}

// Left is a part of a file that was not converted.
type Left struct {
	Where string // file:line, or file and path of an element
	What  string // the text at that position
	Why   string
}

// skip records a part of the file that is not converted.
func (r *Result) skip(where, what, why string) {
	r.Left = append(r.Left, Left{where, textfile.Excerpt(strings.Join(strings.Fields(what), " ")), why})
}

// MaxSize is the maximum size of a file in bytes.
const MaxSize = 1 << 20

// ErrUnknown is returned by Read for a text in an unknown format.
var ErrUnknown = errors.New("no file that can be imported: hactl, hanfs.conf, a package file of Serviceguard, clconf.xml or clstart.xml")

var (
	shellValue  = lazy.Regexp(`^\s*(?:export\s+)?([A-Z][A-Z0-9_]*)(\[[0-9]+\])?=(.*)$`)
	levelLine   = lazy.Regexp(`^\s*([^\s:#=]+)\s+([^\s:#=]+)\s*$`)
	packageName = lazy.Regexp(`(?mi)^\s*(\S+/)?package_name\s+\S`)
)

// Read converts saved, the text of a file. It detects the format from the content. The name is used
// for positions in the result.
func Read(name, saved string) (*Result, error) { return ReadHere(name, saved, nil) }

// ReadHere is like Read, but uses the machine's networks to complete the addresses of groups.
func ReadHere(name, saved string, networks []Network) (*Result, error) {
	if len(saved) > MaxSize {
		return nil, errors.New("more than a megabyte: is this the right file?")
	}
	text, _ := textfile.Decode(saved)
	if nul := textfile.MissingBOM(name, text); nul != nil {
		return nil, nul
	}
	if err := pacemaker.Refuse(text); err != nil {
		return nil, err
	}
	name = filepath.Base(name)
	var first string // the first line that is neither blank nor a comment
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			first = line
			break
		}
	}
	switch {
	case strings.HasPrefix(first, "<"):
		return readXML(name, text)
	case packageName().MatchString(text), shellValue().MatchString(first):
		return readServiceguard(name, text, networks), nil
	case levelLine().MatchString(first):
		return readHactl(name, text), nil
	}
	return nil, ErrUnknown
}

// readHactl converts hactl of OpenMosix::HA. Each line has a group and its level, and the last line of a group
// wins. The commands of the groups are in its cltab, which clinit reads unchanged.
func readHactl(name, text string) *Result {
	r := &Result{System: "OpenMosix::HA"}
	levels, groups := make(map[string]string), []string(nil)
	number := 0
	for line := range strings.Lines(text) {
		number++
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
			continue
		case len(words) == 1 || strings.ContainsAny(words[0]+words[1], ":,="):
			r.skip(fmt.Sprintf("%s:%d", name, number), strings.TrimSpace(line), "no group and its level")
			continue
		}
		if !slices.Contains(groups, words[0]) {
			groups = append(groups, words[0])
		}
		levels[words[0]] = words[1]
	}
	if len(groups) > 0 {
		r.Table = append(r.Table, ":::cluster:"+strings.Join(groups, ","))
	}
	for _, g := range groups {
		r.Table = append(r.Table, ":::boot:"+g+"="+levels[g])
	}
	return r
}

// setting is a line of a Serviceguard package. A package is Serviceguard's equivalent of a group.
type setting struct {
	where, name, value, line string // where is file:line; name is in lower case, and empty if the line was not understood
}

var packageLine = lazy.Regexp(`^\s*([A-Za-z][A-Za-z0-9_/]*)(?:\[[0-9]+\])?\s+(\S.*)$`)

// readServiceguard converts a package in either syntax: NAME VALUE, or shell assignments.
func readServiceguard(name, text string, networks []Network) *Result {
	r := &Result{System: "Serviceguard", networks: networks}
	var all []setting
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		s := setting{where: fmt.Sprintf("%s:%d", name, number), line: line}
		if m := shellValue().FindStringSubmatch(line); m != nil {
			s.name, s.value = m[1], m[3]
		} else if m := packageLine().FindStringSubmatch(line); m != nil {
			s.name, s.value = m[1], m[2]
		}
		// Newer files put a module's path in front of a name.
		s.name = strings.ToLower(s.name[strings.LastIndex(s.name, "/")+1:])
		s.value = unquote(s.value)
		all = append(all, s)
	}
	r.convertPackage(all)
	return r
}

// unquote removes the quotes around a value, and a trailing comment.
func unquote(value string) string {
	value = strings.TrimSpace(value)
	if value != "" && strings.ContainsRune(`'"`, rune(value[0])) {
		if end := strings.IndexByte(value[1:], value[0]); end >= 0 {
			return value[1 : 1+end]
		}
	}
	bare, _, _ := strings.Cut(value, " #")
	return strings.TrimSpace(bare)
}

// service is a service of a Serviceguard package.
type service struct{ name, command, haltTimeout string }

// A name with one of the separators would be split in the table. hasSeparator is the advice for such a name.
const (
	separators   = ":,=/ \t"
	hasSeparator = "write the name without spaces and without : , = /"
)

// convertPackage converts the settings of one package.
func (r *Result) convertPackage(all []setting) {
	// First collect the settings, because the name and the kind of the package may come last.
	group, nodes := "", []string(nil)
	var addresses []setting
	var services []service
	var autoRun *setting
	isNFS := false
	for _, s := range all {
		switch s.name {
		case "package_name":
			if strings.ContainsAny(s.value, separators) {
				r.skip(s.where, s.line, hasSeparator)
				continue
			}
			group = s.value
		case "node_name":
			nodes = append(nodes, strings.Fields(s.value)...)
		case "ip_address", "ip":
			addresses = append(addresses, s)
			r.NFS = append(r.NFS, "ADDRESS="+s.value)
		case "xfs":
			isNFS = true
			r.NFS = append(r.NFS, "EXPORT="+convertExport(s.value))
		case "service_name":
			services = append(services, service{name: s.value})
		case "service_cmd", "service_halt_timeout":
			if len(services) == 0 {
				r.skip(s.where, s.line, "no service_name is before it")
				continue
			}
			last := &services[len(services)-1]
			if s.name == "service_cmd" {
				last.command = s.value
			} else {
				last.haltTimeout = s.value
			}
		case "auto_run", "pkg_switching_enabled":
			autoRun = &s
		default:
			isNFS = isNFS || strings.HasPrefix(s.name, "nfs_")
			r.skip(s.where, s.line, skipReason(s.name))
		}
	}

	// Then write the lines of the table. The level at boot can be converted only if the group gets lines from this
	// file.
	if autoRun != nil && (isNFS || len(services) == 0) {
		r.skip(autoRun.where, autoRun.line, "write :::boot:GROUP=LEVEL into /etc/cltab")
		autoRun = nil
	}
	if group == "" {
		return
	}
	// An NFS package needs no lines for its services and addresses, because hanfs runs and watches them.
	if !isNFS {
		r.NFS = nil
		r.convertServices(group, services, addresses)
	}
	r.Table = append(r.Table, ":::cluster:"+group)
	if len(nodes) > 0 && nodes[0] != "*" { // * means any node
		r.Table = append(r.Table, ":::prefer:"+group+"="+strings.Join(nodes, ","))
	}
	if autoRun != nil && strings.EqualFold(autoRun.value, "yes") {
		r.Table = append(r.Table, ":::boot:"+group+"=run")
	} else if autoRun != nil {
		r.Table = append(r.Table, ":::boot:"+group+"=stop")
	}
}

// convertServices converts the services and the addresses of a package.
func (r *Result) convertServices(group string, services []service, addresses []setting) {
	var stopWaits []string
	for _, p := range services {
		if p.command == "" {
			r.skip(group, "service_name "+p.name, "it has no service_cmd")
			continue
		}
		if strings.ContainsAny(p.name, separators) {
			r.skip(group, "service_name "+p.name, hasSeparator)
			continue
		}
		r.Table = append(r.Table, group+":"+p.name+":run,:respawn:"+p.command)
		if p.haltTimeout != "" {
			stopWaits = append(stopWaits, ":::stopwait:"+group+"/"+p.name+"="+p.haltTimeout)
		}
	}
	r.Table = append(r.Table, stopWaits...)
	for _, a := range addresses {
		address := r.completeAddress(a.value)
		if address == "" {
			r.skip(a.where, a.line,
				"no network of this machine has it: write :::address:"+group+"="+a.value+"/LENGTH@INTERFACE")
			continue
		}
		r.Table = append(r.Table, ":::address:"+group+"="+address)
	}
}

// completeAddress adds the prefix length and the interface of this machine's matching network to an address. It
// returns "" if no network matches.
func (r *Result) completeAddress(address string) string {
	a, err := netip.ParseAddr(address)
	if err != nil {
		return ""
	}
	for _, n := range r.networks {
		if n.Prefix.Contains(a) {
			return fmt.Sprintf("%s/%d@%s", a, n.Prefix.Bits(), n.Interface)
		}
	}
	return ""
}

// convertExport converts an export to the syntax of exportfs. An export of HP-UX names no client, and so allows
// all.
func convertExport(value string) string {
	words := strings.Fields(value)
	if last := len(words) - 1; last >= 0 && strings.HasPrefix(words[last], "/") {
		words[last] = "*:" + words[last]
	}
	return strings.Join(words, " ")
}

// skipReason explains what replaces a setting that is not converted.
func skipReason(name string) string {
	isOneOf := func(names ...string) bool { return slices.Contains(names, name) }
	switch {
	case isOneOf("vg", "lv", "fs") || strings.HasPrefix(name, "fs_"):
		return "the tree is mounted on every node, on OCFS2"
	case isOneOf("nfs_flm_holding_dir", "flm_holding_dir", "propagate_interval") || strings.HasPrefix(name, "nfs_flm_"):
		return "no longer needed: the locks of clients are on the shared tree"
	case name == "maintenance_flag":
		return "type clinit freeze"
	case name == "service_restart":
		return "clinit starts a respawn line again whenever it ends; see restarts in cltab(5)"
	case isOneOf("external_script", "external_pre_script", "run_script", "halt_script"):
		return "write what it starts and stops as lines of /etc/cltab"
	case name == "ip_subnet" || name == "subnet":
		return "clinit finds the network from the address"
	case strings.HasPrefix(name, "dependency_"):
		return "see after in cltab(5)"
	case strings.HasPrefix(name, "monitor_") || strings.HasPrefix(name, "nfs_service_") || name == "portmap_retry":
		return "a respawn line of the group watches it"
	}
	return "not known here"
}

// linuxhaName matches the file names and element names that identify a file of Linuxha.net.
var linuxhaName = lazy.Regexp(`(?i)^(?:clconf|clstart|appconf|net_known_connections$)`)

// readXML converts clconf.xml and clstart.xml of Linuxha.net. In clconf.xml only the known connections are
// documented.
func readXML(name, text string) (*Result, error) {
	r := &Result{System: "Linuxha.net"}
	decoder := xml.NewDecoder(strings.NewReader(text))
	// Old files declare various encodings, but the converted values are ASCII.
	decoder.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	var path []string                        // the elements that are open, outermost first
	known := linuxhaName().MatchString(name) // the file belongs to Linuxha.net
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			if !known {
				return nil, ErrUnknown
			}
			return r, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			path = append(path, t.Name.Local)
			known = known || linuxhaName().MatchString(t.Name.Local)
			for _, a := range t.Attr {
				r.skip(name+" /"+strings.Join(path, "/")+"/@"+a.Name.Local, a.Value, "not known here")
			}
		case xml.EndElement:
			path = path[:len(path)-1]
		case xml.CharData:
			if words := strings.TrimSpace(string(t)); words != "" {
				r.convertElement(name, path, words)
			}
		}
	}
}

// convertElement converts the text of an XML element.
func (r *Result) convertElement(name string, path []string, text string) {
	where := name + " /" + strings.Join(path, "/")
	if len(path) == 0 {
		r.skip(where, text, "outside of all elements")
		return
	}
	switch last := path[len(path)-1]; {
	case last == "net_known_connections":
		for word := range strings.FieldsSeq(text) {
			change := settings.Change{Variable: settings.KnownConnections, Value: word}
			if err := change.Check(); err != nil {
				r.skip(where, word, err.Error())
				continue
			}
			r.Known = append(r.Known, word)
		}
	case path[0] == "clstart_config" && last == "timeout":
		r.skip(where, text, "type clform --timeout="+text+"s")
	case path[0] == "clstart_config" && last == "autostart_apps":
		r.skip(where, text, "for no, type clform --noapps")
	case path[0] == "clstart_config" && last == "allow_single_node":
		r.skip(where, text, "one node is always enough: the cluster's locks keep a group from running twice")
	case strings.EqualFold(name, "appconf.xml"):
		r.skip(where, text, appconfAdvice)
	default:
		r.skip(where, text, "not known here")
	}
}

// appconfAdvice is the advice for appconf.xml, whose format is not public.
const appconfAdvice = "describe the application in /etc/cltab: APP:server:run,:respawn:COMMAND, :::cluster:APP and :::address:APP=ADDRESS/LENGTH@INTERFACE"
