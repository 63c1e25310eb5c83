// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// Word is the verdict of a case in a few words.
func Word(v history.Verdict) string {
	var keys []string
	for _, violation := range v.New {
		keys = append(keys, violation.Key())
	}
	switch {
	case len(keys) > 0:
		return "FAILS: " + strings.Join(keys, ", ")
	case len(v.Cured) > 0:
		return "FAILS: the list expects " + strings.Join(v.Cured, ", ")
	case len(v.Findings) > 0:
		return "known: " + strings.Join(v.Findings, ", ")
	}
	return "passes"
}

// Table returns a Markdown table with a row for each case, sorted by fault and disk.
func Table(verdicts []history.Verdict) string {
	var table strings.Builder
	table.WriteString("| fault | disk | writes | lost | db | web | nfs | lock | verdict |\n|---|---|--:|--:|--:|--:|--:|--:|---|\n")
	sorted := slices.Clone(verdicts)
	slices.SortStableFunc(sorted, func(a, b history.Verdict) int {
		return cmp.Or(cmp.Compare(a.Fault, b.Fault), cmp.Compare(a.Disk, b.Disk))
	})
	for _, v := range sorted {
		writes := 0
		for range v.Of(history.Ack) {
			writes++
		}
		fmt.Fprintf(&table, "| %s | %s | %d | %s |", v.Fault, v.Disk, writes, lostWrites(v.Case))
		for _, name := range append(slices.Clone(history.Services), history.Lock) {
			fmt.Fprintf(&table, " %s |", longestOutage(v.Case, name))
		}
		fmt.Fprintf(&table, " %s |\n", Word(v))
	}
	return table.String()
}

func lostWrites(c *history.Case) string {
	count := 0
	for _, client := range history.Ledgers {
		if _, failed := c.Unread[client]; failed {
			return "unreadable"
		}
		_, lost := c.Split(client)
		count += len(lost)
	}
	return fmt.Sprint(count)
}

// longestOutage leaves out the counter of a node that the fault took down.
func longestOutage(c *history.Case, name string) string {
	var longest time.Duration
	for _, client := range c.Clients() {
		if client.Name != name || slices.Contains(c.Allowed.Nodes, client.Node) && len(c.Allowed.Nodes) < len(c.Nodes) {
			continue
		}
		for _, o := range c.Outages(client) {
			if o.Open {
				return "no end"
			}
			longest = max(longest, o.To-o.From)
		}
	}
	if c.Allowed.Moves != nil {
		longest = c.LongestWait(name)
	}
	if longest < history.Noticeable {
		return "-"
	}
	return fmt.Sprintf("%.0f s", longest.Seconds())
}
