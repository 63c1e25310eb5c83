// SPDX-License-Identifier: Apache-2.0

// Package hblist reads the list of the volumes whose heartbeat runs as long as the cluster is online.
package hblist

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// Name is the name of the list in the directory of cluster.conf.
const Name = "heartbeats"

// maxSize is the size limit of the list in bytes.
const maxSize = 1 << 20

// Entry is a line of the list. One of Device, UUID and Err is set.
type Entry struct {
	Line, Column int
	Device       string // a path
	UUID         string // in upper case, without dashes
	Err          error  // why the line names no volume
}

// Read returns the decoded text of a list. A missing file is empty.
func Read(path string) (string, error) {
	text, err := textfile.Text(path, maxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if len(text) > maxSize {
		return "", fmt.Errorf("%s is larger than 1 MiB; it should name one volume in each line", path)
	}
	plain, _ := textfile.Decode(text)
	return plain, nil
}

// Parse returns the lines of a text, except for comments, empty lines and those with a NUL byte.
func Parse(text string) (entries []Entry) {
	for i, line := range strings.Split(text, "\n") {
		name, _, _ := strings.Cut(textfile.PlainBlanks(line), "#")
		name = strings.TrimSpace(name)
		if name == "" || strings.Contains(name, "\x00") {
			continue
		}
		e := parseName(name)
		e.Line = i + 1
		e.Column = strings.Index(line, name[:1]) + 1
		entries = append(entries, e)
	}
	return entries
}

// parseName parses the name of a volume, written as in this list or in fstab(5).
func parseName(name string) Entry {
	name = unquoted(name)
	kind, value, tagged := strings.Cut(name, "=")
	value = unquoted(value)
	isLabel := tagged && strings.EqualFold(kind, "LABEL")
	switch {
	case strings.ContainsAny(name, " \t") && !tagged:
		return Entry{Err: fmt.Errorf("more than one word: %q", textfile.Excerpt(name))}
	case isLabel && value != "" && !strings.Contains(value, "/"):
		if strings.Contains(value, `\x`) { // already escaped as by udev
			return Entry{Device: "/dev/disk/by-label/" + value}
		}
		return Entry{Device: fstab.Line{Source: "LABEL=" + value}.Device()}
	case tagged && strings.EqualFold(kind, "UUID"):
		name = value
	}
	digits := strings.ReplaceAll(name, "-", "")
	if raw, err := hex.DecodeString(digits); err == nil && len(raw) == 16 {
		return Entry{UUID: strings.ToUpper(digits)}
	}
	if strings.HasPrefix(name, "/") {
		return Entry{Device: name}
	}
	return Entry{Err: fmt.Errorf("%q is neither the UUID of a volume nor the path of a device", textfile.Excerpt(name))}
}

// unquoted returns a text without the quotes around it.
func unquoted(text string) string {
	startsWithQuote := strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'")
	if n := len(text); startsWithQuote && n > 1 && text[0] == text[n-1] {
		return text[1 : n-1]
	}
	return text
}
