// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"slices"
	"strings"
)

// readLevels reads hactl of OpenMosix::HA: a group and its level on each line, of which the last
// one of a group counts. The lines of the groups are in its cltab, which clinit reads as it is.
func readLevels(name, text string) *Result {
	r := &Result{System: "OpenMosix::HA"}
	levels, groups := make(map[string]string), []string(nil)
	number := 0
	for line := range strings.Lines(text) {
		number++
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
			continue
		case len(words) == 1 || strings.ContainsAny(words[0]+words[1], ":,="):
			r.leave(fmt.Sprintf("%s:%d", name, number), strings.TrimSpace(line), "no group and its level")
			continue
		}
		if !slices.Contains(groups, words[0]) {
			groups = append(groups, words[0])
		}
		levels[words[0]] = words[1]
	}
	if len(groups) > 0 {
		r.Table = append(r.Table, ":::cluster:"+strings.Join(groups, ","))
	}
	for _, g := range groups {
		r.Table = append(r.Table, ":::boot:"+g+"="+levels[g])
	}
	return r
}
