// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/internal/shellword"
)

// StepLabel exists only on machines that report Facts.Unlabeled.
var StepLabel = order("label", (*Machine).Label)

// Label gives the top folder of a mounted volume an SELinux label, if it has none. It changes nothing below that folder.
//
// It does not call restorecon(8). That program is confined, so it could crash a node whose socket is old.
func (m *Machine) Label(ctx context.Context, path string) error {
	path = m.real(path)
	if !slices.Contains(lsm.UnlabeledVolumes(m.root), path) {
		return nil
	}
	label, err := m.output(ctx, "matchpathcon", "-n", "-m", "dir", path)
	if label = strings.TrimSpace(label); err != nil || label == "<<none>>" { // the policy has no rule, as for /mnt/shop/data
		label = lsm.FileLabel(m.path(filepath.Dir(path)))
	}
	if err := lsm.SetFileLabel(m.path(path), label); err != nil {
		return fmt.Errorf("set the SELinux label of %s to %s: %w; mount it with the option context=", path, label, err)
	}
	return nil
}

// checkSELinux returns why SELinux keeps this machine from running a cluster group, or nil.
func (m *Machine) checkSELinux(ctx context.Context) *clinit.Obstacle {
	if fault := lsm.CheckListener(m.root); fault == lsm.OldListener {
		return &clinit.Obstacle{What: fault.Problem(), Fix: fault.Fix()}
	}
	program, err := os.Executable()
	if err != nil || !lsm.Enforcing(m.root) || !m.hasSystemd() {
		return nil
	}
	// The domain of a daemon depends on the label of the program, so a login shows nothing about it.
	worksInUnit := func(command ...string) bool {
		return m.run(ctx, append([]string{"systemd-run", "--quiet", "--collect", "--service-type=oneshot"}, command...)...) == nil
	}
	if worksInUnit(program, "service", "online-status") || !worksInUnit("true") {
		return nil
	}
	return &clinit.Obstacle{
		What: "SELinux would keep clinit from joining the cluster: " + program + " has the label " + lsm.FileLabel(program),
		Fix:  "type there: chcon -t bin_t " + shellword.Quote(program) + " && systemctl try-restart clinit o2cb-fence",
	}
}
