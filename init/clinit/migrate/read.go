// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/internal/pacemaker"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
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

func (r *Result) leave(where, what, why string) {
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
	if err := pacemaker.Refuse(text); err != nil {
		return nil, err
	}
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
