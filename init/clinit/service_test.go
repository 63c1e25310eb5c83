// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"path/filepath"
	"testing"
)

// TestOnlyComments: daemons without any group are healthy, before the first service and after the last one.
func TestOnlyComments(t *testing.T) {
	t.Parallel()
	const comments = "# no service\n"
	all := nodes(t, filepath.Join(t.TempDir(), "dlm"), 2, comments)
	use := func(table string) {
		for _, r := range all {
			r.write(table)
			do(t, r.client.Reread(r.context()))
		}
	}
	allReport(t, all)
	use(":::service:web\nweb:a::respawn:sleep 1000\n")
	where(t, all, "run")
	allReport(t, all)
	all[0].tell("web", "stop", Done)
	use(comments)
	for _, r := range all {
		eventually(t, "the group is forgotten", func() bool {
			report, err := ReadReport(r.config)
			return err == nil && len(report.Groups) == 0 && report.Syntax == 1
		})
	}
	allReport(t, all)
	all[1].stop(nil)
	allReport(t, all[:1])
	all[1].start()
	allReport(t, all)
}
