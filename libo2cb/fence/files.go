// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
)

// fenceFile is a node's file in fenceagent.Dir. It has a device or an error.
type fenceFile struct {
	device *fenceagent.Device
	err    error
}

func (f fenceFile) same(other fenceFile) bool {
	if f.err != nil || other.err != nil {
		return f.err != nil && other.err != nil && f.err.Error() == other.err.Error()
	}
	return f.device.Same(other.device)
}

// loadFiles reads the files of a cluster's nodes, by their numbers. Two files that name the same machine are
// both errors: one of them would switch the wrong node off.
func loadFiles(c *cluster.Cluster) map[int]fenceFile {
	files, devices := map[int]fenceFile{}, map[int]*fenceagent.Device{}
	for _, n := range c.Nodes {
		d, err := fenceagent.Load("/", n.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		files[n.Number] = fenceFile{d, err}
		if err != nil {
			continue
		}
		for _, m := range c.Nodes {
			if other := devices[m.Number]; other != nil && other.SameTarget(d) {
				twice := fenceFile{err: fmt.Errorf("%s and %s name the same machine; correct the plug or the address in one of them", other.Path, d.Path)}
				files[n.Number], files[m.Number] = twice, twice
			}
		}
		devices[n.Number] = d
	}
	return files
}

// NodesWithDevice returns the nodes of the online cluster that have a file in /etc/ocfs2/fence, whether or not it is valid,
// and those that have none.
func NodesWithDevice() (with, without []string, err error) {
	c, _, err := onlineCluster()
	if err != nil {
		return nil, nil, err
	}
	files := loadFiles(c)
	for _, n := range c.Nodes {
		if _, found := files[n.Number]; found {
			with = append(with, n.Name)
		} else {
			without = append(without, n.Name)
		}
	}
	return with, without, nil
}
