// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// idleReports returns the kernel's reports of a silent alpha at the given times.
func idleReports(times ...float64) (log []testLine) {
	for _, at := range times {
		log = append(log, kernelMessage(at, isIdle))
	}
	return log
}

// TestSplits: a split explains an end only if it lasted, and if it cost this node the quorum.
func TestSplits(t *testing.T) {
	type lines = []testLine
	var (
		reset       = lines{kernelMessage(1096, half), kernelMessage(1096, fences)}
		closed      = lines{kernelMessage(1031, closes), kernelMessage(1031, "o2net: No longer connected to node alpha (num 0) at 192.0.2.1:7777")}
		higherPeer  = lines{kernelMessage(400, "o2net: Accepted connection from node alpha (num 2) at 192.0.2.1:7777")}
		thirdNode   = lines{kernelMessage(400, "o2net: Accepted connection from node gamma (num 2) at 192.0.2.3:7777")}
		folded      = lines{kernelMessage(1092, "message repeated 2 times: [ "+isIdle+"]")}
		longTimeout = lines{kernelMessage(1060, strings.Replace(isIdle, "30.0", "60.0", 1)), {1122, "sshd", "x"}}
	)
	for name, c := range map[string]struct {
		log   []lines
		cause Cause
		want  string
	}{
		"the second report is the last line":  {[]lines{idleReports(1030, 1060)}, Network, "at least 60 s"},
		"folded reports":                      {[]lines{idleReports(1030), folded}, Network, "at least 92 s"},
		"a long idle timeout":                 {[]lines{longTimeout}, Network, "at least 122 s"},
		"it outlived the decision":            {[]lines{idleReports(1030, 1060, 1090), {{1118, "sshd", "x"}}}, Silent, "does not say why"},
		"the lower of two stays":              {[]lines{higherPeer, idleReports(1030, 1060, 1090)}, Silent, "does not say why"},
		"two of three stay":                   {[]lines{thirdNode, idleReports(1030, 1060, 1090)}, Silent, "does not say why"},
		"a healed split, then a lasting one":  {[]lines{idleReports(830, 1030, 1060, 1090), reset}, Network, "for 96 s"},
		"a healed split, then a stalled disk": {[]lines{idleReports(830), closed, reset}, Disk, "no heartbeat"},
		"a split that ends the connection":    {[]lines{idleReports(1030), closed, reset}, Network, "network to alpha"},
	} {
		v := verdict(t, stamped(time.RFC3339Nano)(slices.Concat(before, slices.Concat(c.log...), before)))
		if v.Cause != c.cause || !strings.Contains(v.Summary, c.want) {
			t.Errorf("%s: %s: %s", name, v.Cause, v.Summary)
		}
	}
}
