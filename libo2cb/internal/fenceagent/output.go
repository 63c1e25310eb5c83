// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

const (
	maxOutput  = 256 << 10 // of each stream; the largest metadata has 20 KiB
	maxMessage = 300       // characters of the output in an error
)

// output keeps the beginning of what an agent prints.
type output struct {
	text []byte
	full bool
}

// Write implements io.Writer. It drops a line that does not fit: half of a password would not be recognised.
func (o *output) Write(text []byte) (int, error) {
	if !o.full {
		o.text = append(o.text, text...)
	}
	if len(o.text) > maxOutput {
		o.text, o.full = o.text[:bytes.LastIndexByte(o.text[:maxOutput], '\n')+1], true
	}
	return len(text), nil
}

func (o *output) hasLine(want string) bool {
	for line := range bytes.Lines(o.text) {
		if string(bytes.TrimSpace(line)) == want {
			return true
		}
	}
	return false
}

// failure returns the error for an agent that has not answered as it should.
func (d *Device) failure(r *result) error {
	return fmt.Errorf("%s, action %s: exit status %d%s", d.name(), r.action, r.status, d.lastWords(r))
}

// lastWords returns a colon and the line of the output that most likely has the cause, without secrets, or "".
func (d *Device) lastWords(r *result) string {
	for _, o := range []*output{&r.stderr, &r.stdout} {
		for _, line := range slices.Backward(strings.Split(d.scrub(string(o.text)), "\n")) {
			if _, message, found := strings.Cut(line, " ERROR: "); found { // after the time
				line = message
			}
			line = strings.Join(strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
			if line == "" || strings.HasPrefix(line, "Please use '-h'") {
				continue
			}
			if runes := []rune(line); len(runes) > maxMessage { // Python puts the cause at the end
				line = string(runes[:maxMessage/2]) + " ... " + string(runes[len(runes)-maxMessage/2:])
			}
			return ": " + line
		}
	}
	return ""
}
