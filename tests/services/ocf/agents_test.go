// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// TestAgents: on one machine, with the real agents and their metadata.
func TestAgents(t *testing.T) {
	n := lab.Start(t, lab.Nodes(1)).Node(0)
	install(t, n)

	n.WriteFile("/tmp/wrong", []byte(`a:a:1:ocf:heartbeat:FileSystem
a:b:1:ocf:heartbeat:Filesystem device=/dev/x directroy=/srv
a:c:1:ocf:heartbeat:pgsql pgport=postgres
a:d:1:ocf:heartbeat:galera wsrep_cluster_address=gcomm://a,b
`), 0o644)
	r := n.Run("clinit", "check", "/tmp/wrong")
	for _, want := range []string{"did you mean heartbeat:Filesystem?", "did you mean directory?", "required parameter fstype", "pgport; expected a whole number",
		"heartbeat:galera as a promotable resource", "4 errors, 1 warning"} {
		if r.Status == 0 || !strings.Contains(r.Stdout, want) {
			t.Errorf("clinit check: status %d, want %q in\n%s", r.Status, want, r.Stdout)
		}
	}

	n.WriteFile("/tmp/right", []byte(`a:a:1:ocf:heartbeat:apache configfile=/etc/apache2/apache2.conf statusurl=http://127.0.0.1/server-status
a:b:1:ocf:heartbeat:mysql datadir=/srv/db test_passwd=secret
a:c:1:ocf:heartbeat:nginx --depth=10 status10url=http://127.0.0.1/
a:d:1:ocf:heartbeat:exportfs clientspec=* directory=/srv fsid=1 wait_for_leasetime_on_stop=true
a:e:1:ocf:heartbeat:symlink link=/etc/cron.d/db target=/srv/db/cron
a:f:1:ocf:heartbeat:Filesystem device=/dev/x directory=/srv fstype=xfs force_unmount=safe run_fsck=no
:::local:a
`), 0o644)
	if r := n.Run("clinit", "check", "/tmp/right"); !strings.HasPrefix(r.Stdout, "/tmp/right: ok") {
		t.Errorf("clinit check of a correct table: %s%s", r.Stdout, r.Stderr)
	}

	// MailTo reports each call of its start and its stop.
	n.WriteFile("/usr/bin/mail", []byte("#!/bin/sh\necho \"$2\" >>/tmp/mails\n"), 0o755)
	daemon(t, n, `one:dummy:run,:ocf:heartbeat:Dummy --interval=1s
one:mail:run,:ocf:heartbeat:MailTo --name=p_mail email=root
one:fs:run,:ocf:heartbeat:Filesystem device=none directory="/srv/tmp" fstype=tmpfs options='size=1m,mode=700'
bad:fs:run,:ocf:heartbeat:Filesystem device=/dev/nowhere directory=/srv/bad fstype=ext4
:::local:bad
`)
	const state = "/run/resource-agents/Dummy-one.dummy.state"
	if mails := must(t, n, "clinit --wait one stop >&2; clinit --wait one run >&2; cat /tmp/mails"); strings.Contains(mails, "\n") || !strings.Contains(mails, "Takeover") {
		t.Errorf("the mails before the first failure:\n%s", mails)
	}
	must(t, n, "test -e /run/resource-agents/MailTo_p_mail; test -e "+state+"; findmnt /srv/tmp | grep mode=700; rm "+state)
	await(t, n, "test -e "+state+` && clstat one | grep -q "^one *run *DONE"`)

	// An edited resource is stopped with its old parameters.
	must(t, n, "sed -i s,/srv/tmp,/srv/new, /etc/cltab; clinit")
	await(t, n, `findmnt /srv/new && ! findmnt /srv/tmp && clstat one | grep -q "^one *run *DONE"`)
	must(t, n, "clinit --wait one stop; test ! -e "+state+`; test -z "$(findmnt /srv/new)"`)

	// A resource that cannot start says why, and can be stopped.
	if r := n.Run("clinit", "--wait", "bad", "run"); r.Status == 0 {
		t.Error("a file system without a device has started")
	}
	must(t, n, "grep 'heartbeat:Filesystem start: .*/dev/nowhere' /tmp/clinit.log; clinit --wait bad stop")
}
