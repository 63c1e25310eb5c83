// SPDX-License-Identifier: Apache-2.0

package beat

import "errors"

// ErrOtherVolume means that the device holds a volume other than the requested one.
var ErrOtherVolume = errors.New("the device carries another volume")

// Error records a failed operation on a heartbeat region. Package heartbeat uses the same type.
type Error struct {
	Op      string // such as "start", "stop", "count" or "list"
	Cluster string
	Region  string // UUID; may be empty when it is not known yet
	Device  string // path; may be empty
	Found   string // what was found instead of what is needed; may be empty
	Mend    string // the fix; may be empty
	Err     error
}

var _ error = (*Error)(nil)

// Error returns one line: operation, region, device, cause, what was found, fix.
func (e *Error) Error() string {
	s := "heartbeat: " + e.Op
	for _, part := range []struct{ before, text string }{
		{" region ", e.Region},
		{" on ", e.Device},
		{" of cluster ", e.Cluster},
		{": ", e.Err.Error()},
		{": ", e.Found},
		{"; ", e.Mend},
	} {
		if part.text != "" {
			s += part.before + part.text
		}
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }
