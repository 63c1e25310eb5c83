// SPDX-License-Identifier: Apache-2.0

// Package blocks reads the heartbeat blocks of a region. It uses a child process, because such a read can hang.
package blocks

import (
	"errors"
	"os"

	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

const readerJob = "clinit-beats"

func init() {
	reexec.Register(readerJob, func(args []string) error {
		if len(args) != 2 {
			return errors.New("only clinit calls this program")
		}
		return beat.ServeBlocks(args[0], args[1], os.Stdin, os.Stdout)
	})
}

// Open starts a reader for a running region. The caller must close it.
func Open(r cluster.Region) (*beat.BlockReader, error) {
	path, err := beat.DevicePath("/", r.Device)
	if err != nil {
		return nil, err
	}
	return beat.StartBlockReader(reexec.Command(readerJob, path, r.Name))
}
