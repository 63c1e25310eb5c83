// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/mounts/mounthelper"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// trustedPaths are the fixed paths whose content controls what root runs, including the directories
// in which the services search for programs. The daemons' paths are repeated here, because the
// libraries must not import the daemons.
var trustedPaths = []string{
	"/etc/default/o2cb", "/etc/sysconfig/o2cb", "/etc/fstab", "/etc/ocfs2", "/etc/ocfs2/*", fenceagent.Dir + "/*",
	"/etc/cltab", "/etc/clnbd.conf", "/etc/hanfs", "/etc/hanfs/*.conf", "/var/lib/clinit", "/var/lib/clinit/*",
	"/run/o2cb", "/run/o2cb-fence", "/run/clinit", "/run/clnbd", "/run/hanfs",
	"/etc/libvirt/hooks/qemu.d/o2cb", "/etc/sysctl.d/20-o2cb.conf", "/usr/lib/o2cb/init/*",
	"/usr/sbin/o2cb_ctl", mounthelper.Path,
	"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin",
}

// trustCheckTimeout ends the check if a link or an agent leads to a file system that hangs.
const trustCheckTimeout = 2 * time.Second

// Untrusted returns a warning for each file or folder through which another user could make root run or obey
// something: the configuration, the runtime folders, the fence agents and the recipient of messages. Only root can
// check the fence agents. Options.Config is the caller's choice, and is not checked.
func Untrusted(ctx context.Context, o Options) cluster.Findings {
	root := cmp.Or(o.Root, "/")
	ctx, cancel := context.WithTimeout(ctx, trustCheckTimeout)
	defer cancel()
	var found cluster.Findings
	var places []string // already reported; each gets one warning
	// Check the two lists separately, so that a hang in the second does not hide the first.
	for _, paths := range []func(string) []string{fixedPaths, namedPaths} {
		all, _ := patience.AbandonOnCancel(ctx, func() ([]*trust.Violation, error) { // other checks report what hangs
			return trust.Violations(root, paths(root)...), nil
		})
		for _, v := range all {
			if !slices.Contains(places, v.Place) {
				places = append(places, v.Place)
				warning := cluster.Violation{
					Severity: cluster.SeverityWarning, Code: trust.Code,
					Found: v.Problem(), Expected: trust.Rule, Mend: v.Fix(),
				}
				found = append(found, warning.At(v.Place, 1, 1))
			}
		}
	}
	return found
}

// fixedPaths returns trustedPaths on the machine at root, with their patterns expanded.
func fixedPaths(root string) (paths []string) {
	for _, pattern := range trustedPaths {
		pattern = filepath.Join(root, pattern)
		if filepath.Base(pattern)[0] != '*' {
			paths = append(paths, pattern) // a missing file counts if others can create it
			continue
		}
		matches, _ := filepath.Glob(pattern) // only the root could make it malformed
		paths = append(paths, matches...)
	}
	return paths
}

// namedPaths returns the programs and files that the fence files and the settings name.
func namedPaths(root string) []string {
	paths := fenceagent.Programs(root)
	if s, _, _, err := settings.LoadMachine(root); err == nil {
		named, _ := recipient.Parse(s.Notify)
		_, program, _ := recipient.Resolve(root, s.Notify)
		for _, path := range []string{named.File, named.Command, program} {
			if filepath.IsAbs(path) {
				paths = append(paths, filepath.Join(root, path))
			}
		}
	}
	return paths
}
