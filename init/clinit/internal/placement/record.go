// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// Record is what a daemon remembers of a group of the cluster for the next one.
type Record struct {
	Here   bool // its lease is this node's
	Memory decide.Memory
	Home   Home    `json:",omitzero"`
	Story  []Event `json:",omitempty"` // the last one comes last

	// What daemons of commit 8461857 wrote in place of Memory.
	Failures []time.Time `json:",omitempty"`
	Why      string      `json:",omitempty"`
	Barred   bool        `json:",omitempty"`
	Asked    bool        `json:",omitempty"`
}

// renewed returns a record in its present form.
func (r Record) renewed(now time.Time, uptime time.Duration) Record {
	if len(r.Failures) > 0 || r.Barred || r.Asked {
		r.Memory.Cause, r.Memory.Barred, r.Memory.AskedBack = r.Why, r.Barred, r.Asked
		for _, at := range r.Failures {
			r.Memory.Failures = append(r.Memory.Failures, uptime-now.Sub(at))
		}
	}
	r.Failures, r.Why, r.Barred, r.Asked = nil, "", false, false
	return r
}

// Event is something that happened to a group of the cluster, as this node has seen it.
type Event struct {
	Time time.Time `json:"time"`
	What string    `json:"what"`
}
