// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"encoding/json"
	"regexp"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// Doctor follows the advice of o2cb_ctl doctor on a node.
type Doctor struct {
	TB   lab.TB
	Node *lab.Node
	// Command prints doctor's JSON. If it is empty, root runs doctor with --no-peers.
	Command string
}

// await repeats doctor until it reports a problem that contains found, or until it reports none.
func (d Doctor) await(found string, want bool) (fix string) {
	d.TB.Helper()
	if d.Command == "" {
		d.Command = Tool(d.TB, "o2cb_ctl") + " doctor --json --no-peers"
	}
	for end := time.Now().Add(Patience); ; time.Sleep(300 * time.Millisecond) {
		r := d.Node.Shell(d.Command)
		var report struct {
			Results []struct{ State, Found, Fix string }
		}
		if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || len(report.Results) == 0 {
			d.TB.Fatalf("%s: %s: %v\n%s%s", d.Node.Name(), d.Command, err, r.Stdout, r.Stderr)
		}
		has := false
		for _, result := range report.Results {
			if !has && result.State != "ok" && strings.Contains(result.Found, found) {
				has, fix = true, result.Fix
				if want {
					d.TB.Logf("%s: %s; fix: %s", d.Node.Name(), result.Found, fix)
				}
			}
		}
		if has == want {
			return fix
		}
		if time.Now().After(end) {
			d.TB.Fatalf("%s: doctor reports %q: %t, want %t\n%s", d.Node.Name(), found, has, want, r.Stdout)
		}
	}
}

// Advice waits for a problem, and returns the part of its fix that matches the first group of pattern.
func (d Doctor) Advice(found, pattern string) string {
	d.TB.Helper()
	fix := d.await(found, true)
	match := regexp.MustCompile(pattern).FindStringSubmatch(fix)
	if len(match) < 2 {
		d.TB.Fatalf("the fix of %q is %q, which does not match %s", found, fix, pattern)
	}
	return match[1]
}

// Gone waits until doctor no longer reports a problem.
func (d Doctor) Gone(found string) {
	d.TB.Helper()
	d.await(found, false)
}

// Follow types the Advice for a problem, and waits until the problem is Gone.
func (d Doctor) Follow(found, pattern string) {
	d.TB.Helper()
	d.Node.MustShell(d.Advice(found, pattern))
	d.Gone(found)
}
