// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/procfs"
)

const safeOptions = "sync,commit=1,barrier=1"

// warnOfRisks names what does not keep the package from running, but can cost data or give access
// that was not intended.
func (p *Package) warnOfRisks(s *settings.Settings, list *exports.List) {
	for _, warning := range list.Warnings {
		p.log(warning)
	}
	if s.Grace < settings.SafeGrace {
		p.logf("%s: GRACE=%d is too short, so a client can reconnect too late after an outage and lose its locks: on every node, write GRACE=%d into %s",
			p.name, s.Grace, settings.SafeGrace, p.settingsFile())
	}
	seen := map[string]bool{}
	for _, dir := range s.Directories() {
		m, found := p.mountOf(dir)
		if !found || seen[m.Target] {
			continue
		}
		seen[m.Target] = true
		if risk := p.powerCutRisk(m); risk != "" {
			p.logf("%s: %s is mounted %s: on every node, add %s to its line in /etc/fstab and type: mount -o remount,%[4]s %[2]s", p.name, m.Target, risk, safeOptions)
		}
	}
}

// mountOf returns the OCFS2 mount that has a directory.
func (p *Package) mountOf(dir string) (procfs.Mount, bool) {
	id, err := procfs.MountOf(dir)
	mounts, _ := procfs.New(p.root).Here("ocfs2")
	at := slices.IndexFunc(mounts, func(m procfs.Mount) bool { return m.ID == id })
	if err != nil || at < 0 {
		return procfs.Mount{}, false
	}
	return mounts[at], true
}

// powerCutRisk says what a power cut would cost on a volume. Without sync, OCFS2 ignores the NFS server's
// request to write data to the disk. Changes of directories always wait for the journal's timer, which
// commit sets. See docs/kernel-faults.md.
func (p *Package) powerCutRisk(m procfs.Mount) string {
	switch {
	case !slices.Contains(m.Options, "sync"):
		return "without sync, so a power cut loses data that clients have written with fsync"
	case !slices.Contains(m.Options, "barrier=1") && blockdev.ByNumber(p.root, m.Device).HasWriteCache():
		return "without barrier=1, so a power cut of the disk loses the data in its write cache"
	case !slices.Contains(m.Options, "commit=1"):
		return "without commit=1, so a power cut loses more of the latest renames and new directories"
	}
	return ""
}
