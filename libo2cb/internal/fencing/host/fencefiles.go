// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
)

// FenceFiles reads the files that say how each node is switched off. A node without such a file is missing from the result.
// Calls must not overlap.
func (l *linux) FenceFiles(c *cluster.Cluster) map[int]FenceFile {
	files := map[int]FenceFile{}
	devices := map[int]*fenceagent.Device{}
	for _, node := range c.Nodes {
		device, err := fenceagent.Load(l.root, node.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			files[node.Number] = FenceFile{Err: err}
			continue
		}
		// The callers compare devices to notice a change of a file. So an unchanged file keeps its device.
		if old := l.devices[node.Number]; device.Same(old) {
			device = old
		}
		files[node.Number] = FenceFile{Device: device, Path: device.Path, Agent: device.Agent, Target: device.Target()}

		// If two files name the same machine, one of them is wrong. It would switch a healthy node off, and the silent node
		// would be recovered while it can still write. Nothing shows which file that is, so both are rejected.
		for _, otherNode := range c.Nodes {
			other := devices[otherNode.Number] // nil unless its file was loaded above
			if other.SameTarget(device) {
				err := fmt.Errorf("%s and %s name the same machine; correct the plug or the address in one of them",
					other.Path, device.Path)
				files[node.Number] = FenceFile{Err: err}
				files[otherNode.Number] = FenceFile{Err: err}
			}
		}
		devices[node.Number] = device
	}
	l.devices = devices
	return files
}
