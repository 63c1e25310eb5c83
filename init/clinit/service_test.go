// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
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

// TestSlips: the daemon uses a table with a probable mistake, at its start and after an edit, and is degraded until
// the table is corrected.
func TestSlips(t *testing.T) {
	t.Parallel()
	const lines = "web:a:run,:respawn:sleep 1000\n:::cluster:web\n"
	all := nodes(t, filepath.Join(t.TempDir(), "dlm"), 1, lines+":::only:web,db=node1\n")
	r := all[0]
	use := func(table string) {
		r.write(table)
		do(t, r.client.Reread(r.context()))
	}
	problem := func(line int, what string) string {
		return fmt.Sprintf("line %d of %s has %s; fix: clinit check", line, r.config.Table, what)
	}
	const rule = "a rule that clinit does not understand and ignores"
	allReport(t, all, problem(3, rule+" (and 1 more)"))
	r.tell("web", "run", Done) // the cluster remembers that, so the level at boot is not missed
	allReport(t, all, problem(3, rule))
	use(lines)
	allReport(t, all)
	use(lines + "web:fs:start,:wait:true\n" + strings.Replace(lines, ":a:", ":b:", 1))
	allReport(t, all, problem(3, `the level "start", which no other line of group web has`))
	use("web:page:maintenance,:respawn:sleep 1000\n" + lines + "web:dump:backup,:wait:true\n:::boot:web=run\n")
	allReport(t, all)
	use(lines + "\n:::colocation:web=db\n")
	allReport(t, all, problem(4, rule))
	use(lines + ":::chekc -psecret:web\n")
	allReport(t, all, problem(3, "an unknown setting"))

	do(t, os.Chmod(r.config.Table, 0o600))
	use(lines + "secret:fs:run,:wait:mount -t ext4 /dev/sdc1 /srv\n")
	allReport(t, all, problem(3, "a file system of type ext4 in group secret, which runs on all nodes at once"))
	eventually(t, "other users see only that there is a problem", func() bool {
		public, _ := ReadPublicReport(r.config)
		_, reasons := public.Health()
		return slices.Equal(reasons, []string{problem(3, "a probable error")})
	})
	use(lines + "secret:fs:run,:wait:mount -t ext4 /dev/sdc1 /srv\n:::local:secret\n")
	allReport(t, all)
}

// TestSingleMachine: without a cluster, no other machine takes the file systems of a local group.
func TestSingleMachine(t *testing.T) {
	t.Parallel()
	r := newRig(t, "db:fs:run,:wait:mount -t ext4 /dev/sdc1 /srv\ndb:a:run,:respawn:sleep 1000\nidle:a:run,:once:true\n")
	r.start()
	r.tell("idle", "run", Done)
	if report, err := ReadReport(r.config); err != nil || len(report.Warnings) > 0 != smallfile.Exists(member.ClusterFile) {
		t.Errorf("%v, %v", report.Warnings, err)
	}
}

// TestUntrustedProgram: a program that others can replace still starts. The report says so until that is corrected.
func TestUntrustedProgram(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the rule of trust applies only to root")
	}
	t.Parallel()
	dir := t.TempDir()
	program := filepath.Join(dir, "server")
	do(t, os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755))
	r := newRig(t, "web:a:run,:wait:"+program+"\n")
	r.start()
	r.tell("web", "run", Done)
	allReport(t, []*rig{r})
	r.tell("web", "stop", Done)
	do(t, os.Chown(dir, 65534, 0))
	r.tell("web", "run", Done)
	allReport(t, []*rig{r}, fmt.Sprintf("line 1 of %s has an unsafe program: users other than root can change %s, because %s belongs to user 65534; fix: clinit check",
		r.config.Table, program, dir))
	do(t, os.Chown(dir, 0, 0))
	do(t, r.client.Reread(r.context()))
	allReport(t, []*rig{r})
}
