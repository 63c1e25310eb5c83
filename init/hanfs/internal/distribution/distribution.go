// SPDX-License-Identifier: Apache-2.0

// Package distribution knows where the distributions have nfs-utils, and what they call its parts.
package distribution

import (
	"os"
	"path/filepath"
	"strings"
)

// All distributions agree on these.
const (
	Nfsd     = "/usr/sbin/rpc.nfsd"
	Mountd   = "/usr/sbin/rpc.mountd"
	Exportfs = "/usr/sbin/exportfs"
	Nfsdcld  = "/usr/sbin/nfsdcld"
	Statd    = "/usr/sbin/rpc.statd"
	Notifier = "/usr/sbin/sm-notify"
	Unit     = "nfs-server.service"
)

// Names differ between the distributions.
type Names struct {
	Package string // the package that contains the NFS server
	User    string // the user that runs rpc.statd
}

// Of returns the names of the system below a root directory. An unknown system gets Debian's.
func Of(root string) Names {
	debian := Names{"nfs-kernel-server", "statd"} // SUSE has the same
	text, _ := os.ReadFile(filepath.Join(root, "etc/os-release"))
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if name != "ID" && name != "ID_LIKE" {
			continue
		}
		for id := range strings.FieldsSeq(strings.Trim(value, `"'`)) {
			switch id {
			case "debian", "ubuntu":
				return debian
			case "rhel", "fedora", "centos", "ol", "rocky", "almalinux":
				return Names{"nfs-utils", "rpcuser"}
			}
		}
	}
	return debian
}
