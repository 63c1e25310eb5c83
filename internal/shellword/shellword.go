// SPDX-License-Identifier: Apache-2.0

// Package shellword quotes the paths in commands that messages tell the user to type.
package shellword

import "strings"

// Quote quotes a word for a shell if that is needed.
func Quote(word string) string {
	if !strings.ContainsAny(word, " \t\n'\"\\$`&|;<>()*?[]{}#~!") {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
