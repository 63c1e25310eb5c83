// SPDX-License-Identifier: Apache-2.0

// Package shellword quotes words for a shell: in the commands that the product runs, and in those that it tells the
// user to type.
package shellword

import "strings"

// Quote quotes a word for a shell if that is needed.
func Quote(word string) string {
	if word != "" && !strings.ContainsAny(word, " \t\n'\"\\$`&|;<>()*?[]{}#~!") {
		return word
	}
	return Always(word)
}

// Always quotes a word even if that is not needed, for a text whose form is stored or parsed.
func Always(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
