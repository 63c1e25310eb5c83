// SPDX-License-Identifier: Apache-2.0

// Package config parses /etc/clnbd.conf, which lists the disks that a machine imports and exports
// over the network:
//
//	client data /dev/nbd0 192.0.2.9 10809 -t 20
//	server data 10809 /srv/data.img --allow 192.0.2.1,192.0.2.2
//
// Parse reports all errors at once, each with its position and a fix. See clnbd.conf(5) for the
// grammar.
//
// ENBD is an older network block device, whose configuration had lines of the same form. The parser recognizes its
// options, and those of nbd-client and nbd-server, so that it can say what to write instead.
//
// This package exists for clnbd itself.
package config

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// DefaultPath is where clnbd looks for its configuration.
const DefaultPath = "/etc/clnbd.conf"

// ShortestTimeout is the minimum of Client.Timeout. Flushing a busy disk takes seconds, and the
// driver keeps resending a request that times out.
const ShortestTimeout = 5 * time.Second

// Client describes a disk that this machine imports from a server.
type Client struct {
	ID       string        `json:"id"`
	Device   int           `json:"device"` // N of /dev/nbdN
	Routes   []string      `json:"routes"` // addresses or names of one server, in order of preference
	Port     int           `json:"port"`
	Export   string        `json:"export,omitempty"`   // the server's name for the disk; empty selects its only disk
	Identity string        `json:"identity,omitempty"` // the UUID of the data; empty means the one found when the disk is attached
	Timeout  time.Duration `json:"timeout,omitempty"`  // the time until a request is resent; 0 lets clnbd choose
	ReadOnly bool          `json:"read_only,omitempty"`
	TLS      string        `json:"tls,omitempty"` // the path of the key file; empty for an unencrypted connection
	Pos      conf.Pos      `json:"-"`
}

// Path returns the device's path.
func (c Client) Path() string { return fmt.Sprintf("/dev/nbd%d", c.Device) }

// String returns the line in the syntax of the file.
func (c Client) String() string {
	words := []string{"client", c.ID, c.Path(), strings.Join(c.Routes, ","), strconv.Itoa(c.Port)}
	if c.Export != "" {
		words = append(words, "-N", quote(c.Export))
	}
	if c.Identity != "" {
		words = append(words, "-i", c.Identity)
	}
	if c.Timeout != 0 {
		words = append(words, "-t", strconv.Itoa(int(c.Timeout/time.Second)))
	}
	if c.ReadOnly {
		words = append(words, "-r")
	}
	if c.TLS != "" {
		words = append(words, "--tls", quote(c.TLS))
	}
	return strings.Join(words, " ")
}

// Server describes a disk that this machine exports.
type Server struct {
	ID       string         `json:"id"`
	Port     int            `json:"port"`
	Resource string         `json:"resource"` // the path of an image or a block device
	Allow    []netip.Prefix `json:"allow"`    // the clients that may connect
	Listen   []netip.Addr   `json:"listen"`   // empty means all addresses of this machine
	ReadOnly bool           `json:"read_only,omitempty"`
	Cache    bool           `json:"cache,omitempty"` // acknowledge writes from memory; they are lost if this machine loses power
	TLS      string         `json:"tls,omitempty"`   // the path of the key file; empty for unencrypted connections
	Group    string         `json:"group,omitempty"` // the clinit group that runs the server on one node at a time; empty if it always runs
	// ReservationFile stores the keys for storage fencing. If it is empty, clnbd chooses the path.
	ReservationFile string   `json:"reservation_file,omitempty"`
	Pos             conf.Pos `json:"-"`
}

// String returns the line in the syntax of the file.
func (s Server) String() string {
	words := []string{"server", s.ID, strconv.Itoa(s.Port), quote(s.Resource), "--allow", join(s.Allow, Address)}
	if len(s.Listen) > 0 {
		words = append(words, "--listen", join(s.Listen, netip.Addr.String))
	}
	if s.ReadOnly {
		words = append(words, "-r")
	}
	if s.Cache {
		words = append(words, "--cache")
	}
	if s.TLS != "" {
		words = append(words, "--tls", quote(s.TLS))
	}
	if s.Group != "" {
		words = append(words, "--group", s.Group)
	}
	if s.ReservationFile != "" {
		words = append(words, "--reservation-file", quote(s.ReservationFile))
	}
	return strings.Join(words, " ")
}

// Address formats a prefix, omitting the length for a single address.
func Address(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

func join[T any](list []T, text func(T) string) string {
	words := make([]string, len(list))
	for i, v := range list {
		words[i] = text(v)
	}
	return strings.Join(words, ",")
}

// quote quotes a word that is empty, or contains a space or #.
func quote(word string) string {
	if word == "" || strings.ContainsAny(word, " \t#") {
		return `"` + word + `"`
	}
	return word
}

// File is a parsed configuration. It does not change after Parse.
type File struct {
	Clients []Client // in the order of the file
	Servers []Server
}

// String formats the file without comments. Parsing the result yields the same File.
func (f *File) String() string {
	var b strings.Builder
	for _, s := range f.Servers {
		fmt.Fprintln(&b, s)
	}
	for _, c := range f.Clients {
		fmt.Fprintln(&b, c)
	}
	return b.String()
}
