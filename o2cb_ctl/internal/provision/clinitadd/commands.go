// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"fmt"
	"os"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd/service"
)

var (
	parentField = lazy.Regexp(`(?m)^PPid:\s*(\d+)$`)
	mysqlCheck  = lazy.Regexp(`(?:^|\s)tcp:(?:\S*:)?3306$`)
)

// checkCommands reports the commands and checks that would not do what the user expects. For example, a command that
// searches processes by a pattern also matches the sudo or shell that runs "clinit add", because their arguments
// contain that pattern.
func (a *addition) checkCommands(found *provision.Problems) {
	const fix = "begin the pattern with ^, or type clinit add directly in root's shell"
	callers := callers()
	for _, c := range service.Commands(a.lines) {
		for _, arguments := range callers {
			switch finds, kills := c.Finds(strings.Join(arguments, " ")); {
			case kills:
				found.Add(a.own, fmt.Sprintf("%s would also kill the %s that runs clinit add", c.Text, arguments[0]), fix)
			case finds:
				a.Leave(a.own, fmt.Sprintf("%s also finds the %s that runs clinit add. Check the service again afterwards:",
					c.Text, arguments[0]), "clstat")
			}
		}
	}
	for _, check := range a.spec.Values("check") {
		if mysqlCheck().MatchString(check) {
			a.Leave(a.own, "MariaDB logs each check of its port as an aborted connection. The check 'mariadb-admin ping' avoids that, and also detects a server that hangs.")
		}
	}
}

// callers returns the command lines of the ancestors of this process, the parent first. clinit hides its own
// arguments, but sudo has a copy of them.
func callers() (all [][]string) {
	for pid := fmt.Sprint(os.Getppid()); ; {
		status, _ := os.ReadFile("/proc/" + pid + "/status")
		text, err := os.ReadFile("/proc/" + pid + "/cmdline")
		parent := parentField().FindSubmatch(status)
		if err != nil || parent == nil {
			return all
		}
		all = append(all, strings.Split(strings.TrimRight(string(text), "\x00"), "\x00"))
		pid = string(parent[1])
	}
}
