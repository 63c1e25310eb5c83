// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/internal/shellword"
)

// Form describes a deviation from plain text that people or editors produce, and where it first occurs.
type Form struct {
	Name         string // a description for messages, such as "UTF-16 text"
	Line, Column int    // the first occurrence, counted from 1
	More         int    // the number of further lines on which it occurs
	last         int    // the last of them
}

// String returns the name and the number of further lines.
func (f Form) String() string {
	switch f.More {
	case 0:
		return f.Name
	case 1:
		return f.Name + " (and on 1 more line)"
	}
	return fmt.Sprintf("%s (and on %d more lines)", f.Name, f.More)
}

// Forms are the forms of one text, each once, in the order in which they were found.
type Forms []Form

// Note records that a form occurs on a line.
func (fs *Forms) Note(line, column int, name string) {
	for i := range *fs {
		if f := &(*fs)[i]; f.Name == name {
			if line != f.last {
				f.More, f.last = f.More+1, line
			}
			return
		}
	}
	*fs = append(*fs, Form{Name: name, Line: line, Column: column, last: line})
}

// FixForms returns the command that converts a file to plain form. A name with a space and no slash
// means standard input, for which the command only prints a copy.
func FixForms(name string) string {
	if name == "" || strings.Contains(name, " ") && !strings.Contains(name, "/") {
		return "o2cb_ctl fmt FILE prints the plain form"
	}
	return "o2cb_ctl fmt --fix " + shellword.Quote(name)
}
