// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

// maxDuration keeps sums of durations within their type.
const maxDuration = 365 * 24 * time.Hour

var (
	// longUnit matches Pacemaker's times with a unit, such as 20sec and 2 min.
	longUnit = lazy.Regexp(`^(\d+) *(?:([mu]?s)(?:ec(?:onds?|s)?)?|(m)(?:in(?:ute)?s?)?|(h)(?:(?:ou)?rs?)?)$`)
	// period matches a period of ISO 8601. Years and months have no fixed length.
	period = lazy.Regexp(`^P(?:(\d{1,4})W)?(?:(\d{1,4})D)?(?:T(\d+H)?(\d+M)?(\d+S)?)?$`)
)

// duration reads 10s or 2m, and the times of Pacemaker. A number alone is seconds.
func duration(text string) (time.Duration, error) {
	if _, err := strconv.Atoi(text); err == nil {
		text += "s"
	} else if m := longUnit().FindStringSubmatch(strings.ToLower(text)); m != nil {
		text = strings.Join(m[1:], "")
	} else if m := period().FindStringSubmatch(text); m != nil && cmp.Or(m[1:]...) != "" {
		weeks, _ := strconv.Atoi(m[1])
		days, _ := strconv.Atoi(m[2])
		text = strconv.Itoa(24*(7*weeks+days)) + "h" + strings.ToLower(m[3]+m[4]+m[5])
	}
	d, err := time.ParseDuration(text)
	if err == nil && (d < 0 || d > maxDuration) {
		err = errors.New("out of range")
	}
	return d, err
}
