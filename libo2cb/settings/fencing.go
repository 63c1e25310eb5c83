// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// CodeFencingValue reports an unknown value of O2CB_STORAGE_FENCING, O2CB_IF_DECLARED_DEAD,
// O2CB_FENCE_AFTER or O2CB_FENCE_RESTART.
const CodeFencingValue cluster.Code = "fencing-value"

// The values of O2CB_IF_DECLARED_DEAD.
const (
	Reset = "reset"
	Warn  = "warn"
)

// The values of O2CB_FENCE_AFTER, besides [DryRun] and other numbers of seconds.
const (
	DefaultFenceAfter = "3"
	Never             = "never"
)

// The range of O2CB_FENCE_AFTER in seconds. A node writes a heartbeat every 2 s.
const minFenceAfter, maxFenceAfter = 3, 600

func (r *reader) fencingSwitch(a assignment) bool {
	switch strings.ToLower(strings.TrimSpace(a.value)) {
	case "true", "yes", "on", "1":
		return true
	case "false", "no", "off", "0", "":
	default:
		r.reportFencing(a, "false", "true or false")
	}
	return false
}

// ifDeclaredDead takes an unknown word for Warn, because such a word must not reset a machine.
func (r *reader) ifDeclaredDead(a assignment) string {
	word := strings.ToLower(strings.TrimSpace(a.value))
	if word == Reset || word == Warn || word == "" {
		return word
	}
	r.reportFencing(a, Warn, Reset+" or "+Warn)
	return Warn
}

// fenceAfter takes an unknown word for DryRun, because such a word must not switch a machine off.
func (r *reader) fenceAfter(a assignment) string {
	word := strings.ToLower(strings.TrimSpace(a.value))
	if word == DryRun || word == Never || word == "" {
		return word
	}
	digits := strings.TrimSpace(strings.TrimSuffix(word, "s"))
	if n, err := strconv.Atoi(digits); err == nil && isDecimal(digits) && minFenceAfter <= n && n <= maxFenceAfter {
		return digits
	}
	r.report(a, warning(CodeFencingValue, fmt.Sprintf("%s is %q, which means %s", a.name, textfile.Excerpt(a.value), DryRun),
		fmt.Sprintf("%d to %d seconds, %s or %s", minFenceAfter, maxFenceAfter, DryRun, Never), "write one of them"))
	return DryRun
}

// garbledFenceAfter reports whether a line of the text was meant to set FenceAfter and does not: the
// name is misspelt, or the line is no plain assignment. The default would switch machines off.
func (r *reader) garbledFenceAfter(text string) bool {
	lines := strings.Split(text, "\n")
	return slices.ContainsFunc(r.findings, func(f Finding) bool {
		if f.Code == CodeUnknownVariable {
			return f.Meant == FenceAfter
		}
		return f.Severity == cluster.SeverityError && 0 < f.Line && f.Line <= len(lines) && strings.Contains(strings.ToUpper(lines[f.Line-1]), FenceAfter)
	})
}

func (r *reader) reportFencing(a assignment, means, expected string) {
	r.report(a, warning(CodeFencingValue, fmt.Sprintf("%s is %q, which means %s", a.name, textfile.Excerpt(a.value), means), expected, "write one of the two"))
}
