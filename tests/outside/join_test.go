// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// In these faults the other nodes join while the active node is silent. All of them leave first, because the kernel of
// one that stayed would tell them about the active node.

// joinSilence is longer than a mount takes, and shorter than any timeout of the cluster.
const joinSilence = 20 * time.Second

// joinFaults returns each way to join with each kind of silence.
func joinFaults() (all []fault) {
	for _, silence := range []struct {
		name   string
		inject func(scene)
	}{{"pause", scene.pauseDuringJoin}, {"stall", scene.stallDuringJoin}, {"split", scene.splitDuringJoin}, {"cut", scene.cutDuringJoin}} {
		boot := fault{name: "boot-" + silence.name, inject: func(s scene) { s.bootDuring(silence.inject) }, causes: []string{"reboot"}}
		mount := fault{name: "mount-" + silence.name, inject: func(s scene) { s.mountDuring(silence.inject) }, clean: true}
		for _, f := range []fault{boot, mount} {
			f.outage, f.victims, f.slowFailover = restarted, standbyNodes, true
			if silence.name == "cut" {
				f.outage, f.victims, f.clean = afterBoot, allNodes, false
			}
			all = append(all, f)
		}
	}
	return all
}

func (s scene) pauseDuringJoin() {
	s.note("pause %s", s.active.Name())
	s.active.Pause()
	s.sleep(joinSilence)
	s.active.Resume()
}

func (s scene) stallDuringJoin() {
	if s.store == nil {
		s.inject(s.active, "dmsetup suspend --nolockfs --noudevsync data")
		defer s.inject(s.active, "dmsetup resume --noudevsync data")
	} else {
		s.cluster.Cut(s.index(s.active), s.index(s.store))
		defer s.cluster.Heal()
	}
	s.sleep(joinSilence)
}

func (s scene) splitDuringJoin() { s.split(func() { s.sleep(joinSilence) }) }

func (s scene) cutDuringJoin() { s.cutPower(s.active) }

// bootDuring reboots the standbys. The silence begins when one of them has started its cluster, and is about to mount.
func (s scene) bootDuring(silence func(scene)) {
	standbys := standbyNodes(s)
	for _, n := range standbys {
		s.note("%s: systemctl reboot", n.Name())
		s.keptOff[n] = true
		_, _ = s.try(n, time.Minute, "systemctl reboot") // the shutdown may end the command
	}
	if !s.wait(afterBoot, func() bool { return !slices.ContainsFunc(standbys, func(n *lab.Node) bool { return !isOff(n) }) }) {
		s.commandFailed("reboot", "a shutdown has not finished after four minutes")
	}
	s.powerOff(standbys...)
	s.powerOn(standbys...)
	s.inject(standbys[0], "until [ -d /sys/kernel/config/cluster/web ]; do sleep 0.3; done")
	silence(s)
}

// mountDuring stops the heartbeats of the standbys, and mounts the volume again. clinit runs there, as during a late mount.
func (s scene) mountDuring(silence func(scene)) {
	for _, n := range standbyNodes(s) {
		s.administer(n, "umount", `systemctl stop counter clinit; umount /srv/data
			while ls -d /sys/kernel/config/cluster/web/heartbeat/*/; do sleep 1; done
			systemctl start clinit; ! mountpoint /srv/data`)
	}
	for _, n := range standbyNodes(s) {
		s.administer(n, "mount", "systemctl start --no-block srv-data.mount")
	}
	silence(s)
}
