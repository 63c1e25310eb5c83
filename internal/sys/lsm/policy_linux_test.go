// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// confined.TestSocketLabel asks a real policy.
func TestCheckScript(t *testing.T) {
	root := t.TempDir()
	permissions := []string{"open", "read", "execute", "execute_no_trans", "entrypoint", "transition"}
	for i, class := range []string{"file", "process"} {
		fixture.FileIn(t, root, "sys/fs/selinux/class/"+class+"/index", fmt.Sprint(i+1))
		for bit, name := range permissions {
			fixture.FileIn(t, root, "sys/fs/selinux/class/"+class+"/perms/"+name, fmt.Sprint(bit+1))
		}
	}
	for name, c := range map[string]struct {
		domains    string // those that the policy knows
		denied     string // SOURCE TARGET PERMISSION
		transition bool
		want       string
	}{
		"one domain":        {domains: "a_t"},
		"no domain":         {want: "unknown"},
		"second domain":     {domains: "a_t b_t", denied: "b_t hook_t execute", want: "allow b_t hook_t:file { execute }"},
		"shell":             {domains: "a_t", denied: "a_t shell_t execute", want: "allow a_t shell_t:file { execute }"},
		"same domain":       {domains: "a_t", denied: "a_t hook_t execute_no_trans", want: "{ execute_no_trans }"},
		"transition":        {domains: "a_t", denied: "a_t hook_t execute_no_trans", transition: true},
		"denied transition": {domains: "a_t", denied: "a_t child_t transition", transition: true, want: "child_t:process { transition }"},
		"no entrypoint":     {domains: "a_t", denied: "child_t hook_t entrypoint", transition: true, want: "{ entrypoint }"},
	} {
		ask := func(file, request string) (string, error) {
			words := strings.Fields(request)
			switch {
			case file == "context" && !slices.Contains(strings.Fields(c.domains), selinuxType(request)):
				return "", unix.EINVAL
			case file == "create" && c.transition:
				return "u:r:child_t:s0", nil
			case file != "access":
				return words[0], nil
			}
			allowed := 0
			for bit, permission := range permissions {
				if c.denied != selinuxType(words[0])+" "+selinuxType(words[1])+" "+permission {
					allowed |= 1 << bit
				}
			}
			return fmt.Sprintf("%x ffffffff 0 ffffffff 1 0", allowed), nil
		}
		p := policy{root: root, kernel: "u:r:kernel_t:s0", shell: "u:o:shell_t:s0", ask: ask}
		err := p.checkScript("u:o:hook_t:s0", []string{"a_t", "b_t"})
		got := ""
		if rule, denied := errors.AsType[*MissingRule](err); denied {
			got = rule.Error()
		} else if err != nil {
			got = "unknown"
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
