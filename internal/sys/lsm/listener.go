// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// This file works around fault 22 of docs/kernel-faults.md: the node can crash if SELinux denies a program the use
// of the cluster's sockets. The listening socket gets the label of the thread that makes a node local, and accepted
// connections inherit it. SELinux lets every program use a socket with the kernel's label, so Listen requests that
// one.
//
// The label of that socket cannot be read. So two sticky bits in configfs record it, and disappear together with
// the socket:
//
//   - The bit of the node's directory means that the label was requested.
//   - The bit of its attribute "local" means that the label was refused.

// Listen calls makeLocal, which writes the attribute local in the node's directory, so that the kernel's new socket gets the
// label. If the policy refuses that, the socket gets the usual label. Without a label, Listen only calls makeLocal.
func Listen(label, nodeDir string, makeLocal func() error) error {
	if label == "" {
		return makeLocal()
	}
	setSticky(nodeDir) // first, so that no reader sees a new socket as an old one
	if err := WithSocketLabel(label, makeLocal); !errors.Is(err, ErrLabelRefused) {
		return err
	}
	setSticky(filepath.Join(nodeDir, "local"))
	return makeLocal()
}

// ListenerFault says why the listening socket lets a confined program crash this node. It is empty if the socket is
// safe.
type ListenerFault string

// The faults of the listening socket.
const (
	OldListener     ListenerFault = "old"     // an older version or ocfs2-tools has started the cluster
	RefusedListener ListenerFault = "refused" // the policy has refused the label, so a reboot does not help
)

// Problem describes the fault.
func (f ListenerFault) Problem() string {
	const risk = "a service that SELinux confines can crash the node, because "
	if f == RefusedListener {
		return risk + "the policy has refused the kernel's label for the cluster's socket"
	}
	return risk + "an older o2cb or ocfs2-tools has opened the cluster's socket"
}

// Fix says what ends the fault.
func (f ListenerFault) Fix() string {
	if f == RefusedListener {
		return "let the policy allow it, and reboot the node: see SELinux in security.md"
	}
	return "move or stop the node's services, and reboot it"
}

// CheckListener returns the fault of the cluster's socket while SELinux enforces its policy. That includes the node with
// the highest number: it accepts no connection yet, but a node can be added at any time.
func CheckListener(root string) ListenerFault {
	if !Enforcing(root) {
		return ""
	}
	nodes, _ := fs.Glob(os.DirFS(root), "sys/kernel/config/cluster/*/node/*")
	at := slices.IndexFunc(nodes, func(node string) bool { return read(root, node+"/local") == "1" })
	if at < 0 {
		return ""
	}
	local := filepath.Join(root, nodes[at])
	if dir, err := os.Stat(local); err == nil && dir.Mode()&fs.ModeSticky == 0 {
		return OldListener
	}
	if attribute, err := os.Stat(local + "/local"); err == nil && attribute.Mode()&fs.ModeSticky != 0 {
		return RefusedListener
	}
	return ""
}

func setSticky(path string) {
	if info, err := os.Stat(path); err == nil {
		_ = os.Chmod(path, info.Mode()|fs.ModeSticky) // the cluster must start even without the record
	}
}
