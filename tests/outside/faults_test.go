// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"errors"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// deadTime is the default: after it the cluster declares a silent node dead.
const deadTime = time.Minute

// The longest outages that the rules accept. README.md states them.
const (
	unnoticed  = 20 * time.Second
	planned    = time.Minute
	restarted  = 90 * time.Second
	afterHang  = 135 * time.Second // three checks take up to 90 s, and SIGKILL comes 15 s later
	afterDeath = 150 * time.Second
	afterBoot  = 4 * time.Minute
)

// fault is one case. inject returns when the fault is repaired.
type fault struct {
	name     string
	disks    []string    // nil for all
	before   func(scene) // runs before the record begins
	inject   func(scene)
	outage   time.Duration
	victims  func(scene) []*lab.Node // see history.Allowed for these five
	restarts []string
	causes   []string
	clean    bool
	planned  bool // it must raise no alarm
	fenced   bool
	// overwrites says that old files may be damaged, so that all are read again.
	overwrites   bool
	then         string // the fault that always follows
	watchdog     bool   // it needs -watchdog
	slowFailover bool   // it needs a cluster that tolerates a pause, so neither -watchdog nor -fence
	explained    bool   // see history.Allowed
	staysOff     bool   // the case ends without the active node, and the next one begins with the saved disks
}

func (f fault) suits(d disk) bool {
	if f.slowFailover && (*watchdogFlag || *fenceFlag) {
		return false
	}
	return (f.disks == nil || slices.Contains(f.disks, d.name)) && (*watchdogFlag || !f.watchdog)
}

func activeNode(s scene) []*lab.Node { return []*lab.Node{s.active} }
func idleNode(s scene) []*lab.Node   { return []*lab.Node{s.idle} }
func allNodes(s scene) []*lab.Node   { return s.nodes }

var (
	lostDisk    = []string{"disk", "fence", "panic"}
	lostNetwork = []string{"network", "fence"}
	wasPaused   = []string{"paused", "fence"}
	byWatchdog  = []string{"watchdog"}
	networked   = []string{"iscsi", "clnbd"}
)

var faults = slices.Concat([]fault{
	{name: "cut-active", inject: func(s scene) { s.cutPower(s.active) }, outage: afterDeath, victims: activeNode},
	{name: "cut-idle", inject: func(s scene) { s.cutPower(s.idle) }, outage: afterDeath, victims: idleNode},
	{name: "cut-all", inject: scene.cutAll, outage: afterBoot, victims: allNodes, overwrites: true},
	{name: "cut-server", disks: []string{"clnbd"}, inject: scene.cutServer, outage: afterDeath, overwrites: true},
	{name: "pause-short", inject: scene.pauseBriefly, outage: planned},
	{name: "pause-jump", inject: func(s scene) { s.active.Pause(); s.resumeLate(s.active.Resume) }, outage: afterDeath, victims: activeNode, causes: wasPaused, overwrites: true},
	{name: "pause-still", inject: func(s scene) { s.resumeLate(s.active.Freeze()) }, outage: afterDeath, victims: activeNode, causes: wasPaused, overwrites: true},
	{name: "split-short", inject: func(s scene) { s.split(func() { s.sleep(15 * time.Second) }) }, outage: planned},
	{name: "split-heals", inject: scene.splitAndHeal, outage: afterBoot, victims: activeNode, causes: lostNetwork},
	{name: "split-stays", inject: scene.splitForLong, outage: afterBoot, victims: activeNode, causes: lostNetwork, overwrites: true},
	{name: "disk-stall", inject: scene.stallDisk, outage: restarted},
	{name: "disk-errors", disks: []string{"plain", "iscsi"}, inject: scene.failPath, outage: afterBoot, victims: activeNode, causes: lostDisk, overwrites: true},
	{name: "disk-lost", disks: networked, inject: scene.cutPath, outage: afterBoot, victims: activeNode, causes: lostDisk},
	{name: "server-errors", disks: networked, inject: scene.failServer, outage: afterBoot, victims: allNodes, causes: lostDisk, overwrites: true},
	{name: "disk-full", inject: scene.fillVolume, outage: afterDeath, restarts: history.Services},
	{name: "kill-clinit", inject: func(s scene) { s.signal("systemctl kill --kill-whom=main -s KILL clinit") }, outage: unnoticed},
	{name: "stop-clinit", inject: func(s scene) { s.signal("systemctl kill --kill-whom=main -s STOP clinit") }, outage: unnoticed},
	{name: "kill-db", inject: func(s scene) { s.signal("pkill -KILL -x postgres") }, outage: restarted, restarts: []string{history.DB}},
	{name: "stop-web", inject: func(s scene) { s.signal("pkill -STOP -x web-server") }, outage: afterHang, restarts: []string{history.Web}},
	{name: "break-web", inject: scene.breakWebServer, outage: afterBoot, restarts: []string{history.Web}},
	{name: "kill-attach", disks: networked, inject: scene.killAttach, outage: unnoticed},
	{name: "reboot", planned: true, inject: scene.reboot, outage: restarted, victims: activeNode, causes: []string{"reboot"}},
	{name: "patch", planned: true, before: scene.preparePatch, inject: scene.patchInTurn, outage: restarted, victims: allNodes, causes: []string{"reboot"}},
	{name: "patch-forget", planned: true, before: scene.preparePatch, inject: scene.forgetUndrain, outage: restarted, victims: allNodes, causes: []string{"reboot"}},
	{name: "remove-add", inject: scene.removeAndAdd, outage: restarted, victims: activeNode, clean: true},
	{name: "standby", inject: scene.breakStandbys, outage: unnoticed, victims: standbyNodes, clean: true, then: "cut-active"},
	{name: "upgrade", inject: scene.downgradeAndUpgrade, outage: unnoticed},
	{name: "upgrade-cut", inject: scene.cutDuringUpgrade, outage: afterDeath, victims: activeNode},
	{name: "watchdog-on", disks: networked, before: scene.enableWatchdog, inject: scene.cutForGood, outage: afterBoot, victims: activeNode, staysOff: true},
	{name: "cut-cable", watchdog: true, inject: scene.cutCable, outage: afterDeath, victims: activeNode, causes: byWatchdog, explained: true},
	{name: "cut-switch", watchdog: true, inject: scene.cutSwitch, outage: afterBoot, victims: allNodes, causes: byWatchdog, explained: true},
	{name: "kill-fence", watchdog: true, inject: func(s scene) { s.signal("systemctl kill --kill-whom=main -s KILL o2cb-fence") }, outage: unnoticed},
	{name: "restart-fence", watchdog: true, inject: func(s scene) { s.signal("systemctl restart o2cb-fence") }, outage: unnoticed},
	{name: "stop-fence", watchdog: true, inject: scene.stopFence, outage: afterDeath, victims: activeNode, causes: byWatchdog},
}, joinFaults(), busyFaults())

// awaitPromise returns when a client has just been told that a write is done: a rename over NFS, a commit or a
// file. A power cut at that moment shows whether it was true.
func (s scene) awaitPromise() {
	client := []history.Client{{Name: s.running(history.NFSNames, history.DB, history.Web)[0]}}
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end) && !s.answered(client, 5*time.Millisecond); {
		time.Sleep(time.Millisecond)
	}
}

func (s scene) cutPower(n *lab.Node) {
	s.awaitPromise()
	s.powerOff(n)
	s.awaitTakeover(n)
	s.checkFence(n, quickFence)
	s.powerOn(n)
}

// cutAll cuts the power of the nodes and of the storage.
func (s scene) cutAll() {
	s.awaitPromise()
	// Otherwise a machine that is still on could flush the cache.
	for _, n := range s.machines() {
		if !isOff(n) {
			n.Pause()
		}
	}
	s.powerOff(s.active, s.idle, s.third)
	s.cutStorage(5 * time.Second)
	s.powerOn(s.nodes...)
}

func (s scene) cutServer() { s.cutStorage(20 * time.Second) }

// cutStorage cuts the power of the disk, and of its server if it has one.
func (s scene) cutStorage(duration time.Duration) {
	s.note("power off the storage")
	if s.store != nil {
		s.store.PowerOff()
	}
	s.cluster.LoseCaches(s.random)
	s.sleep(duration)
	s.note("power on the storage")
	s.bootStore()
}

// pauseBriefly is a snapshot that ends before any timeout of the cluster.
func (s scene) pauseBriefly() {
	pause := 15 * time.Second
	if s.watchdog {
		pause = 2 * time.Second
	}
	s.active.Pause()
	s.sleep(pause)
	s.active.Resume()
}

func (s scene) activeWentDown() bool { return s.ended[s.active] > 0 }

// resumeLate resumes the paused node when the others have taken over.
func (s scene) resumeLate(resume func()) {
	s.awaitTakeover(s.active)
	if s.activeWentDown() {
		return // its fence device was quicker than watchdog fencing
	}
	s.checkFence(s.active, quickFence)
	s.note("resume %s", s.active.Name())
	resume()
	resumed := time.Now()
	select {
	case <-s.active.Off():
		s.note("%s is off after %.2f s", s.active.Name(), time.Since(resumed).Seconds())
	case <-time.After(20 * time.Second):
		s.resetByHand(s.active, "reset", "still runs 20 s after it was resumed")
	}
	s.sleep(0) // boots it
	if s.disk.name == "plain" {
		// The node now says that the volume needs a check. The test checks only a copy, so it ends that alarm itself.
		s.wait(history.Rejoin, func() bool {
			_, err := s.try(s.active, time.Minute, "rm -rf /var/lib/clinit/unchecked && sync -f /var/lib")
			return err == nil
		})
	}
}

// split separates the active node from the other two. It still reaches the client and the disk.
func (s scene) split(during func()) {
	s.cluster.Cut(s.index(s.active), s.index(s.idle))
	s.cluster.Cut(s.index(s.active), s.index(s.third))
	during()
	s.cluster.Heal()
}

func (s scene) index(n *lab.Node) int { return slices.Index(s.cluster.Nodes(), n) }

func (s scene) splitAndHeal() {
	s.split(func() { s.sleep(45 * time.Second) })
	s.wait(deadTime, s.activeWentDown) // the kernel decides that long after the idle timeout
}

// splitForLong also lets the node boot while it is cut off.
func (s scene) splitForLong() {
	s.split(func() {
		if s.watchdog {
			s.sleep(deadTime) // it does not shorten a split
		}
		s.awaitTakeover(s.active)
		s.sleep(30 * time.Second)
	})
	counter := []history.Client{{Name: history.Lock, Node: s.active.Name()}}
	if !s.wait(deadTime, func() bool { return s.answered(counter, 2*time.Second) }) {
		s.resetByHand(s.active, "join", "has not joined a minute after the network was repaired")
	}
}

// stallDisk is a storage system that fails over: no node gets an answer, for less than the dead time.
func (s scene) stallDisk() {
	end := time.Now().Add(40 * time.Second)
	for _, n := range s.withDisk() {
		s.inject(n, "dmsetup suspend --nolockfs --noudevsync data")
	}
	s.sleep(time.Until(end))
	for _, n := range s.withDisk() {
		if s.ended[n] == 0 {
			s.inject(n, "dmsetup resume --noudevsync data")
		}
	}
}

// awaitReset waits until the active node has reset itself, and repairs its disk before it boots.
func (s scene) awaitReset(repair func()) {
	s.keptOff[s.active] = true
	reset := s.wait(2*deadTime, func() bool { return isOff(s.active) })
	repair()
	delete(s.keptOff, s.active)
	if !reset {
		s.resetByHand(s.active, "reset", "still runs two minutes after it lost its disk")
	}
	s.sleep(0)
}

// failPath makes all requests of the active node fail, until it boots.
func (s scene) failPath() {
	if s.store == nil {
		s.note("the disk of %s returns errors", s.active.Name())
		if _, err := s.try(s.active, time.Minute, loadTable(failing)); err != nil && !errors.Is(err, lab.ErrOff) {
			s.t.Fatal(err)
		}
		if !s.activeWentDown() {
			s.awaitReset(func() {})
		}
		return
	}
	link := portal + "/acls/" + iqn + ":" + s.active.Name() + "/lun_0/data"
	s.inject(s.store, "rm "+link)
	repair := func() { s.inject(s.store, "ln -s "+portal+"/lun/lun_0 "+link) }
	if s.activeWentDown() {
		repair()
	} else {
		s.awaitReset(repair)
	}
}

func (s scene) cutPath() {
	s.cluster.Cut(s.index(s.active), s.index(s.store))
	s.awaitReset(s.cluster.Heal)
}

// failServer makes the disk of the server fail for five seconds.
func (s scene) failServer() {
	s.inject(s.store, loadTable(failing)+" && sleep 5 && "+loadTable(s.working()))
	s.sleep(10 * time.Second)
}

// fill runs on the node that writes, because each node reserves some space.
const fill = `for size in 64M 4M 256K 4K; do while fallocate -l $size $(mktemp /srv/data/fill.XXXXXX); do :; done; done 2>/tmp/fill
grep 'No space left' /tmp/fill`

func (s scene) fillVolume() {
	s.administer(s.active, "fill", fill)
	s.sleep(20 * time.Second)
	s.administer(s.active, "rm", "rm /srv/data/fill.*")
}

// signal leaves the product time to notice the signal, and to react wrongly.
func (s scene) signal(command string) {
	s.inject(s.active, command)
	s.sleep(20 * time.Second)
}

// breakWebServer is a bad deployment: on each node, the server exits at its start.
func (s scene) breakWebServer() {
	deploy := func(program string) {
		for _, n := range s.nodes {
			s.inject(n, "ln -sf "+program+" /usr/local/bin/web-server")
		}
	}
	deploy("/bin/false")
	s.inject(s.active, "pkill -KILL -x web-server")
	s.sleep(70 * time.Second)
	deploy(clientProgram)
	s.administer(s.active, "clear", "clinit clear web")
}

func (s scene) killAttach() {
	s.signal("pkill -KILL -x " + s.disk.daemon)
	if s.disk.daemon == "iscsid" { // its unit has no Restart=
		s.administer(s.active, "iscsid", "systemctl start iscsid")
	}
}

func (s scene) reboot() {
	s.note("%s: systemctl reboot", s.active.Name())
	_, _ = s.try(s.active, time.Minute, "systemctl reboot") // the shutdown may end the command
	if !s.wait(afterBoot, s.activeWentDown) {
		s.resetByHand(s.active, "reboot", "has not finished its shutdown after four minutes")
	}
}

func (s scene) removeAndAdd() {
	s.administer(s.active, "counter", "systemctl stop counter")
	s.administer(s.idle, "node-remove", "o2cb_ctl node remove --yes "+s.active.Name())
	s.sleep(10 * time.Second)
	s.administer(s.idle, "node-add", "o2cb_ctl node add --yes "+s.active.Name())
	s.administer(s.active, "counter", "systemctl start counter")
}

const testedPackage = "./o2cb_*.deb"

func (s scene) installInTurn(deb string, nodes ...*lab.Node) {
	for _, n := range nodes {
		s.administer(n, "apt", "apt install --reinstall --allow-downgrades "+deb+" && sync")
	}
	s.sleep(10 * time.Second)
}

// cutDuringUpgrade cuts the power of the active node while one survivor has the last release, and one is upgraded.
func (s scene) cutDuringUpgrade() {
	s.installInTurn(releasedPackage, s.idle, s.active, s.third)
	s.installInTurn(testedPackage, s.idle, s.active)
	cutAt := time.Now()
	s.cutPower(s.active)
	s.administer(s.idle, "ssh", "until ssh "+s.active.Name()+" true; do sleep 1; done")
	s.checkLogs(s.idle, cutAt)
	byRelease := s.checkLogs(s.third, cutAt)
	s.installInTurn(testedPackage, s.third)
	s.compareHistories(byRelease, s.checkLogs(s.third, cutAt), cutAt)
}

// downgradeAndUpgrade installs the last release on one node after the other, and then the version under test.
func (s scene) downgradeAndUpgrade() {
	s.installInTurn(releasedPackage, s.idle, s.active, s.third)
	s.installInTurn(testedPackage, s.idle, s.active, s.third)
	if s.disk.fences && *commitFlag == "" {
		for _, n := range s.nodes {
			s.administer(n, "fencing", "until o2cb_ctl fence | grep protected; do sleep 1; done")
		}
	}
}
