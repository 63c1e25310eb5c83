// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// stopTime is how long the processes of a guest get to stop after SIGSTOP.
const stopTime = 200 * time.Millisecond

// Pause stops a node as a hypervisor does that saves or moves it: its programs do not notice, and its
// clock jumps at Resume.
func (n *Node) Pause() { n.mustSignal(unix.SIGSTOP) }

// Resume continues a node after Pause.
func (n *Node) Resume() { n.mustSignal(unix.SIGCONT) }

// Freeze stops a node as "virsh suspend" does: its clock stands still until thaw continues it.
func (n *Node) Freeze() (thaw func()) {
	tb := n.cluster.tb
	tb.Helper()
	if n.cluster.config.qemu {
		n.tellQEMU("stop")
		n.latest().paused.Store(true)
		return func() {
			n.tellQEMU("cont")
			n.latest().paused.Store(false)
		}
	}
	n.Pause()
	time.Sleep(stopTime) // its clock would go back if it still ran
	began := time.Now()
	return func() {
		tb.Helper()
		if err := addMissed(n.clock(), time.Since(began)); err != nil {
			tb.Fatalf("lab: thaw %s: %v", n.name, err)
		}
		n.Resume()
	}
}

func (n *Node) monitor() string { return filepath.Join(n.cluster.dir, n.name+".qmp") }

func (n *Node) tellQEMU(command string) {
	n.cluster.tb.Helper()
	if err := sendQMP(n.monitor(), command); err != nil {
		n.cluster.tb.Fatalf("lab: %s %s: %v", command, n.name, err)
	}
}

func (n *Node) clock() string { return filepath.Join(n.cluster.dir, n.name+".clock") }

// addMissed changes the file in place, because the guest has mapped it.
func addMissed(clock string, d time.Duration) error {
	f, err := os.OpenFile(clock, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var missed [8]byte
	if _, err = f.ReadAt(missed[:], 0); err == nil {
		binary.NativeEndian.PutUint64(missed[:], binary.NativeEndian.Uint64(missed[:])+uint64(d))
		_, err = f.WriteAt(missed[:], 0)
	}
	return errors.Join(err, f.Close())
}

// WhilePaused pauses all nodes that are on, calls f, and resumes them. During f the disks are as a
// power cut of all nodes would leave them, if the disks keep their own power.
func (c *Cluster) WhilePaused(f func()) {
	for _, n := range c.nodes {
		if n.signal(unix.SIGSTOP) == nil {
			defer func() { _ = n.signal(unix.SIGCONT) }() // it may have been turned off
		}
	}
	time.Sleep(stopTime)
	f()
}

func (n *Node) mustSignal(s unix.Signal) {
	n.cluster.tb.Helper()
	if err := n.signal(s); err != nil {
		n.cluster.tb.Fatalf("%v: %s: %v", s, n.name, err)
	}
}

// signal sends a signal to all processes of the guest.
func (n *Node) signal(s unix.Signal) error {
	g := n.latest()
	if g == nil || g.group.Load() <= 1 {
		return ErrOff
	}
	select {
	case <-g.dead: // another process may have its number by now
		return ErrOff
	default:
		g.paused.Store(s == unix.SIGSTOP)
		return unix.Kill(-int(g.group.Load()), s)
	}
}
