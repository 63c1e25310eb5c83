// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/o2cb-go/o2cb/internal/fstab"
)

const (
	// remote-fs.target orders only some kinds of lines before the groups of clinit. This target orders all.
	beforeGroups = "[Unit]\nBefore=o2cb-mounts.target\n"
	// systemd 252 and later give a line with x-systemd.wanted-by none of the dependencies of a network file system.
	afterCluster = "[Unit]\nAfter=o2cb-cluster.service o2cb-cluster-stop.service remote-fs-pre.target\n"
	// After a crash, the checks of mount.ocfs2 can take longer than the 90 seconds that systemd allows.
	longTimeout = "[Mount]\nTimeoutSec=5min\n"
)

// writeDropIns adds to the mount units of the volumes what a shutdown needs to keep its order: groups,
// volumes, cluster, network. dir is the output folder of a generator.
func writeDropIns(root, dir string, lines []fstab.Line) error {
	var errs []error
	write := func(l fstab.Line, name, text string) {
		folder := filepath.Join(dir, unit.UnitNamePathEscape(fstab.Resolve(root, l.Target, nil))+".mount.d")
		errs = append(errs, os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, name+".conf"), []byte(text), 0o644))
	}
	for _, l := range lines {
		if !isVolume(l) || l.Target == "/" {
			continue
		}
		for _, l := range withDependents(root, lines, l) {
			write(l, "o2cb-groups", beforeGroups)
		}
		if l.Has("x-systemd.wanted-by", "x-systemd.required-by") {
			write(l, "o2cb", afterCluster)
		}
		if !l.Has("x-systemd.mount-timeout") {
			write(l, "o2cb-timeout", longTimeout)
		}
	}
	return errors.Join(errs...)
}
