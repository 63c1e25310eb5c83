// SPDX-License-Identifier: Apache-2.0

// Package lazy creates values on first use. Every command initializes all packages, and most
// commands need few of them.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles the expression at its first call.
func Regexp(expression string) func() *regexp.Regexp {
	return (&pattern{expression: expression}).get // sync.OnceValue allocates once more, at each start of each command
}

type pattern struct {
	expression string
	once       sync.Once
	compiled   *regexp.Regexp
}

func (p *pattern) get() *regexp.Regexp {
	p.once.Do(func() { p.compiled = regexp.MustCompile(p.expression) })
	return p.compiled
}
