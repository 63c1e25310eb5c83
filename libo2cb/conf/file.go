// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// MaxSize is the maximum size of a file in bytes. A full cluster of 255 nodes and 32 regions takes
// less than a twentieth of it.
const MaxSize = 1 << 20

// File is a parsed cluster.conf together with its exact text. It is not safe for concurrent use.
type File struct {
	name     string // for positions
	tooLarge bool
	syntax   Findings // what keeps the text from being read as a whole
	findings Findings
	tree     tree
	clusters []*cluster.Cluster

	source string // the text as it was given
	save   string // what an edit starts from: source, or its plain form if that is another

	// loaded is what Load found on disk; nil for a text from elsewhere.
	loaded *textfile.Snapshot
}

// Parse parses the text of a cluster.conf. It never fails: the findings report all problems at
// once, and the File holds everything that could be parsed. Check Findings.Err or ErrPermissive
// before using it.
//
// The name is only used as the file name in the findings. A text of more than MaxSize bytes yields
// one finding and a File without clusters.
func Parse(name string, data []byte) (*File, Findings) {
	f := &File{name: name}
	if len(data) > MaxSize {
		f.refuseSize(string(data))
		return f, f.findings
	}
	f.parse(string(data))
	return f, f.findings
}

// parse replaces the text of the file. One with findings may be the work of an
// editor that saves other forms than the C tools read: then its plain form is read.
func (f *File) parse(text string) {
	f.source, f.save = text, text
	f.read(text)
	if len(f.findings) == 0 && !textfile.ReturnsAlone(text) { // which may be one long comment
		return
	}
	if plain, save, forms := toPlain(f.name, text); len(forms) > 0 {
		f.read(plain)
		shown, _ := textfile.Decode(text)
		f.findings.move(plain, shown)
		f.save = save
		f.findings = append(forms, f.findings...)
		cluster.Findings(f.findings).Sort()
	}
}

// read makes the tree and the model of a text.
func (f *File) read(text string) {
	lines, scanned := scan(f.name, text)
	t, built := build(f.name, text, lines)
	clusters, modelled := model(f.name, &t)
	f.tree, f.clusters = t, clusters
	textual := append(scanned, built...)
	f.syntax = textual.Errors()
	cluster.Findings(f.syntax).Sort()
	f.findings = append(textual, modelled...)
	cluster.Findings(f.findings).Sort()
}

// refuseSize makes f the File of a text that is too large.
func (f *File) refuseSize(text string) {
	f.tooLarge = true
	f.source, f.save, f.tree = text, text, tree{text: text}
	f.findings = Findings{{
		Pos: Pos{File: f.name, Line: 1, Column: 1}, Severity: cluster.SeverityError, Code: CodeFileTooLarge,
		Found: "a file of more than 1 MiB", Expected: fmt.Sprintf("at most %d bytes", MaxSize),
		Mend: "check that this is the right file",
	}}
	f.syntax = f.findings
}

// Findings returns the problems in the file's current text, including edits.
func (f *File) Findings() Findings { return f.findings }

// Bytes returns the current text, which is the original if nothing was edited. It is empty for a
// file that Load refused as too large.
func (f *File) Bytes() []byte { return []byte(f.source) }

// Clusters returns the clusters in the order of the file. It omits the second of two clusters with
// the same name, and nodes and regions that belong to no cluster. A value that could not be parsed
// has a finding, and is -1 for a number or zero for an address.
func (f *File) Clusters() []*cluster.Cluster { return f.clusters }

// Cluster returns the cluster called name, or nil.
func (f *File) Cluster(name string) *cluster.Cluster {
	for _, c := range f.clusters {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// Error records a failed operation on a file.
type Error = textfile.Error

// ErrNotRegular means that a path names a directory, a device, a FIFO or a socket.
var ErrNotRegular = textfile.ErrNotRegular

// Load reads a file. The error is an *Error and reports only I/O failures. Problems in the text are
// returned as findings. As in the C tools, a missing file is treated as empty. A file of more than
// MaxSize bytes yields a finding, and is not read to its end.
//
// Load fails with ErrNotRegular for a directory, a device, a FIFO, or a path that ends in a slash.
// To use a device or a FIFO, read it and pass the text to Parse.
func Load(path string) (*File, Findings, error) {
	target, err := textfile.Resolve(path)
	if err != nil {
		return nil, nil, &Error{Op: "read", Path: path, Err: err}
	}
	f, err := load(path, target)
	if err != nil {
		return nil, nil, err
	}
	return f, f.findings, nil
}

// Missing reports whether Load found no file.
func (f *File) Missing() bool { return f.loaded != nil && !f.loaded.There }

// load reads target, which is no symbolic link, into a File called name.
func load(name, target string) (*File, error) {
	src, err := textfile.Read(target, MaxSize)
	if err != nil {
		return nil, err
	}
	f := &File{name: name, loaded: &src}
	if len(src.Text) > MaxSize {
		f.refuseSize("")
		return f, nil
	}
	f.parse(src.Text)
	return f, nil
}
