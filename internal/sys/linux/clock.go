// SPDX-License-Identifier: Apache-2.0

package linux

import (
	"time"

	"golang.org/x/sys/unix"
)

// Clock reads a clock of clock_gettime(2). That fails only for an unknown clock, and the result is then 0.
func Clock(id int32) time.Duration {
	var now unix.Timespec
	if unix.ClockGettime(id, &now) != nil {
		return 0
	}
	return time.Duration(now.Nano())
}

// Monotonic reads CLOCK_MONOTONIC. Unlike the monotonic part of a [time.Time], it can be compared between the
// processes of one boot.
func Monotonic() time.Duration { return Clock(unix.CLOCK_MONOTONIC) }
