// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// Result is what a file has come to.
type Result struct {
	System string   // whose file it is
	Table  []string // lines for /etc/cltab
	Known  []string // for O2CB_KNOWN_CONNECTIONS
	NFS    []string // for the settings of an NFS package, as NAME=VALUE
	Left   []Left   // what was not taken

	networks []Network
}

// Network is a network in which this machine is. Old files have addresses without its length and interface.
type Network struct {
	Prefix    netip.Prefix
	Interface string
}

// Left is a part of a file that was not taken.
type Left struct {
	Where string // file:line, or file and path of an element
	What  string // what stands there
	Why   string
}

func (r *Result) leave(where, what, why string) {
	r.Left = append(r.Left, Left{where, textfile.Excerpt(strings.Join(strings.Fields(what), " ")), why})
}

// MaxSize is how many bytes a file may have.
const MaxSize = 1 << 20

// ErrUnknown is that a text is none of those that Read knows.
var ErrUnknown = errors.New("no file that can be imported: hactl, hanfs.conf, a package file of Serviceguard, clconf.xml or clstart.xml")

var (
	shellValue  = lazy.Regexp(`^\s*(?:export\s+)?([A-Z][A-Z0-9_]*)(\[[0-9]+\])?=(.*)$`)
	levelLine   = lazy.Regexp(`^\s*([^\s:#=]+)\s+([^\s:#=]+)\s*$`)
	packageName = lazy.Regexp(`(?mi)^\s*(\S+/)?package_name\s+\S`)
)

// Read reads a file; what is in it tells which system has written it. name stands in the result.
func Read(name, saved string) (*Result, error) { return ReadHere(name, saved, nil) }

// ReadHere is Read on a machine that is in these networks, for the addresses of groups.
func ReadHere(name, saved string, networks []Network) (*Result, error) {
	if len(saved) > MaxSize {
		return nil, errors.New("more than a megabyte: is this the right file?")
	}
	text, _ := textfile.Decode(saved)
	name = filepath.Base(name)
	var first string // the first line that says something
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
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
		return readLevels(name, text), nil
	}
	return nil, ErrUnknown
}
