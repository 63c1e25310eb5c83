// SPDX-License-Identifier: Apache-2.0

package unitfile

// HasCalendar reports whether the unit is a timer with OnCalendar=.
func (u Unit) HasCalendar() bool { return len(u.words["Timer.OnCalendar"]) > 0 }
