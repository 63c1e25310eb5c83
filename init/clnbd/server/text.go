// SPDX-License-Identifier: Apache-2.0

// Package server writes the configuration of nbd-server, the NBD project's server. That server's
// defaults are unsafe: it loses acknowledged writes in a crash, and admits every client. clnbd
// itself does not use this package.
//
// This package exists for clnbd itself. Other programs should use package clnbd.
package server

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
)

// Text returns the configuration for one disk. The argument allow is the path of the file that
// holds the result of Clients. It must be absolute, because nbd-server changes to the root
// directory.
//
// Deprecated: clnbd serves disks itself. Use this only to configure nbd-server.
func Text(s config.Server, allow string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Written by clnbd, see clnbd.conf(5).\n[generic]\nport = %d\nlistenaddr = %s\nallowlist = true\n",
		s.Port, listen(s))
	if s.TLS != "" {
		// The key file has the certificate, the private key and the authorities. Only ChaCha20 is allowed: with AES
		// the server would change its keys after 2^24 replies, and the client's kernel would lose the connection.
		fmt.Fprintf(&b, "force_tls = true\ncertfile = %[1]s\nkeyfile = %[1]s\ncacertfile = %[1]s\n", escape(s.TLS))
		b.WriteString("tlsprio = NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+CHACHA20-POLY1305\n")
	}
	// The client outlives a power cut of this machine and never sends an acknowledged write again. So a
	// write has to be on the disk before its answer: flush protects only what the client has flushed.
	// With sync, nbd-server drops the errors of its disk: see OTHER SERVERS in clnbd(8).
	fmt.Fprintf(&b, "[%s]\nexportname = %s\nvirtstyle = none\nauthfile = %s\nflush = true\nfua = true\nsync = %t\nreadonly = %t\n",
		s.ID, escape(s.Resource), escape(allow), !s.Cache, s.ReadOnly)
	// nbd-server admits every client when it cannot open the list. It refuses a client when this shell
	// command fails. The command is also a format of printf(3).
	fmt.Fprintf(&b, "prerun = true <'%s'\n", escape(strings.NewReplacer("'", `'\''`, "%", "%%").Replace(allow)))
	return b.String()
}

// escape escapes a path for nbd-server's configuration, which is a GKeyFile of GLib. A percent sign needs no escape,
// because it has a meaning only with a virtstyle other than none.
func escape(path string) string {
	return strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`).Replace(path)
}

// Resource returns the path that a configuration from Text exports, or "" if there is none.
//
// Deprecated: clnbd serves disks itself. Use this only to configure nbd-server.
func Resource(text string) string {
	for line := range strings.Lines(text) {
		if path, found := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "exportname = "); found {
			return strings.ReplaceAll(path, `\\`, `\`)
		}
	}
	return ""
}

// listen returns the addresses to listen on.
func listen(s config.Server) string {
	var all []string
	for _, a := range s.Listen {
		all = append(all, a.Unmap().String())
	}
	if len(all) > 0 {
		return strings.Join(all, ", ")
	}
	// Listen on IPv6 only if a client needs it, because a machine without IPv6 refuses the address "::".
	for _, p := range s.Allow {
		if p.Addr().Is6() {
			return "::, 0.0.0.0"
		}
	}
	return "0.0.0.0"
}

// Clients returns the allowed clients, one per line, for a server configured by Text. If the server
// listens on an IPv6 address, IPv4 clients are written as ::ffff:a.b.c.d. An IPv4 socket then
// admits the single addresses of the list, but not its networks.
//
// Deprecated: clnbd serves disks itself. Use this only to configure nbd-server.
func Clients(s config.Server) string {
	sockets := allow.IPv4
	if strings.Contains(listen(s), ":") {
		sockets = allow.IPv6
	}
	return allow.New(s.Allow).Text(sockets)
}
