// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/process"
	text "github.com/o2cb-go/o2cb/init/clnbd/server"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// nbd-server reads the list of clients and the key for each new connection, and its other settings only
// when it starts. clnbd does not restart it for them. Clients other than clnbd do not survive a restart,
// and a mounted disk would hang if its server came back read-only or with TLS.

// compare applies the server's line as far as that needs no restart, and notes what does need one.
func (v *server) compare() {
	v.pid, v.outdated, v.excess = v.running(), "", ""
	served, err := v.served()
	switch {
	case v.removed:
		stop := "clnbd stop server " + v.line.ID + " ends it"
		if v.line.Group != "" {
			stop = "remove it from the group " + v.line.Group + " of clinit too"
		}
		v.outdated = fmt.Sprintf("%s has no line for this server any more: %s", v.config.File, stop)
		// The file may have been saved empty by mistake, and a node resets itself without its heartbeat disk.
		v.excess = "this server still accepts the clients of its last line"
		if list, err := v.inForce(); err == nil {
			v.line.Allow = list
		}
	case !sameSettings(served, v.text()):
		restart := fmt.Sprintf("clnbd stop server %s and clnbd start server %[1]s", v.line.ID)
		if v.line.Group != "" {
			restart = "clinit restart " + v.line.Group
		}
		v.outdated = fmt.Sprintf("this server runs with older settings and gives %s: to use the line in %s, type %s; its clients wait until then",
			text.Resource(served), v.config.File, restart)
		if err == nil && v.pid != 0 {
			v.excess = excess(served, v.line)
		}
	}
	if v.excess != "" {
		v.config.Log.Warnf("server %s: %s", v.line.ID, v.excess)
	}
	v.enforce(v.config.pace.exit)
	if v.pid == 0 || v.removed || v.line.TLS == "" || setting(served, "force_tls") != "true" {
		return
	}
	if err := copyServerKey(v.line.TLS, v.path(".key")); err != nil {
		v.outdated = strings.TrimSpace(v.outdated + "\n" + err.Error() + "; this server keeps its old key")
	}
}

// served returns the configuration with which nbd-server was started.
func (v *server) served() (string, error) {
	conf, err := os.ReadFile(v.path(".conf"))
	return string(conf), err
}

// recall fills in the line of a server that this supervisor has not started, for its report.
func (v *server) recall() {
	served, _ := v.served() // the report then lacks both
	v.line.Resource = text.Resource(served)
	v.line.Port, _ = strconv.Atoi(setting(served, "port"))
}

// setting returns a value of nbd-server's configuration, or "".
func setting(conf, name string) string {
	_, rest, _ := strings.Cut(conf, "\n"+name+" = ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// sameSettings compares two configurations of nbd-server. A server that lacks only the guard against a
// missing list needs no restart: tend restores the list.
func sameSettings(served, wanted string) bool {
	return served == wanted || served+"prerun = "+setting(wanted, "prerun")+"\n" == wanted
}

// excess describes the access that a configuration of nbd-server gives and a line does not; "" if none.
func excess(served string, line config.Server) string {
	var all []string
	if resource := text.Resource(served); resource != line.Resource {
		all = append(all, "gives "+resource)
	}
	if line.ReadOnly && setting(served, "readonly") != "true" {
		all = append(all, "accepts writes")
	}
	if line.TLS != "" && setting(served, "force_tls") != "true" {
		all = append(all, "accepts clients without TLS")
	}
	for word := range strings.SplitSeq(setting(served, "listenaddr"), ", ") {
		old, _ := netip.ParseAddr(word) // clnbd has written it
		covers := func(a netip.Addr) bool {
			return a.Unmap() == old.Unmap() || a.IsUnspecified() && (a.Is6() || old.Is4())
		}
		if len(line.Listen) > 0 && !slices.ContainsFunc(line.Listen, covers) {
			all = append(all, "listens on "+word)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "contrary to its line, this server still " + strings.Join(all, " and ") + "; clients that were added to --allow are refused until it restarts"
}

// allowed returns the clients that may use the server as it runs.
func (v *server) allowed() allow.List {
	list := allow.New(v.line.Allow)
	if served, err := v.served(); err == nil && !v.removed && v.excess != "" && !sameSettings(served, v.text()) {
		// A line with --tls and a wider list must not admit the new clients without TLS.
		inForce, _ := v.inForce() // without it no client is known to be allowed
		return list.Intersect(inForce)
	}
	return list
}

// inForce returns the list of clients that nbd-server reads.
func (v *server) inForce() (allow.List, error) {
	list, err := os.ReadFile(v.path(".allow"))
	return allow.Parse(string(list)), err
}

// enforce writes the list of clients and ends the connections of all other clients. It waits for their
// processes until the timeout, and notes a failure in unenforced.
func (v *server) enforce(timeout time.Duration) {
	before := v.unenforced
	v.unenforced = nil
	if !v.exists() {
		return
	}
	list := v.allowed()
	// The list comes first: a client that connects later is refused by nbd-server.
	if err := errors.Join(v.admit(list), v.disconnect(list, timeout)); err != nil {
		v.unenforced = fmt.Errorf("server %s may still serve clients that are not allowed: %w", v.line.ID, err)
		if before == nil {
			v.config.Log.Error(v.unenforced)
		}
	}
}

// admit writes the list in the form that the server's sockets need. The configuration does not always
// tell which it has: for "::, 0.0.0.0" that depends on the machine's addresses and on net.ipv6.bindv6only.
func (v *server) admit(list allow.List) error {
	sockets, err := v.sockets()
	listens := func(on func(netip.Addr) bool) bool {
		return slices.ContainsFunc(sockets, func(s process.Socket) bool { return s.Listening && on(s.Local) })
	}
	served, unknown := v.served()
	kind := allow.Separate
	switch {
	case unknown == nil && !strings.Contains(setting(served, "listenaddr"), ":"):
		kind = allow.IPv4
	case !listens(netip.Addr.Is4) || listens(netip.Addr.Is4In6):
		kind = allow.IPv6 // also the safe form if the sockets are unknown
	case !listens(netip.Addr.Is6):
		kind = allow.IPv4
	}
	return errors.Join(err, v.writeList(list.Text(kind)))
}

// writeList replaces the list atomically: half of 192.0.2.10 is another client.
func (v *server) writeList(list string) error {
	err := os.MkdirAll(v.config.Dir, 0o755)
	if err == nil {
		err = smallfile.Write(v.path(".allow"), []byte(list), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the list of clients: %w", err)
	}
	return nil
}

// disconnect ends the connections of clients that are not in the list. Each connection has its own
// process, so the others are not disturbed.
func (v *server) disconnect(list allow.List, timeout time.Duration) error {
	sockets, err := v.sockets()
	if err != nil {
		return err
	}
	first := v.running() // it holds a connection only until it has forked
	var unlisted []process.Process
	for _, s := range sockets {
		if s.Listening || s.Process.PID == first || list.Contains(s.Client) {
			continue
		}
		unlisted = append(unlisted, s.Process)
		if !slices.Contains(v.killed, s.Process) {
			v.config.Log.Infof("server %s ends a connection of %s, which is not allowed", v.line.ID, s.Client)
		}
	}
	v.killed = unlisted
	return v.kill(unlisted, timeout)
}
