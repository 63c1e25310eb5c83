// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"fmt"
	"io"
	"strings"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
)

// mountRounds divides the OCFS2 lines into rounds. The lines of a round can be mounted at the same time, so that their
// waits for a silent node do not add up. Lines that affect each other keep the order of fstab.
func mountRounds(root string, lines []fstab.Line) (rounds [][]fstab.Line) {
	for _, l := range lines {
		if l.Type != "ocfs2" {
			continue
		}
		next := 0 // the first round that comes after all lines that l must follow
		for i, round := range rounds {
			for _, earlier := range round {
				if needsOrder(root, earlier, l) || dependsOnAny(root, l, withDependents(root, lines, earlier)) {
					next = i + 1
				}
			}
		}
		if next == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[next] = append(rounds[next], l)
	}
	return rounds
}

// printRounds prints a line for each round, with its mount points.
func printRounds(w io.Writer, rounds [][]fstab.Line) {
	for _, round := range rounds {
		fmt.Fprintln(w, strings.Join(escapedTargets(round), " "))
	}
}

// escapedTargets returns the mount points of some lines as fstab spells them.
func escapedTargets(lines []fstab.Line) (targets []string) {
	for _, l := range lines {
		targets = append(targets, strings.Split(l.String(), " ")[1])
	}
	return targets
}

// needsOrder reports whether two lines must not be mounted at the same time: they share a mount point or a
// source, or one depends on the other.
func needsOrder(root string, a, b fstab.Line) bool {
	overlap := a.Target == b.Target || a.Source == b.Source
	return overlap || dependsOn(root, a, b) || dependsOn(root, b, a)
}
