// SPDX-License-Identifier: Apache-2.0

// Package blocks reads the heartbeat blocks of a region. It uses a child process, because such a read can hang.
package blocks

import (
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Open starts a reader for a running region. The caller must close it.
func Open(r cluster.Region) (*beat.BlockReader, error) {
	path, err := beat.DevicePath("/", r.Device)
	if err != nil {
		return nil, err
	}
	return beat.StartBlockReader(beat.ReaderCommand(path, r.Name))
}
