// SPDX-License-Identifier: Apache-2.0

package unitfile

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
)

// NoTimeout is the result of ParseTimeout for "infinity" and for zero.
const NoTimeout = time.Duration(math.MaxInt64)

var spanPart = lazy.Regexp(`^([0-9.]+)\s*([a-zA-Z]*)\s*`)

// ParseTimeout parses a time span of systemd.time(7), such as "90" or "1min 30s".
func ParseTimeout(text string) (timeout time.Duration, ok bool) {
	if text == "infinity" {
		return NoTimeout, true
	}
	var sum float64
	// Run at least once, so that an empty text is an error.
	for first := true; first || text != ""; first = false {
		part := spanPart().FindStringSubmatch(text)
		if part == nil {
			return 0, false
		}
		number, err := strconv.ParseFloat(part[1], 64)
		unit := spanUnit(part[2])
		if err != nil || unit == 0 {
			return 0, false
		}
		sum, text = sum+number*float64(unit), strings.TrimPrefix(text, part[0])
	}
	if sum < 1 || sum >= float64(NoTimeout) {
		return NoTimeout, true
	}
	return time.Duration(sum), true
}

// spanUnit returns zero for an unknown unit.
func spanUnit(name string) time.Duration {
	const day = 24 * time.Hour
	switch name {
	case "us", "usec":
		return time.Microsecond
	case "ms", "msec":
		return time.Millisecond
	case "", "s", "sec", "second", "seconds":
		return time.Second
	case "m", "min", "minute", "minutes":
		return time.Minute
	case "h", "hr", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return day
	case "w", "week", "weeks":
		return 7 * day
	case "M", "month", "months":
		return 30 * day
	case "y", "year", "years":
		return 365 * day
	}
	return 0
}
