// SPDX-License-Identifier: Apache-2.0

package overlaps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// commands are the steps that end by themselves. /disk/VOLUME is a link to the volume's disk, and UUID is its UUID.
var commands = map[string]string{
	"mount":           "mount /VOLUME",
	"mount-all":       "mount -a",
	"umount":          "umount /VOLUME",
	"start-heartbeat": "o2cb_ctl heartbeat start /disk/VOLUME",
	"stop-heartbeat":  "o2cb_ctl heartbeat stop /disk/VOLUME",
	"hb-ctl":          "ocfs2_hb_ctl -K -u UUID", // the command line of the kernel, typed by hand
	"online":          "o2cb_ctl online",
	"force":           "o2cb_ctl offline --force --yes",
	"start-ocfs2":     "/etc/init.d/ocfs2 start",
	"stop-ocfs2":      "/etc/init.d/ocfs2 stop",
}

// commandLimit is far more than a command needs beside two others and a pause.
const commandLimit = 4 * time.Minute

// A game is one play of a draw.
type game struct {
	*testing.T
	draw
	cluster     *lab.Cluster
	node, other *lab.Node
	began       time.Time
	uuids       map[string]string // by volume

	holder, watcher *lab.Process

	mu      sync.Mutex // guards the following while the steps run
	joiners []*lab.Process
	daemons []*lab.Process // of clinit
}

func play(t *testing.T, d draw) {
	t.Logf("draw: %s", d)
	c := lab.Start(t, lab.Nodes(2), lab.Disk(sharedA, "64M"), lab.Disk(sharedB, "64M"), lab.Disk(private, "64M"))
	g := &game{T: t, draw: d, cluster: c, node: c.Node(0), other: c.Node(1), uuids: map[string]string{}}
	defer func() {
		if t.Failed() {
			t.Logf("to repeat it: go -C tests test -v ./cluster/overlaps -run TestOneDraw -draw '%s'", d)
		}
	}()
	g.install()
	g.prepare()
	g.began = time.Now()
	var steps sync.WaitGroup
	for _, s := range d.steps {
		steps.Go(func() { g.take(s) })
	}
	steps.Wait()
	g.check()
	for _, n := range c.Nodes() { // the rules have covered the heartbeats
		n.PowerOff()
	}
}

// install gives both nodes the program, the configuration and the volumes.
func (g *game) install() {
	mkfs := "mkfs.ocfs2 -F -q -x -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=" + rig.Name
	script := "set -e; mkdir /disk; : >/etc/fstab; mv /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools\n" +
		"for name in o2cb ocfs2_hb_ctl clinit clstat mount.ocfs2; do ln -sf " + cmp.Or(*program, rig.Tool(g, "o2cb_ctl")) + " /usr/sbin/$name; done\n" +
		"ln -sf " + cmp.Or(*program, rig.Tool(g, "o2cb_ctl")) + " /usr/sbin/o2cb_ctl\n" +
		`printf ':::cluster:all\n:::boot:all=run\nall:main:run:respawn:/bin/sleep 7777\n' >/etc/cltab` + "\n"
	if g.begins("global") {
		mkfs += " --global-heartbeat"
	}
	for i, volume := range volumes {
		disk := g.cluster.Disk(i)
		g.other.MustShell(mkfs + " " + disk + " </dev/null")
		g.uuids[volume] = strings.TrimSpace(g.other.MustRun("tunefs.ocfs2", "-Q", "%U", disk).Stdout)
		script += fmt.Sprintf("mkdir /%s; ln -s %s /disk/%[1]s; echo %[2]s /%[1]s ocfs2 _netdev 0 0 >>/etc/fstab\n", volume, disk)
	}
	if g.begins("global") {
		script += "o2cb heartbeat-mode " + rig.Name + " global; o2cb add-heartbeat " + rig.Name + " /disk/" + sharedA + "\n"
	}
	if g.begins("large") {
		script += "for i in 2 3 4 5 6 7 8; do o2cb add-node --ip 10.9.0.$((i + 1)) --number $i " + rig.Name + " node$i; done\n"
	}
	rig.Configure(g.cluster)
	rig.Together(g, g.cluster.Nodes(), script)
	g.node.Push(repo.Path("init/sysv/ocfs2"), "/etc/init.d/ocfs2")
}

// prepare brings both nodes into the state in which the draw begins.
func (g *game) prepare() {
	otherReady := g.other.Start(lab.Command{Args: []string{"sh", "-ec", "o2cb_ctl online; mount /a & mount /b; wait $!; echo text >/a/file"}})
	if g.begins("offline") {
		g.node.MustRun("o2cb_ctl", "load")
	} else {
		g.node.MustRun("o2cb_ctl", "online")
	}
	// The heartbeats start together, which saves time. The mounts then follow in the order of the draw.
	var heartbeats, mounts string
	for _, word := range g.state {
		kind, volume, _ := strings.Cut(word, ":")
		if kind == "beating" || kind == "mounted" && !g.begins("global") {
			heartbeats += "o2cb_ctl heartbeat start /disk/" + volume + " &\n"
		}
		if kind == "mounted" {
			mounts += "mount /" + volume + "\n"
			if !g.begins("global") {
				mounts += "o2cb_ctl heartbeat stop /disk/" + volume + "\n"
			}
		}
	}
	g.node.MustShell(heartbeats + "wait")
	if r := otherReady.Wait(); r.Status != 0 {
		g.Fatalf("%s: %+v", g.other.Name(), r)
	}
	g.node.MustShell("set -e\n" + mounts)
	g.holder = g.other.StartSelf("hold")
	g.holder.WaitLine(granted)
	if g.begins("clinit") {
		g.take(step{verb: "start-clinit"})
		rig.Await(g, g.node, "clinit runs its group", "pgrep -f '^/bin/sleep 7777'", "clstat")
	}
	g.watcher = g.node.StartSelf("watch")
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// take takes one step at its time. Any goroutine may call it.
func (g *game) take(s step) {
	time.Sleep(time.Until(g.began.Add(seconds(s.at))))
	switch s.verb {
	case "pause":
		length, _ := strconv.ParseFloat(s.argument, 64)
		g.other.Pause()
		time.Sleep(seconds(length))
		g.other.Resume()
	case "join":
		self, err := lab.Self("join")
		if err != nil {
			g.Error(err)
			return
		}
		// Like a service, the program is restarted after each end.
		script := `while :; do "$@"; sleep 1; done`
		if s.argument != "" { // it has a file open on that volume
			script = `while :; do (exec "$@" 3>>/` + s.argument + `/log); sleep 3; done`
		}
		self.Args = append([]string{"sh", "-c", script, "sh"}, self.Args...)
		g.keep(&g.joiners, g.launch(self))
	case "start-clinit":
		daemon := g.launch(lab.Command{Args: []string{"clinit", "-d"}})
		g.keep(&g.daemons, daemon)
		g.interrupt(s, daemon)
	case "stop-clinit":
		g.stopClinit()
	default:
		g.run(s)
	}
}

func (g *game) launch(c lab.Command) *lab.Process {
	p, err := g.node.Launch(c)
	if err != nil {
		g.Errorf("%s: %v", c, err)
	}
	return p
}

func (g *game) keep(list *[]*lab.Process, p *lab.Process) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p != nil {
		*list = append(*list, p)
	}
}

// interrupt sends Ctrl-C, if the step has that. As from a terminal, it reaches the whole process group.
func (g *game) interrupt(s step, p *lab.Process) {
	if s.interrupt == 0 || p == nil {
		return
	}
	select {
	case <-p.Done():
	case <-time.After(seconds(s.interrupt)):
		p.Kill(syscall.SIGINT)
	}
}

// await returns the result of a process, and fails the test if it does not end.
func (g *game) await(what string, p *lab.Process) lab.Result {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	r, err := p.Await(ctx)
	if err != nil {
		g.Errorf("%s has not ended: %v", what, err)
	}
	g.Logf("%5.1f s: %s has ended with %d\n%s%s", time.Since(g.began).Seconds(), what, r.Status, r.Stdout, r.Stderr)
	return r
}

func (g *game) run(s step) {
	command, known := commands[s.verb]
	if !known {
		g.Errorf("the step %q has an unknown verb", s)
		return
	}
	command = strings.NewReplacer("VOLUME", s.argument, "UUID", g.uuids[s.argument]).Replace(command)
	p := g.launch(lab.Command{Args: strings.Fields(command)})
	if p == nil {
		return
	}
	g.interrupt(s, p)
	if r := g.await(s.String(), p); s.verb == "force" && r.Status != 0 && !g.excusesForce(s) {
		g.Errorf("offline --force has failed: %s", r.Stderr)
	}
}

func (g *game) stopClinit() {
	g.mu.Lock()
	daemons := slices.Clone(g.daemons)
	g.mu.Unlock()
	for _, daemon := range daemons {
		daemon.Kill(syscall.SIGTERM)
		g.await("clinit", daemon)
	}
}
