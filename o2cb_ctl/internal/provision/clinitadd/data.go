// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// This file keeps "clinit add" from accepting a service whose data a failover would leave behind. It refuses before
// any change if the nodes can tell. Otherwise it finds the data after the start, and stops the group again.

// canPredictData reports whether the nodes can tell where the group would keep data that a failover leaves behind. They
// cannot if a line or another group may first mount a disk there. A group for one node never fails over.
func (a *addition) canPredictData() bool {
	mountsDisk := func(unit string) bool { return strings.HasSuffix(unit, ".mount") }
	if a.spec.Has("agent", "start", "after", "with") || slices.ContainsFunc(a.spec.Values("unit"), mountsDisk) {
		return false
	}
	allowed := slices.DeleteFunc(slices.Clone(a.all), func(n string) bool { return !a.allows(n) })
	return len(allowed) > 1
}

// describeLocalData returns the problem of a group with data in local folders, and its fix.
func (a *addition) describeLocalData(folders []string) (what, fix string) {
	var options []string
	for _, folder := range folders {
		options = append(options, "--disposable "+shellword.Quote(folder))
	}
	what = a.group + " keeps data in " + strings.Join(folders, " and ") + ", which a failover would leave behind"
	fix = "stop the service, move the data to a shared volume, and configure every node to use it there. " +
		"If the data may be lost, add " + strings.Join(options, " ")
	return what, fix
}

// rejectLocalData fails because the started group has local data on its node. It stops the group before clients store
// more there, unless the group was in service before this command.
func (a *addition) rejectLocalData(ctx context.Context, at string, folders []string) error {
	what, fix := a.describeLocalData(folders)
	state := "It keeps running"
	if !a.wasRunning {
		state = "It is stopped again"
		if err := a.stop(ctx, at); err != nil {
			return fmt.Errorf("on %s, %s, and its stop has failed: %v", at, what, err) //nolint:errorlint // it has its own advice
		}
	}
	return groupError{fmt.Errorf("on %s, %s. %s. To keep the data, %s", at, what, state, fix)}
}
