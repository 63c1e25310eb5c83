// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb"
)

// With SELinux, the kernel's listening socket for the cluster has a security
// label. Status.SocketLabel names the fault of that label, and is empty if it
// has none.

// confinement examines SELinux and AppArmor. See fault 22 in docs/kernel-faults.md.
func (e *examination) confinement(ctx context.Context) []Result {
	results := oldListener(e.status)
	if fault := lsm.ListenerFault(e.status.SocketLabel); fault == lsm.RefusedListener {
		results = append(results, Result{
			Check: "kernel",
			State: Warning,
			Code:  "socket-label-refused",
			Found: fault.Problem(),
			Fix:   fault.Fix(),
		})
	}
	volumes := lsm.Volumes(e.root)
	for _, path := range slices.Sorted(maps.Keys(volumes)) {
		if v := volumes[path]; lsm.IsUnlabeled(v.Label) && lsm.Enforcing(e.root) {
			fix := "type on this node: restorecon " + shellword.Quote(path)
			if !v.StoresLabels {
				fix = "this policy stores no labels on OCFS2, so add a mount option with your service's label to /etc/fstab, " +
					"such as context=system_u:object_r:httpd_sys_content_t:s0; then unmount the volume and mount it again"
			} else if e.status.SocketLabel != "" { // restorecon is confined too
				fix = "after the reboot, " + fix
			}
			results = append(results, Result{
				Check:   "volumes",
				State:   Warning,
				Code:    "volume-unlabeled",
				Subject: path,
				Found:   path + " has no SELinux label on this node, so a confined service may be denied access",
				Fix:     fix,
			})
		}
	}
	if denial := lsm.CheckAppArmor(ctx, e.root); denial != nil {
		results = append(results, Result{
			Check: "kernel",
			State: Warning,
			Code:  "apparmor-denies-tcp",
			Found: denial.Problem(),
			Fix:   denial.Fix(),
		})
	}
	return results
}

// oldListener warns if the cluster's listening socket has a wrong SELinux label
// that the next start of the cluster would correct.
func oldListener(s libo2cb.Status) []Result {
	if fault := lsm.ListenerFault(s.SocketLabel); fault == lsm.OldListener {
		return []Result{{
			Check: "kernel",
			State: Warning,
			Code:  "socket-label-old",
			Found: fault.Problem(),
			Fix:   fault.Fix(),
		}}
	}
	return nil
}
