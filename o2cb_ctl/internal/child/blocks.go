// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
)

// readBlocks is the job that reads a region's heartbeat blocks for each line of its input. Its
// arguments are the device, the region and perhaps a file. It locks that first, so that only one of
// many such processes can hang.
const readBlocks = "o2cb_ctl read-blocks"

func init() {
	reexec.Register(readBlocks, func(args []string) error {
		if len(args) != 2 && len(args) != 3 {
			return errors.New("only o2cb_ctl calls this program")
		}
		if len(args) == 3 {
			lock, err := beat.TakeTurn(context.Background(), args[2])
			if err != nil {
				return err
			}
			defer lock.Close()
		}
		return beat.ServeBlocks(args[0], args[1], os.Stdin, os.Stdout)
	})
}

// Reader makes the command that reads the blocks of a region of this machine
// whose device the kernel calls name.
func Reader(name, region string) (*exec.Cmd, error) {
	path, err := beat.DevicePath("/", name)
	if err != nil {
		return nil, err
	}
	return reexec.Command(readBlocks, path, region), nil
}

// turnDir is where the processes that read disks for status queue up.
const turnDir = "/run/o2cb"

// TurnReader is Reader for a process that waits its turn, so that of many calls
// of status only one hangs over a disk. Only root's queue up.
func TurnReader(device, region string) (*exec.Cmd, error) {
	return readInTurn(device, region, "read-")
}

// readInTurn has the processes of each purpose in a queue of their own.
func readInTurn(device, region, purpose string) (*exec.Cmd, error) {
	cmd, err := Reader(device, region)
	if err != nil || os.Geteuid() != 0 {
		return cmd, err
	}
	if _, err := smallfile.MakeDirectory(turnDir); err != nil { // other users look for the journal there
		return nil, err
	}
	cmd.Args = append(cmd.Args, filepath.Join(turnDir, purpose+filepath.Base(region)))
	return cmd, nil
}
