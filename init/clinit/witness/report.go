// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"fmt"
	"slices"
	"time"
)

// Report is what a witness says of the network. Each change makes a new one.
type Report struct {
	Known  []Heard   `json:"known"`            // the known connections
	DryRun bool      `json:"dryRun,omitempty"` // a verdict is only logged
	Armed  bool      `json:"armed"`            // one of them has answered, so that there can be a verdict
	Silent time.Time `json:"silent,omitzero"`  // since when nobody answers
}

// Heard is a known connection.
type Heard struct {
	Name    string    `json:"name"` // as the settings have it
	Answers bool      `json:"answers"`
	Since   time.Time `json:"since"`
}

// CutOff reports whether there are known connections, and none answers.
func (r Report) CutOff() bool {
	return len(r.Known) > 0 && !slices.ContainsFunc(r.Known, func(h Heard) bool { return h.Answers })
}

// String returns how many known connections answer.
func (r Report) String() string {
	answer := 0
	for _, h := range r.Known {
		if h.Answers {
			answer++
		}
	}
	return fmt.Sprintf("connections %d/%d", answer, len(r.Known))
}

// equal reports whether two reports say the same.
func (r Report) equal(other Report) bool {
	return r.DryRun == other.DryRun && r.Armed == other.Armed && r.Silent.Equal(other.Silent) &&
		slices.EqualFunc(r.Known, other.Known, func(a, b Heard) bool { return a.Name == b.Name && a.Answers == b.Answers })
}
