// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

const mapDevice = "/dev/mapper/data"

// configureMultipath writes multipath.conf, with one more line in the section defaults, and one for the map.
func configureMultipath(defaults, ofMap string) string {
	return `printf '%s\n' 'defaults {' 'find_multipaths no' 'polling_interval 1' 'max_polling_interval 1' '` + defaults + `' '}' \
		'overrides {' 'path_grouping_policy multibus' 'path_selector "round-robin 0"' 'no_path_retry queue' '}' \
		'multipaths {' 'multipath {' "wwid $(/lib/udev/scsi_id -g -u /dev/sda)" 'alias data' '` + ofMap + `' '}' '}' > /etc/multipath.conf
		`
}

// newMultipathSite has a disk with two paths. defaults is a line for that section of multipath.conf.
func newMultipathSite(t *testing.T, defaults string) *site {
	s := newSite(t, lab.Disk("data", "64M"))
	s.each(s.both, "modprobe -a dm-multipath dm-round-robin dm-service-time; /lib/systemd/systemd-udevd --daemon 2> /tmp/udev.log")
	s.serveISCSI(1)
	s.login(0, 0, "/dev/sda", s.both...)
	s.login(0, 1, "/dev/sdb", s.both...)
	s.each(s.both, configureMultipath(defaults, "")+"udevadm settle; setsid multipathd -d > /tmp/multipathd.log 2>&1 < /dev/null &")
	for _, n := range s.both {
		s.awaitPaths(n, "sda active sdb active")
	}
	return s
}

// TestMultipath uses the real multipathd. Each write takes the next path, so it fails on a path without a key.
func TestMultipath(t *testing.T) {
	t.Parallel()
	s := newMultipathSite(t, "")
	s.step(strings.SplitN(s.run(s.a, "multipath -h 2>&1 || true"), "\n", 2)[0])
	s.online(true, s.both...)
	s.run(s.a, "udevadm settle; "+makeVolume+mapDevice)

	s.step("multipathd cannot be told a key")
	s.expect(s.a, 0, "o2cb_ctl fence --disk "+mapDevice, "unsupported", `add "reservation_key file"`)
	s.run(s.a, configureMultipath("reservation_key file", "reservation_key 0x1")+"multipathd reconfigure")
	s.await(s.a, "1", func() string {
		return s.a.Shell("o2cb_ctl fence --disk " + mapDevice + " | grep -c 'in the section multipaths'").Stdout
	})
	s.each(s.both, configureMultipath("reservation_key file", "")+"multipathd reconfigure")
	for _, n := range s.both {
		s.await(n, "off", func() string {
			return n.Shell("o2cb_ctl fence --disk " + mapDevice + " | awk 'NR == 2 { print $2 }'").Stdout
		})
	}

	s.step("a path is down at the registration")
	s.run(s.a, "echo offline > /sys/block/sdb/device/state")
	s.awaitPaths(s.a, "sda active sdb failed")
	s.each(s.both, "mount -t ocfs2 "+mapDevice+" /srv")
	s.awaitReport(s.a, mapDevice, "protected keys=node0,node1 missing= losses=0 problem=a path has no key")
	s.expectKeys(s.a, "/dev/sda", "reserved [0 1 1]")
	writer := s.startWriter(s.a, "/srv/a", "a")
	s.run(s.a, "echo running > /sys/block/sdb/device/state")
	s.awaitPaths(s.a, "sda active sdb active")
	s.awaitReport(s.a, mapDevice, protectedForBoth)
	s.expectKeys(s.a, "/dev/sda", "reserved [0 0 1 1]")
	writer.progress()

	s.step("multipathd alone registers a new path")
	s.killService(s.a)
	s.login(0, 2, "/dev/sdc", s.a)
	s.awaitPaths(s.a, "sda active sdb active sdc active")
	s.expectKeys(s.a, "/dev/sda", "reserved [0 0 0 1 1]")
	// The latest registration decides whether the disk keeps all keys through a loss of power.
	s.expect(s.a, 0, "sg_persist -n -c /dev/sda", "(PTPL_A): 1")

	s.step("multipathd has missed the registration")
	ownKey := s.run(s.a, "multipathd getprkey map data")
	s.run(s.a, "multipathd setprkey map data key 0x1")
	s.run(s.a, "o2cb_ctl fence --start")
	s.await(s.a, strings.TrimSpace(ownKey), func() string { return s.a.Shell("multipathd getprkey map data").Stdout })
	s.awaitReport(s.a, mapDevice, protectedForBoth)
	writer.stop()

	s.step("a fence while the survivor's first path does not answer")
	s.run(s.a, "multipathd fail path sda") // with short timeouts, a heartbeat on that path would reset the node
	s.awaitPaths(s.a, "sda failed")
	writers := s.pauseAndFence("/dev/sdb", "reserved [0 0 0]", func() { s.run(s.a, "ip route add blackhole "+portals[0]) })
	s.expectRecords(s.a, append(writers, writer)...)
	s.run(s.a, "umount /srv")
	s.expectClean(mapDevice)
	s.step("done")
}

// TestKeysLostWithoutPath has the target lose its keys while one path of a node is away. That node must not take
// the missing key for a fence.
func TestKeysLostWithoutPath(t *testing.T) {
	t.Parallel()
	s := newMultipathSite(t, "reservation_key file")
	s.usualTimeouts = true // a heartbeat can wait for the path
	s.online(true, s.both...)
	s.run(s.a, "udevadm settle; "+makeVolume+mapDevice)
	s.each(s.both, "mount -t ocfs2 "+mapDevice+" /srv")
	s.awaitReport(s.a, mapDevice, protectedForBoth)
	writer := s.startWriter(s.b, "/srv/b", "b")
	keys, _ := s.keys(s.a, "/dev/sda")

	s.step("the path is away")
	s.run(s.b, "ip route add blackhole "+portals[1])
	s.run(s.a, fmt.Sprintf("sg_persist -n --out --clear --param-rk=%#x /dev/sda", keys[0]))
	s.awaitKeys(s.a, "/dev/sda", "reserved")

	s.step("the path is back")
	s.run(s.b, "ip route del blackhole "+portals[1])
	s.awaitKeys(s.a, "/dev/sda", "reserved [0 0 1 1]")
	for _, n := range s.both {
		s.awaitReport(n, mapDevice, "protected keys=node0,node1 missing= losses=1 problem=.")
	}
	s.awaitPaths(s.b, "sda active sdb active")
	writer.stop()
	s.expectRecords(s.a, writer)
}

// awaitPaths waits until the device mapper's paths begin like this: "sda active sdb failed".
func (s *site) awaitPaths(n *lab.Node, want string) {
	s.Helper()
	s.await(n, want, func() string {
		return strings.Join(strings.Fields(n.Shell(`multipathd show paths raw format '%d %t' | grep ^sd | sort`).Stdout), " ")
	})
}
