// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file parses O2CB_KNOWN_CONNECTIONS, a list of addresses such as routers.
// When the nodes lose each other, clinit tests these addresses to find out
// whether this node's own network has failed. Its verdict is the decision to
// reset this node.

// CodeKnownConnection reports a word in O2CB_KNOWN_CONNECTIONS that is not an address.
const CodeKnownConnection cluster.Code = "known-connection"

// DryRun is the keyword in O2CB_KNOWN_CONNECTIONS and O2CB_FENCE_AFTER that logs a verdict instead
// of acting on it.
const DryRun = "dry-run"

// Connection is an address outside the cluster that answers while the network works.
type Connection struct {
	Host string // an IP address or a host name
	Port int    // a TCP port; 0 means ICMP echo requests
}

// String returns the connection in the syntax of the file.
func (c Connection) String() string {
	if c.Port == 0 {
		return c.Host
	}
	return tcpWord + net.JoinHostPort(c.Host, strconv.Itoa(c.Port))
}

const tcpWord = "tcp:"

// Known parses KnownConnections, skipping invalid words. It also reports whether a verdict is only logged.
func (s *Settings) Known() (known []Connection, dryRun bool) {
	known, dryRun, _ = parseKnown(s.KnownConnections)
	return known, dryRun
}

// parseKnown reads a list with blanks, commas or semicolons between the words.
func parseKnown(text string) (known []Connection, dryRun bool, wrong []cluster.Violation) {
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t,;", r) }) {
		if strings.EqualFold(word, DryRun) {
			dryRun = true
			continue
		}
		c, fix := parseConnection(word)
		if fix != "" {
			wrong = append(wrong, warning(CodeKnownConnection,
				fmt.Sprintf("%s has %q, which is ignored", KnownConnections, textfile.Excerpt(word)),
				"ADDRESS, tcp:ADDRESS:PORT or "+DryRun, fix))
			continue
		}
		known = append(known, c)
	}
	return known, dryRun, wrong
}

// hostName matches a name in DNS or /etc/hosts.
var hostName = lazy.Regexp(`^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$`)

// onlyDigits matches digits and dots. Such a word is a mistyped address, not a host name.
var onlyDigits = lazy.Regexp(`^[0-9.]+$`)

func isHost(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil || (hostName().MatchString(s) && !onlyDigits().MatchString(s))
}

// parseConnection parses one word. If the word is invalid, fix says what to write instead.
func parseConnection(word string) (c Connection, fix string) {
	rest, tcp := word, false
	if len(word) > len(tcpWord) && strings.EqualFold(word[:len(tcpWord)], tcpWord) {
		rest, tcp = word[len(tcpWord):], true
	}
	host, port, err := net.SplitHostPort(rest)
	number, portErr := strconv.ParseUint(port, 10, 16)
	validPort := portErr == nil && number > 0
	hasPort := err == nil && validPort && isHost(host)
	switch bare := strings.Trim(rest, "[]"); {
	case tcp && hasPort:
		return Connection{host, int(number)}, ""
	case tcp:
		return c, "write tcp:ADDRESS:PORT, with an IPv6 address in brackets"
	case isHost(bare):
		return Connection{Host: bare}, ""
	// The word is ADDRESS:PORT without the prefix.
	case hasPort:
		return c, "write " + tcpWord + rest
	}
	if address, _, cut := strings.Cut(rest, "/"); cut && isHost(address) {
		return c, "write " + address
	}
	return c, "correct or remove it"
}
