// SPDX-License-Identifier: Apache-2.0

package users

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLockGroup: O2CB_LOCK_GROUP lets the members of a group take locks as well as root. Other users are refused.
func TestLockGroup(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Configure(c)
	for _, n := range c.Nodes() {
		must(t, n, "online")
	}
	rig.Format(c)
	rig.Heartbeat(t, c)

	const root, member, stranger = 0, shopUser + 1, shopUser + 2
	n := c.Node(0)
	lock := func(user int, args string) string {
		groups := "--clear-groups"
		if user == member {
			groups = fmt.Sprintf("--groups=%d", shopUser)
		}
		return fmt.Sprintf("umask 077; exec setpriv --reuid=%d --regid=%[1]d %s %s lock %s", user, groups, rig.Tool(t, "o2cb_ctl"), args)
	}
	refused := func(user int) {
		t.Helper()
		if r := n.Shell(lock(user, "early a true")); r.Status == 0 || !strings.Contains(r.Stderr, "permission denied") ||
			strings.Count(r.Stderr, "O2CB_LOCK_GROUP") != 1 {
			t.Errorf("user %d: status %d, %s", user, r.Status, r.Stderr)
		}
	}
	set := func(n *lab.Node, group string) lab.Result {
		n.MustShell(`f=/etc/sysconfig/o2cb; test -f $f || f=/etc/default/o2cb; mkdir -p /etc/default; touch $f
			sed -i /^O2CB_LOCK_GROUP=/d $f; echo O2CB_LOCK_GROUP=` + group + ` >>$f`)
		return tool(t, n, "load")
	}

	n.MustShell(lock(root, "early a true"))
	refused(shopUser)
	if r := set(n, "shop"); r.Status != 0 || !strings.Contains(r.Stdout, "has no group") {
		t.Errorf("an unknown group: status %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	for _, n := range c.Nodes() {
		n.MustShell(fmt.Sprintf("echo shop:x:%d: >>/etc/group", shopUser))
		if r := set(n, "shop"); r.Status != 0 || r.Stderr != "" {
			t.Fatalf("load: status %d, %s", r.Status, r.Stderr)
		}
	}
	refused(stranger)
	n.MustShell(lock(shopUser, "early a true"))

	// The first user creates the domain and the lock. All others are excluded, and then get it.
	for domain, first := range map[string]int{"shop": shopUser, "ofroot": root} {
		p := n.Start(lab.Command{Args: []string{"sh", "-c", lock(first, domain+" a -- sh -c 'echo held; sleep 1000'")}})
		p.WaitLine("held")
		n.MustShell("cd /dlm/" + domain + ` && test "$(stat -c %a a .gate.a | uniq)" = 660`)
		for _, user := range []int{root, shopUser, member} {
			for _, n := range c.Nodes() {
				if r := n.Shell(lock(user, "--nonblock --grace 0 -E 9 "+domain+" a true")); r.Status != 9 {
					t.Errorf("%s, user %d: status %d, %s", domain, user, r.Status, r.Stderr)
				}
			}
		}
		end(p)
		for _, user := range []int{root, shopUser, member} {
			for _, option := range []string{"", "--shared", "--fair", "--once=1h"} {
				n.MustShell(lock(user, option+" "+domain+" a true"))
			}
		}
	}
	if r := n.RunSelf("lease"); r.Status != 0 {
		t.Errorf("the user gets no lease: %s", r.Stderr)
	}

	// Each member can remove a lock's file, but only its creator a domain. The group shares the copies of the records of --once.
	n.MustShell(lock(shopUser, "--once=1h shop mine true"))
	n.MustShell(fmt.Sprintf(`set -e
		creator='setpriv --reuid=%d --regid=%[1]d --clear-groups' member='setpriv --reuid=%[2]d --regid=%[1]d --clear-groups'
		$member unlink /dlm/shop/mine
		$creator mkdir /dlm/empty
		$member rmdir /dlm/empty 2>&1 | grep 'not permitted'
		$creator rmdir /dlm/empty`, shopUser, member))
	n.MustShell(fmt.Sprintf(`cd /run/o2cb/dlm && test "$(stat -c %%a:%%g .once.shop_mine* .once.ofroot_a* | xargs)" = "660:%d 660:%[1]d"`, shopUser))
	n.MustShell("cd /var/lib/o2cb/once && ls record.shop_mine* record.ofroot_a*")

	// A member's lock outlives the setting, and keeps the cluster from stopping.
	p := n.Start(lab.Command{Args: []string{"sh", "-c", lock(member, "shop a -- sh -c 'echo held; sleep 1000'")}})
	p.WaitLine("held")
	for _, n := range c.Nodes() {
		set(n, "")
	}
	if r := c.Node(1).Shell(lock(root, "--nonblock --grace 0 -E 9 shop a true")); r.Status != 9 {
		t.Errorf("without the setting: status %d, %s", r.Status, r.Stderr)
	}
	refused(shopUser)
	n.MustShell(`test "$(stat -c %a:%g /dlm /dlm/shop /dlm/shop/a /run/o2cb/dlm/shop | xargs)" = "744:0 755:0 600:0 600:0"`)
	n.MustRun("chmod", "755", "/dlm") // as the C tools mount it
	rig.Doctor{TB: t, Node: n}.Follow("all users can enter /dlm", "type: (chmod .*)$")
	if r := tool(t, n, "heartbeat", "stop", c.Disk(0)); r.Status != 1 || !strings.Contains(r.Stderr, "lock domain shop is used by process") {
		t.Errorf("stop: status %d, %s", r.Status, r.Stderr)
	}
	end(p)
}
