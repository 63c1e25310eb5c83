// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	watchdogOn  = "o2cb_ctl configure --watchdog-fencing"
	watchdogOff = watchdogOn + "=false"
	// softdogIdle succeeds if softdog is stopped and closed. Its timer and its file each hold the module.
	softdogIdle = "grep -qx 0 /sys/module/softdog/refcnt"
	stopService = "pid=" + servicePID + "; kill $pid; while [ -e /proc/$pid/exe ]; do sleep 0.1; done"

	findLink = `link=$(ip -o address show to 10.9.0.0/24 | awk '{ print $2 }'); `
	// dropICMP acts as a firewall does. With icmp_echo_ignore_all, programs would still receive the packets.
	dropICMP = findLink + `modprobe -a sch_ingress cls_u32 act_gact; tc qdisc add dev $link ingress
		tc filter add dev $link ingress protocol ip u32 match ip protocol 1 0xff action drop`
	allowICMP = findLink + "tc qdisc del dev $link ingress"
)

// newWatchdogSite has a protected iSCSI disk, a plain disk, and the default timeouts. Watchdog fencing is still off.
func newWatchdogSite(t *testing.T) *site {
	s := newSite(t, lab.Disk("data", "64M"), lab.Disk("plain", "64M"))
	s.usualTimeouts = true
	s.serveISCSI(1)
	s.protectISCSI()
	return s
}

// awaitPromises waits until watchdog fencing covers all nodes again after an event.
func (s *site) awaitPromises(event string) {
	s.Helper()
	s.step(event)
	s.Logf("the promises hold after %.1f s", rig.AwaitPromises(s, s.both...).Seconds())
}

// outlastWatchdog waits for longer than a watchdog runs, and than a survivor waits for it.
func (s *site) outlastWatchdog() { s.awaitHeartbeats(0, 0, 5) }

// TestWatchdogResetsNoNode has the ordinary work and the faults that watchdog fencing must sit out.
func TestWatchdogResetsNoNode(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newWatchdogSite(t)
	s.each(s.both, "test ! -e /sys/module/softdog; "+watchdogOn)
	s.awaitPromises("switched on")

	for _, nodes := range [][]*lab.Node{{s.b}, s.both} {
		s.each(nodes, stopService+"; "+softdogIdle)
		s.outlastWatchdog()
		s.each(nodes, "o2cb_ctl fence --start")
		s.awaitPromises("the service was stopped")
	}
	s.run(s.b, "umount /srv")
	s.outlastWatchdog()
	s.run(s.b, mountPlain)
	s.awaitPromises("unmounted and mounted")
	s.run(s.b, "umount /srv; o2cb_ctl offline")
	s.outlastWatchdog()
	s.run(s.b, softdogIdle+"; o2cb_ctl online "+rig.Name+"; "+mountPlain)
	s.awaitPromises("offline and online")

	writers := []*ledgerWriter{s.startWriter(s.a, "/srv/a", "a"), s.startWriter(s.b, "/srv/b", "b")}
	s.lab.Cut(0, 1)
	time.Sleep(15 * time.Second)
	s.lab.Heal()
	s.awaitPromises("a split of 15 s")
	s.server.Pause()
	time.Sleep(20 * time.Second)
	s.server.Resume()
	s.awaitPromises("a stall of 20 s")
	for _, w := range writers {
		w.stop()
	}

	s.run(s.b, dropICMP)
	s.outlastWatchdog()
	s.run(s.b, allowICMP)
	s.awaitPromises("ICMP was dropped")
	for _, step := range []string{"+1 hour", "-2 hours"} {
		s.run(s.b, "date -s '"+step+"'")
		s.awaitPromises("the wall clock has stepped by " + step)
	}
	s.each(s.both, watchdogOff)
	for _, n := range s.both {
		rig.Await(t, n, "softdog is stopped and closed", softdogIdle, explain)
	}
	s.outlastWatchdog()
	s.each(s.both, watchdogOn)
	s.awaitPromises("switched off and on")
	s.each(s.both, "! dmesg | grep -E 'Begin replay journal|fenced node'")
	s.expectRecords(s.a, writers...)
}

// TestWatchdogFailover loses a node three times, without any proof from a fence device.
func TestWatchdogFailover(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newWatchdogSite(t)
	s.each(s.both, watchdogOn)
	var writers []*ledgerWriter
	// failover applies a fault to node b under a writer, and has node a append to the same file.
	failover := func(name string, fault func()) {
		t.Helper()
		s.awaitPromises("before the " + name)
		writers = append(writers, s.startWriter(s.b, "/srv/ledger", name))
		s.b.ExpectOff()
		began := time.Now()
		fault()
		s.run(s.a, "echo survivor | dd of=/srv/ledger oflag=append conv=notrunc,fsync")
		took := time.Since(began)
		t.Logf("%s: the survivor has written after %.1f s", name, took.Seconds())
		if b := s.block(0, 1); took > deadTime/2 || b.Fence.Cause != volume.Watchdog {
			t.Fatalf("no quick failover; the block is %+v\n%s", b, s.a.Shell(explain).Stdout)
		}
		s.expect(s.a, 0, "o2cb_ctl fence", "node0 declared it dead after its watchdog had expired")
		s.expectKeys(s.a, plainDisk, "reserved [0]")
		s.expectRecords(s.a, writers...)
	}
	rejoin := func() {
		t.Helper()
		s.rejoin(s.b)
		s.run(s.b, watchdogOn)
	}

	failover("cut", s.b.PowerOff)
	rejoin()
	s.expect(s.b, 0, "o2cb_ctl why", "node0 declared it dead after its watchdog had expired", "whether it had lost its power")

	failover("pause", func() {
		thaw := s.b.Freeze()
		time.Sleep(9 * time.Second)
		s.expectQuickReset(s.b, thaw)
	})
	rejoin()

	r := withDevice(s)
	r.awaitReady(r.both...)
	failover("outage", func() {
		r.device.Set(s.b, device.HangAll) // as IPMI does in a machine without power
		s.b.PowerOff()
	})
	if len(r.device.Calls("off")) == 0 {
		t.Error("the fence device was not tried")
	}
	s.run(s.a, "umount /srv")
	s.expectClean(plainDisk)
}

// TestWatchdogWithServingNode has a cluster node serve the disk. With its power the others lose both the disk and a peer,
// so a promise would reset them.
func TestWatchdogWithServingNode(t *testing.T) {
	t.Parallel()
	for name, disk := range map[string]string{"clnbd": nbdDisk, "iscsi": plainDisk} {
		t.Run(name, func(t *testing.T) {
			if disk != nbdDisk {
				rig.Soak(t)
			}
			r := &rack{site: newSite(t, lab.Disk("data", "64M"))}
			clients, all := r.both, r.lab.Nodes()
			r.both, r.usualTimeouts = all, true
			r.install(r.server)
			r.prepare(clients...)
			users := all
			if disk == nbdDisk {
				users = clients // clnbd refuses the writes of its own machine
				r.startClnbd(r.serverLine(), r.server)
				r.attachNBD(r.server.Addr(), users...)
			} else {
				r.serveISCSI(1)
				r.login(0, 0, disk, users...)
			}
			r.online(true, all...)
			r.mount(disk, "/srv", users...)
			r.run(r.a, "o2cb_ctl fence --reserve "+disk)
			for _, n := range users {
				r.awaitReport(n, disk, "protected")
				r.expect(n, 1, watchdogOn, "node2 serves")
			}

			r.each(all, "echo O2CB_WATCHDOG_FENCING=true >> /etc/default/o2cb")
			for _, n := range users {
				r.await(n, "true", func() string {
					w := r.report(n).Watchdog
					return is(w != nil && w.Problem != nil && strings.Contains(w.Problem.Found, "node2 serves"))
				})
			}
			r.outlastWatchdog()
			r.each(users, "test ! -e /sys/module/softdog")
			rig.Doctor{TB: t, Node: r.a}.Advice("node2 serves", "type: ("+watchdogOff+")$")
			r.server.PowerOff()
			time.Sleep(20 * time.Second)
			r.each(clients, "true")
		})
	}
}

// TestFixesOfWatchdog follows the fixes of doctor for watchdog fencing.
func TestFixesOfWatchdog(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newWatchdogSite(t)
	a, b := rig.Doctor{TB: t, Node: s.a}, rig.Doctor{TB: t, Node: s.b}
	const noMessage = "no message of watchdog fencing arrives from node1"

	s.step("the setting is off on node1, and another program has softdog there")
	s.run(s.a, watchdogOn)
	s.run(s.b, "modprobe softdog nowayout=0")
	holder := s.b.Start(lab.Command{Args: []string{"sh", "-c", "exec 3>/dev/$(ls /sys/class/watchdog); echo open\n" +
		"until [ -e /tmp/stop ]; do echo >&3; sleep 1; done; printf V >&3"}})
	holder.WaitLine("open")
	s.run(s.b, a.Advice(noMessage, `^on node1, type: ([^;]+);`))
	s.expect(s.b, 0, a.Advice("node1 makes no promise", `^on node1, (.+) shows why`), "another program uses softdog")
	s.expect(s.b, 0, b.Advice("another program uses softdog", `^find it with ([^,]+),`), " sh")
	s.run(s.b, "touch /tmp/stop")
	s.awaitPromises("the program has ended")

	s.run(s.b, dropICMP)
	b.Advice("node0", `(allow ICMP echo)`)
	// node0 still receives the messages, so its advice leads to node1.
	s.expect(s.b, 0, a.Advice("node1 makes no promise", `^on node1, (.+) shows why`), "no message of watchdog fencing arrives from node0")
	s.run(s.b, allowICMP)
	s.awaitPromises("ICMP is allowed")

	s.mountUnprotected()
	s.expect(s.a, 0, a.Advice("is not protected by storage fencing", `^(.+) shows why; unmount`), "unsupported")
	s.expect(s.a, 1, watchdogOn+"=9", "cannot be reserved")                     // an unchanged value is accepted
	s.run(s.a, "pid="+servicePID+"; kill -STOP $pid; sleep 7; kill -CONT $pid") // softdog stays open, but must not run
	s.each(s.both, "umount /mnt")
	s.awaitPromises("the plain disk is unmounted")

	s.run(s.b, "pid="+servicePID+"; kill -STOP $pid; sleep 3.5; kill -CONT $pid")
	s.run(s.b, b.Advice("the service o2cb-fence did not run for", `(o2cb_ctl configure --watchdog-fencing=\d+)`))
	b.Gone("the service o2cb-fence did not run for")
	s.awaitPromises("the timeout is longer")
	if p := s.report(s.a).Watchdog.Promises[0]; p.FenceAfter < 7 {
		t.Errorf("node0 still counts with the old timeout: %+v", p)
	}
}
