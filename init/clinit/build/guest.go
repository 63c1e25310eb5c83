// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// This file copies the definitions of guests between nodes. The table names their paths, and root writes them. So
// each definition is checked before it is written: it must be the XML of the named guest, and must not replace any
// other file.

// ReadDefinitions sets c.Guests to the definitions that c.Table names, from the machine below root.
func (c *Config) ReadDefinitions(root string) error {
	c.Guests = &map[string][]byte{}
	table, _ := cltab.Parse(TableFile, c.Table)
	for _, l := range table.CopiedGuests() {
		text, _, err := readDefinition(root, l.Guest.File)
		if err != nil {
			return err
		}
		if text != "" {
			(*c.Guests)[l.Guest.File] = []byte(text)
		}
	}
	return nil
}

// readDefinition returns the text of the file at a path, or "" if it is missing. copied reports whether clbuild
// copies that file: the path must resolve to a small regular file, or a missing one, for which cltab.Guest.Copied
// holds. A symbolic link can lead elsewhere, such as to a volume or into libvirt's directory.
func readDefinition(root, path string) (text string, copied bool, err error) {
	base, _ := filepath.EvalSymlinks(root) // if it fails, no path is in /etc
	target, err := resolve(rootpath.Join(root, path))
	if err != nil || !(cltab.Guest{File: filepath.Join("/", strings.TrimPrefix(target, base))}).Copied() {
		return "", false, nil
	}
	if info, err := os.Stat(target); err == nil && (!info.Mode().IsRegular() || info.Size() > maxSize) {
		return "", false, nil
	}
	src, err := textfile.Read(target, maxSize)
	return src.Text, true, err
}

// resolve follows the links in a path whose trailing components may be missing.
func resolve(path string) (string, error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return filepath.EvalSymlinks(path)
	}
	parent, err := resolve(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}

// Definitions returns the texts in c.Guests by their paths, or nil if c.Guests is nil.
func (c Config) Definitions() map[string][]byte {
	if c.Guests == nil {
		return nil
	}
	return *c.Guests
}

// changedDefinitions returns a Config with the table of c, and with those of its definitions that differ in other. It
// has no definitions if other.Guests is nil.
func (c Config) changedDefinitions(other Config) Config {
	changed := maps.Clone(c.Definitions())
	maps.DeleteFunc(changed, func(path string, text []byte) bool {
		return other.Guests == nil || slices.Equal(text, (*other.Guests)[path])
	})
	return Config{Table: c.Table, Guests: &changed}
}

// CheckDefinitions returns an error for each definition of c that the machine below root would not accept.
func (c Config) CheckDefinitions(root string) (findings conf.Findings) {
	table, _ := cltab.Parse(TableFile, c.Table)
	for _, l := range table.CopiedGuests() {
		if text, sent := c.Definitions()[l.Guest.File]; sent {
			for _, v := range checkDefinition(root, l.Guest.File, l.Group, text) {
				findings = append(findings, v.At(l.Pos.File, l.Pos.Line, l.Pos.Column))
			}
		}
	}
	return findings
}

// checkDefinition ensures that a table or a peer cannot make root write any file except the definition of the
// named guest.
func checkDefinition(root, path, name string, text []byte) (all []cluster.Violation) {
	report := func(found, fix string) {
		all = append(all, cluster.Violation{
			Severity: cluster.SeverityError,
			Code:     cltab.CodeGuest,
			Found:    found,
			Expected: "the XML definition of " + name,
			Mend:     fix,
		})
	}
	if d, err := guestlock.ParseDomain(text); err != nil {
		report(path+": "+err.Error(), "correct it")
	} else if d.Name != name {
		report(fmt.Sprintf("%s defines the guest %q", path, d.Name), "use the same name in the table and in the file")
	}
	if v, untrusted := errors.AsType[*trust.Violation](trust.CheckBelow(root, filepath.Join(root, path))); untrusted {
		all = append(all, cluster.Violation{
			Severity: cluster.SeverityError,
			Code:     trust.Code,
			Found:    "an unsafe definition of a guest: " + v.Problem(),
			Expected: trust.Rule,
			Mend:     v.Fix(),
		})
	}
	old, copied, err := readDefinition(root, path)
	was, _ := guestlock.ParseDomain([]byte(old))
	isOtherFile := old != "" && old != string(text) && was.Name != name
	if err != nil {
		report(err.Error(), "make the file readable")
	} else if !copied || isOtherFile {
		report(path+" is not replaced, because it is a link or does not define "+name, "move it away, or name another file")
	}
	return all
}

// definitionDifferences returns the definitions that differ on another node. It shows none of their lines, because a
// secret can be anywhere in a definition: in a password, a cookie, or an argument for QEMU.
func (c Config) definitionDifferences(other Config, node string) (all []Difference) {
	for _, path := range slices.Sorted(maps.Keys(c.changedDefinitions(other).Definitions())) {
		// The path for ssh is quoted twice, because a second shell parses it on the other node.
		all = append(all, Difference{path,
			fmt.Sprintf("%s:%s may contain passwords; to see the lines that differ: ssh %[1]s cat %[3]s | diff - %[4]s\n",
				node, path, shellword.Quote(shellword.Quote(path)), shellword.Quote(path))})
	}
	return all
}

// writeDefinitions writes the definitions that the table names. It removes none. CheckDefinitions must have passed.
func (c Config) writeDefinitions(ctx context.Context, root string) (err error) {
	table, _ := cltab.Parse(TableFile, c.Table)
	for _, l := range table.CopiedGuests() {
		err = errors.Join(err, replace(ctx, root, l.Guest.File, string(c.Definitions()[l.Guest.File]), Private))
	}
	return err
}

// restoreDefinition writes a definition from an archive, unless the machine has that text.
func restoreDefinition(ctx context.Context, root, path, text string) error {
	if old, _, _ := readDefinition(root, path); old == text {
		return nil
	}
	d, _ := guestlock.ParseDomain([]byte(text)) // checkDefinition reports the error
	var problems []string
	for _, v := range checkDefinition(root, path, d.Name, []byte(text)) {
		problems = append(problems, v.Found+": "+v.Mend)
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return replace(ctx, root, path, text, Private)
}
