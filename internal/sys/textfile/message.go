// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file has helpers for error messages about the content of a file.

// Excerpt truncates a long text for use in a message.
func Excerpt(text string) string {
	most := 60
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most] + "..."
}

// Quote returns an excerpt of a text between quotes, for a message.
func Quote(text string) string { return strconv.Quote(Excerpt(text)) }

// maxCandidates bounds the work for one suggestion, so that a hostile file
// cannot make it quadratic in its size.
const maxCandidates = 64

// Nearest returns the candidate that a misspelt word most likely means, or "" if none is similar.
func Nearest(word string, candidates []string) string {
	// A candidate is similar if it takes at most two edits, and these change
	// less than half of it.
	best, bestDistance := "", 3
	for _, c := range candidates[:min(len(candidates), maxCandidates)] {
		if len(c) > len(word)+2 || len(word) > len(c)+2 || len(word) > 64 {
			continue
		}
		if strings.EqualFold(c, word) {
			return c
		}
		if d := distance(word, c); d < bestDistance && 2*d < len(c) {
			best, bestDistance = c, d
		}
	}
	return best
}

// distance returns the edit distance between two words, in bytes. Swapping two adjacent bytes
// counts as one edit.
func distance(a, b string) int {
	// In round i, row[j] is the distance between a[:i] and b[:j]. above is the
	// row before it, which a swap needs.
	above, row := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next := make([]int, len(b)+1)
		next[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			next[j+1] = min(row[j]+cost, row[j+1]+1, next[j]+1)
			canSwap := i > 0 && j > 0
			if canSwap && a[i] == b[j-1] && a[i-1] == b[j] {
				next[j+1] = min(next[j+1], above[j-1]+1)
			}
		}
		above, row = row, next
	}
	return row[len(b)]
}
