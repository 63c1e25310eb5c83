// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

// setting is a line of a package of Serviceguard.
type setting struct {
	where, name, value, line string
}

var packageLine = lazy.Regexp(`^\s*([A-Za-z][A-Za-z0-9_/]*)(?:\[[0-9]+\])?\s+(\S.*)$`)

// readServiceguard reads a package in either form: NAME VALUE, or the assignments of a shell.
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
	r.packages(all)
	return r
}

// unquote removes quotes, and a comment behind the value.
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

// part is a service of a package.
type part struct{ name, command, patience string }

// packages takes the settings of one package.
func (r *Result) packages(all []setting) {
	group, nodes := "", []string(nil)
	var addresses []setting
	var parts []part
	var starts *setting
	serves := false
	for _, s := range all {
		switch s.name {
		case "package_name":
			group = s.value
		case "node_name":
			nodes = append(nodes, strings.Fields(s.value)...)
		case "ip_address", "ip":
			addresses = append(addresses, s)
			r.NFS = append(r.NFS, "ADDRESS="+s.value)
		case "xfs":
			serves = true
			r.NFS = append(r.NFS, "EXPORT="+export(s.value))
		case "service_name":
			parts = append(parts, part{name: s.value})
		case "service_cmd", "service_halt_timeout":
			if len(parts) == 0 {
				r.leave(s.where, s.line, "no service_name is before it")
				continue
			}
			last := &parts[len(parts)-1]
			if s.name == "service_cmd" {
				last.command = s.value
			} else {
				last.patience = s.value
			}
		case "auto_run", "pkg_switching_enabled":
			starts = &s
		default:
			serves = serves || strings.HasPrefix(s.name, "nfs_")
			r.leave(s.where, s.line, whyNot(s.name))
		}
	}
	if starts != nil && (serves || len(parts) == 0) {
		r.leave(starts.where, starts.line, "write :::boot:GROUP=LEVEL into /etc/cltab")
		starts = nil
	}
	if group == "" {
		return
	}
	if !serves { // hanfs watches what it serves itself
		r.NFS = nil
		r.services(group, parts, addresses)
	}
	r.Table = append(r.Table, ":::cluster:"+group)
	if len(nodes) > 0 && nodes[0] != "*" {
		r.Table = append(r.Table, ":::prefer:"+group+"="+strings.Join(nodes, ","))
	}
	if starts != nil && strings.EqualFold(starts.value, "yes") {
		r.Table = append(r.Table, ":::boot:"+group+"=run")
	} else if starts != nil {
		r.Table = append(r.Table, ":::boot:"+group+"=stop")
	}
}

// services takes what a package runs, and the addresses that it has.
func (r *Result) services(group string, parts []part, addresses []setting) {
	var later []string
	for _, p := range parts {
		if p.command == "" {
			r.leave(group, "service_name "+p.name, "it has no service_cmd")
			continue
		}
		r.Table = append(r.Table, group+":"+p.name+":run,:respawn:"+p.command)
		if p.patience != "" {
			later = append(later, ":::stopwait:"+group+"/"+p.name+"="+p.patience)
		}
	}
	r.Table = append(r.Table, later...)
	for _, a := range addresses {
		place := r.place(a.value)
		if place == "" {
			r.leave(a.where, a.line, "no network of this machine has it: write :::address:"+group+"="+a.value+"/LENGTH@INTERFACE")
			continue
		}
		r.Table = append(r.Table, ":::address:"+group+"="+place)
	}
}

// place returns an address with the length and the interface of its network on this machine.
func (r *Result) place(address string) string {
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

// export writes an export as exportfs takes it. On HP-UX none names a client: then all may.
func export(value string) string {
	words := strings.Fields(value)
	if last := len(words) - 1; last >= 0 && strings.HasPrefix(words[last], "/") {
		words[last] = "*:" + words[last]
	}
	return strings.Join(words, " ")
}

// whyNot says what becomes of a setting that is not taken.
func whyNot(name string) string {
	switch {
	case name == "vg" || name == "lv" || name == "fs" || strings.HasPrefix(name, "fs_"):
		return "the tree is mounted on every node, on OCFS2"
	case name == "nfs_flm_holding_dir" || name == "flm_holding_dir" || name == "propagate_interval" || strings.HasPrefix(name, "nfs_flm_"):
		return "no longer needed: the locks of clients are on the shared tree"
	case name == "maintenance_flag":
		return "type clinit freeze"
	case name == "service_restart":
		return "clinit starts a respawn line again whenever it ends; see restarts in cltab(5)"
	case name == "external_script" || name == "external_pre_script" || name == "run_script" || name == "halt_script":
		return "write what it starts and stops as lines of /etc/cltab"
	case name == "ip_subnet" || name == "subnet":
		return "the address tells its network"
	case strings.HasPrefix(name, "dependency_"):
		return "see after in cltab(5)"
	case strings.HasPrefix(name, "monitor_") || strings.HasPrefix(name, "nfs_service_") || name == "portmap_retry":
		return "a respawn line of the group watches it"
	}
	return "not known here"
}
