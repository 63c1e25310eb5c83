// SPDX-License-Identifier: Apache-2.0

package exports

import (
	"net/netip"
	"slices"
	"strings"
)

// review warns of entries that do not do what they seem to.
func (l *List) review() {
	seen := map[string]bool{}
	for i, e := range l.entries {
		if l.restricted(e) {
			l.warn(e.line, "%s has less access than other clients, so it gets their access if its address changes while its name cannot be resolved: write its address", e.client)
		}
		if !seen[e.directory] {
			seen[e.directory] = true
			l.reviewParents(e)
		}
		for _, earlier := range l.entries[:i] {
			l.reviewPair(earlier, e)
		}
		if slices.Contains(e.options, "async") {
			l.warn(e.line, "with async, a power cut loses data that %s has written with fsync: remove that option", e.client)
		}
	}
}

// reviewParents warns of clients that reach a directory from above. The server changes options only
// at a mount point.
func (l *List) reviewParents(inner entry) {
	for _, outer := range l.entries {
		granted := func(e entry) bool { return e.directory == inner.directory && e.includes(outer) && !outer.wider(e) }
		if strings.HasPrefix(inner.directory, outer.directory+"/") && !slices.ContainsFunc(l.entries, granted) {
			l.warn(inner.line, "%s also reaches %s with its options for %s, if both are on one volume: to prevent that, move the directory out",
				outer.client, inner.directory, outer.directory)
		}
	}
}

// reviewPair warns if an earlier entry takes the clients of a later one.
func (l *List) reviewPair(early, late entry) {
	if early.directory == late.directory {
		if early.contains(late) && !slices.Equal(early.options, late.options) {
			l.warn(late.line, "the options of %s never apply, because %s comes first: write the smaller network first", late.client, early.client)
		}
	} else if id := late.fsid(); id != "" && id == early.fsid() && (early.includes(late) || late.includes(early)) {
		l.warn(late.line, "%s and %s both have fsid=%s, so a client can get the wrong one: remove one fsid", early.directory, late.directory, id)
	}
}

// restricted reports whether an entry is a host name that could get more access from another entry.
func (l *List) restricted(host entry) bool {
	return isName(host.client) && slices.ContainsFunc(l.entries, func(e entry) bool {
		return e.directory == host.directory && isGroup(e.client) && e.wider(host)
	})
}

// Substitutes returns the last known addresses of a restricted host that must stay in the table while its name cannot
// be resolved, because another client may cover them. It reports false if they would get more than that client: the
// address may belong to another machine by now.
func (l *List) Substitutes(h Host, last []netip.Addr) (keep []netip.Addr, ok bool) {
	host := l.entries[slices.IndexFunc(l.entries, func(e entry) bool { return e.client == h.Name && e.directory == h.Directory })]
	for _, a := range last {
		for _, e := range l.entries {
			if network, err := netip.ParsePrefix(e.client); e.directory != h.Directory || !isGroup(e.client) || err == nil && !network.Contains(a) {
				continue
			}
			if host.wider(e) {
				return nil, false
			}
			keep = append(keep, a)
		}
	}
	return keep, len(last) > 0
}

// wider reports whether the options of an entry may allow something that the options of another do not.
func (e entry) wider(other entry) bool {
	return e.hasMore(other, "rw", "no_root_squash", "insecure", "anonuid", "anongid") ||
		other.hasMore(e, "all_squash", "xprtsec") ||
		other.hasMore(e, "sec") && !other.acceptsSys()
}

// hasMore reports whether an entry has one of the named options, and the other entry does not have
// it with the same value.
func (e entry) hasMore(other entry, names ...string) bool {
	return slices.ContainsFunc(e.options, func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return slices.Contains(names, name) && !slices.Contains(other.options, option)
	})
}

// acceptsSys reports whether one list of options applies to all flavors, and the default flavor is
// among them.
func (e entry) acceptsSys() bool {
	flavors := e.values("sec")
	return len(flavors) == 1 && slices.Contains(strings.Split(flavors[0], ":"), "sys")
}

// fsid returns the value of the option fsid, or "".
func (e entry) fsid() string {
	switch ids := e.values("fsid"); {
	case len(ids) == 0:
		return ""
	case ids[0] == "root":
		return "0"
	default:
		return ids[0]
	}
}

func (e entry) values(name string) []string {
	var all []string
	for _, option := range e.options {
		if value, found := strings.CutPrefix(option, name+"="); found {
			all = append(all, value)
		}
	}
	return all
}
