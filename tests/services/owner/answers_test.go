// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const answersTable = `web:server:run,:respawn:exec sleep 1000001
:::cluster:web
:::boot:web=run
:::prefer:web=node1
cache:server:run,:respawn:exec sleep 2000000
:::local:cache
:::boot:cache=run
`

// answer is what a command prints, and its exit status.
type answer struct {
	status int
	says   string // a part of the text; "": it is silent
}

// waits is the status of a command that says why it waits. The test then interrupts it.
const waits = -1

// stored has a script for each command that says why it waits before it sends its request. The script passes once the
// daemon has that request. An earlier interrupt would drop the command, and a node would stay drained.
var stored = map[string]string{
	"drain --safe node1":   `clstat --json | jq -e '.cluster.drained | length == 1'`,
	"undrain --back node1": `clstat --json | jq -e '.cluster and (.cluster.drained | length == 0)'`,
}

// situation is a state of the cluster. The commands are typed on node0, and node1 owns the group web.
type situation int

const (
	allIsWell situation = iota
	tableHasError
	tableIsEdited
	ownerHasEnded
	ownerHangs
	ownerIsSilent
)

func (s situation) String() string {
	return [...]string{"all is well", "table has an error", "table is edited", "owner has ended", "owner hangs", "owner is silent"}[s]
}

// answers has each command that changes something, in an order in which one undoes another. The commands that load the
// table come last, because node0 then has a different one.
var answers = []struct {
	command string
	effect  string // a script that passes once the command has taken effect
	undo    string

	well, ended, hangs, silent answer
	wrong, edited              answer // only for a command that loads the table; the others answer as if all is well
}{
	{
		command: "freeze web",
		effect:  `clstat | grep -q "it is frozen"`,
		well:    answer{0, "group web is frozen"},
		ended:   answer{0, "clinit does not run on node1"},
		hangs:   answer{0, "clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "thaw web",
		effect:  `! clstat | grep -q frozen`,
		well:    answer{0, "group web is thawed"},
		ended:   answer{0, "group web may still run, but nothing watches it: clinit does not run on node1"},
		hangs:   answer{0, "group web may still run, but nothing watches it: clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "freeze --all",
		effect:  `clstat | grep -q "it is frozen"`,
		well:    answer{0, "frozen: web"},
		ended:   answer{0, "clinit does not run on node1"},
		hangs:   answer{0, "clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "thaw --all",
		effect:  `! clstat | grep -q "frozen\|maintenance"`,
		well:    answer{0, "thawed: web"},
		ended:   answer{0, "group web may still run, but nothing watches it"},
		hangs:   answer{0, "group web may still run, but nothing watches it"},
		silent:  stalled,
	},
	{
		command: "clear web",
		effect:  `clstat --why web | grep -q "were cleared"`,
		well:    answer{0, "the failures of group web on this node are cleared"},
		ended:   answer{0, "group web may still run, but nothing watches it"},
		hangs:   answer{0, "group web may still run, but nothing watches it"},
		silent:  answer{0, "the failures of group web on this node are cleared"},
	},
	{
		command: "move web node0",
		effect:  webRunsOn + "node0",
		undo:    "clinit --wait move web node1",
		well:    answer{0, "group web is moving from node1 to node0"},
		ended:   answer{1, "group web was not moved: clinit does not run on its node node1"},
		hangs:   answer{1, "group web was not moved: clinit on node node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "--wait move web node0",
		effect:  webRunsOn + "node0",
		undo:    "clinit --wait move web node1",
		well:    answer{0, "group web has moved from node1 to node0"},
		ended:   answer{1, "group web was not moved"},
		hangs:   answer{1, "group web was not moved"},
		silent:  stalled,
	},
	{
		command: "drain node1",
		effect:  webRunsOn + "node0",
		well:    answer{0, "the drain of node1 has begun, and its groups are leaving: web"},
		ended:   answer{0, "its groups (web) have not moved yet: clinit does not run on node1"},
		hangs:   answer{0, "its groups (web) have not moved yet: clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "undrain node1",
		effect:  `! clstat | grep -q drained`,
		undo:    "clinit --wait move web node1",
		well:    answer{0, "node1 is undrained, and may run groups again"},
		ended:   answer{0, "node1 is undrained, but cannot take groups yet: clinit does not run on node1"},
		hangs:   answer{0, "node1 is undrained, but cannot take groups yet: clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "drain --safe node1",
		effect:  webRunsOn + "node0",
		well:    answer{0, "group web has moved from node1 to node0"},
		ended:   answer{waits, "the groups of node1 cannot move yet: clinit does not run on node1"},
		hangs:   answer{1, "the drain of node1 is not complete, and stays in force"},
		silent:  stalled,
	},
	{
		command: "undrain --back node1",
		effect:  webRunsOn + "node1",
		well:    answer{0, "group web has moved from node0 to node1"},
		ended:   answer{waits, "no group can move back to node1 yet: clinit does not run on node1"},
		hangs:   answer{0, "no group can move back to node1 yet: clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "restart web",
		effect:  webRunsOn + "node1",
		well:    answer{0, "group web has stopped, and is starting again"},
		wrong:   answer{1, "group web has stopped, and is starting again, despite the errors below"},
		edited:  answer{0, applied + "clinit: group web has stopped, and is starting again"},
		ended:   answer{waits, "the restart of group web cannot begin yet: clinit does not run on node1"},
		hangs:   answer{1, "group web was not restarted"},
		silent:  stalled,
	},
	{
		command: "stop web",
		effect:  `clstat web | grep -q "^web .* stopped"`,
		well:    answer{0, ""},
		wrong:   answer{1, "group web is stopping, despite the errors below"},
		edited:  answer{0, applied + "clinit: group web is stopping"},
		ended:   answer{0, "is stored, but has no effect yet: clinit does not run on node1"},
		hangs:   answer{0, "is stored, but has no effect yet: clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "start web",
		effect:  webRunsOn + "node1",
		well:    answer{0, ""},
		wrong:   answer{1, "group web is starting, despite the errors below"},
		edited:  answer{0, applied + "clinit: group web is starting"},
		ended:   answer{0, "is stored, but has no effect yet: clinit does not run on node1"},
		hangs:   answer{0, "is stored, but has no effect yet: clinit on node1 is stopped or hangs"},
		silent:  stalled,
	},
	{
		command: "",
		effect:  `! clstat | grep -q "was not read"`,
		well:    unchanged,
		wrong:   answer{1, "/etc/cltab was not loaded, and the last valid table stays in use; correct it, and then type: clbuild"},
		edited:  answer{0, applied},
		ended:   unchanged,
		hangs:   unchanged,
		silent:  unchanged,
	},
	{
		command: "-k",
		effect:  "! pgrep -x clinit",
		well:    ending,
		ended:   ending,
		hangs:   ending,
		silent:  ending,
	},
}

const (
	webRunsOn = "clstat web | grep -q running.on."
	applied   = "the changes in /etc/cltab were applied on this node: group cache restarts line server. To apply them on all nodes, type: clbuild\n"
)

var (
	stalled   = answer{waits, "node node1 "}
	unchanged = answer{0, "/etc/cltab has no changes to apply"}
	ending    = answer{0, "the groups on this node are stopping, and then the daemon ends"}
)

// TestAnswers: in each situation, each command says what has happened, or why it has not happened yet.
func TestAnswers(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	for _, n := range c.Nodes() { // a silent node must not count as dead before the last command
		n.MustShell("echo 300 > /sys/kernel/config/cluster/" + rig.Name + "/heartbeat/dead_threshold")
	}
	rig.Format(c)
	rig.Heartbeat(t, c)
	here, owner := c.Node(0), c.Node(1)
	install(t, c, owner, answersTable)

	for s := allIsWell; s <= ownerIsSilent; s++ {
		install(t, c, here, answersTable)
		await(t, here, "clinit --wait start web && clstat && "+webRunsOn+"node1")
		server := owner.MustShell("pgrep -f '^sleep 1000001'").Stdout
		enter(t, s, here, owner)
		for _, a := range answers {
			want := [...]answer{a.well, a.wrong, a.edited, a.ended, a.hangs, a.silent}[s]
			if want == (answer{}) {
				want = a.well
			}
			if s == tableIsEdited {
				here.MustShell("sed -i '/^cache:/s/$/ 1/' /etc/cltab")
			}
			expectAnswer(t, s, here, a.command, want)
			if s <= tableIsEdited || a.command == "-k" && s != ownerIsSilent {
				await(t, here, a.effect)
			}
			if s <= tableIsEdited && a.undo != "" {
				here.MustShell(a.undo)
			}
		}
		if s == ownerHasEnded || s == ownerHangs {
			if now := owner.MustShell("pgrep -f '^sleep 1000001'").Stdout; now != server {
				t.Errorf("%s: the process of web is %s, and was %s", s, now, server)
			}
		}
		switch s {
		case ownerHasEnded:
			daemon(owner)
		case ownerHangs:
			owner.MustShell("kill -CONT " + daemonPID)
		case ownerIsSilent:
			here.PowerOff() // it would wait for the dead time
		}
	}
}

// stopBetweenLocks stops the daemon while it holds only its leases and the locks of its groups' names. Otherwise it lets
// the daemon continue, and fails. With any other lock, even a shared one, a stopped daemon blocks the commands of the
// other node as a silent one does.
const stopBetweenLocks = `pid=` + daemonPID + `; kill -STOP $pid
while grep -qv ') T ' /proc/$pid/task/*/stat; do sleep 0.1; done
if readlink /proc/$pid/fd/* | grep ^/dlm/clinit/ | grep -Eqv '^/dlm/clinit/[ght]\.[^.]+(\.alive)?$'; then kill -CONT $pid; false; fi`

// enter brings the cluster into a situation.
func enter(t *testing.T, s situation, here, owner *lab.Node) {
	t.Helper()
	switch s {
	case tableHasError:
		here.MustShell("sed -i '/^cache:/s/respawn/respwan/' /etc/cltab")
	case ownerHasEnded:
		owner.MustShell("kill -USR1 " + daemonPID)
		await(t, here, `clstat | grep -q "clinit does not run on node1, so nothing watches web there"`)
	case ownerHangs:
		await(t, owner, stopBetweenLocks)
		await(t, here, `clstat | grep -q "clinit on node node1 is stopped or hangs"`)
	case ownerIsSilent:
		owner.PowerOff()
		await(t, here, `clstat | grep -q "may have to wait"`)
	}
}

// lateCopy matches the remark that any command adds if a busy node takes two seconds to store it.
var lateCopy = regexp.MustCompile("clinit: no other node has been told yet.*\n")

// expectAnswer types a command of clinit.
func expectAnswer(t *testing.T, s situation, n *lab.Node, command string, want answer) {
	t.Helper()
	p := n.Start(lab.Command{Args: []string{"sh", "-c", "exec clinit " + command + " 2>&1"}})
	if want.status == waits {
		p.WaitLine(want.says)
		t.Logf("%s: clinit %s\n%s(it waits)", s, command, p.Stdout())
		if script, ok := stored[command]; ok && s == ownerHasEnded {
			await(t, n, script)
		}
		p.Kill(syscall.SIGINT)
		p.Wait()
		return
	}
	r := p.Wait()
	t.Logf("%s: clinit %s\n%s(status %d)", s, command, r.Stdout, r.Status)
	text := lateCopy.ReplaceAllString(r.Stdout, "")
	if r.Status != want.status || !strings.Contains(text, want.says) || want.says == "" && text != "" {
		t.Errorf("%s: clinit %s: want status %d and %q", s, command, want.status, want.says)
	}
}
