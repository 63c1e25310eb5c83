// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// Shortage is what FillRun uses up, as a command of bash that takes one more piece of it.
type Shortage string

// The ways in which /run can be full.
const (
	NoBytes         Shortage = "printf %4096s x >>/run/filler/bytes"
	NoInodes        Shortage = "true >/run/filler/$((i++))"
	NoBytesOrInodes Shortage = NoBytes + " || " + NoInodes
)

// FillRun fills the /run of a guest. Until makeRoom is called, a process takes any room that becomes free.
func FillRun(n *lab.Node, s Shortage) (makeRoom func()) {
	n.MustShell(`mkdir /run/filler && touch /run/filler/bytes /tmp/filling && set -- $(df -k --output=used,iused /run | tail -n 1) &&
		mount -o remount,size=$(($1 + 2048))k,nr_inodes=$(($2 + 300)) /run`)
	fill := "while " + string(s) + "; do :; done >/dev/null 2>&1"
	n.MustRun("bash", "-c", "test -p /tmp/pause || mkfifo /tmp/pause; "+fill)
	// read waits without starting a process, which is slow in a guest.
	filler := n.Start(lab.Command{Args: []string{"bash", "-c",
		"while test -e /tmp/filling; do " + fill + "; read -t 0.05 <>/tmp/pause; done"}})
	return func() {
		n.MustRun("rm", "/tmp/filling")
		filler.Wait()
		n.MustShell("rm -r /run/filler && mount -o remount,size=20%,nr_inodes=100k /run")
	}
}
