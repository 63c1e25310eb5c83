// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// milestone is a step of a failover, and the line that a survivor logs for it.
type milestone struct {
	name, pattern string
	last          bool // the last such line counts, not the first
}

var (
	replayBegins = milestone{name: "replay begins", pattern: "ocfs2: Begin replay journal"}
	replayEnds   = milestone{name: "replay ends", pattern: "ocfs2: End replay journal"}
)

// logLine is a line of a survivor's journal.
type logLine struct {
	at   time.Duration // since the cut
	text string
}

// profile says where the time of a failover went, and saves the survivors' logs.
func (s series) profile(c *history.Case, stem string) {
	lines := s.survivorsLog(c)
	var log strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&log, "%6.2f %s\n", line.at.Seconds(), line.text)
	}
	if err := os.WriteFile(filepath.Join(s.folder, stem+".log"), []byte(log.String()), 0o644); err != nil {
		s.t.Fatal(err)
	}
	var steps []string
	for _, m := range s.milestones {
		pattern := regexp.MustCompile(m.pattern)
		found := slices.DeleteFunc(slices.Clone(lines), func(line logLine) bool { return !pattern.MatchString(line.text) })
		if m.last {
			slices.Reverse(found)
		}
		if len(found) > 0 {
			s.times[m.name] = append(s.times[m.name], found[0].at)
			steps = append(steps, fmt.Sprintf("%s %.1f", m.name, found[0].at.Seconds()))
		}
	}
	s.t.Logf("seconds after the cut: %s", strings.Join(steps, ", "))
}

// survivorsLog returns the journals from the cut until the power came back. The guests have the host's clock.
func (s series) survivorsLog(c *history.Case) []logLine {
	struck := s.began.Add(c.Struck)
	var lines []logLine
	for _, n := range s.nodes {
		if slices.Contains(c.Allowed.Nodes, n.Name()) {
			continue
		}
		out, err := s.try(n, time.Minute, fmt.Sprintf("journalctl -q -b -o short-unix --since @%d --until @%d", struck.Unix(), s.began.Add(c.Repaired).Unix()+1))
		if err != nil {
			s.t.Errorf("read the journal of %s: %v", n.Name(), err)
		}
		for line := range strings.Lines(out) {
			stamp, text, _ := strings.Cut(strings.TrimSpace(line), " ")
			if seconds, err := strconv.ParseFloat(stamp, 64); err == nil {
				if at := time.UnixMicro(int64(seconds * 1e6)).Sub(struck); at >= 0 {
					lines = append(lines, logLine{at, text})
				}
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b logLine) int { return int(a.at - b.at) })
	return lines
}
