// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"sync"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// readBlocksJob reads one disk. Its arguments are the device, and optionally a region. Each line of its
// input is a diskRequest, and gets one answer. An empty line asks for the blocks of the region in the arguments.
const readBlocksJob = "o2cb_ctl read-blocks"

func init() {
	reexec.Register(readBlocksJob, func(args []string) error {
		if len(args) < 1 || len(args) > 2 {
			return errors.New("only o2cb_ctl calls this program")
		}
		var region string
		if len(args) == 2 {
			region = args[1]
		}
		debug.SetGCPercent(25) // by default, even a small process keeps 4 MiB of garbage
		return serveDisk(args[0], region, os.Stdin, os.Stdout)
	})
}

// ReaderCommand returns a command for [StartBlockReader] that runs this program again. path is the region's device.
func ReaderCommand(path, region string) *exec.Cmd { return reexec.Command(readBlocksJob, path, region) }

// requestKind says what a diskRequest asks for.
type requestKind int

const (
	blocksRequest requestKind = iota // the next reading of a region
	usageRequest                     // the volume's Usage
	pingRequest                      // an empty answer, without access to the disk
)

// diskRequest is a request to readBlocksJob.
type diskRequest struct {
	// Session identifies a series of readings, and is repeated in the answer. It has at most one pending request.
	Session int         `json:"session"`
	Kind    requestKind `json:"kind,omitempty"`
	Region  string      `json:"region,omitempty"`
	Turn    string      `json:"turn,omitempty"` // the lock file, if any
}

// serveDisk answers requests until the end of in. An empty line asks for the blocks of region.
//
// Sessions run concurrently. Otherwise the many reads for the usage of a slow disk would delay the reading of its
// heartbeats, and the disk would seem to hang.
func serveDisk(device, region string, in io.Reader, out io.Writer) error {
	var writing sync.Mutex
	reply := func(r diskRequest, a answer) {
		a.Session = r.Session
		writing.Lock()
		defer writing.Unlock()
		_ = json.NewEncoder(out).Encode(a) // if the parent has gone, the requests end too
	}
	watches := map[int]*blockWatch{}
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		r := diskRequest{Region: region}
		if len(lines.Bytes()) > 0 {
			if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
				return fmt.Errorf("read a request: %w", err)
			}
		}
		if watches[r.Session] == nil {
			watches[r.Session] = &blockWatch{device: device, region: r.Region}
		}
		watch := watches[r.Session]
		if r.Session == 0 { // the caller cannot match answers to requests, so keep their order
			reply(r, r.serve(watch))
			continue
		}
		go func() { reply(r, r.serve(watch)) }()
	}
	return lines.Err()
}

// serve answers a request. It holds the lock only while it reads, so an idle process delays no other command.
func (r diskRequest) serve(watch *blockWatch) answer {
	if r.Kind == pingRequest {
		return answer{}
	}
	if r.Turn != "" {
		turn, err := TakeTurn(context.Background(), r.Turn)
		switch {
		case err == nil:
			defer turn.Close()
		case r.Kind == usageRequest:
			// Only root can take the lock, and other users may still be allowed to read the disk.
		default:
			return answer{Failure: reexec.Describe(err)}
		}
	}
	if r.Kind == usageRequest {
		usage, err := readUsage(watch.device)
		return answer{Usage: usage, Failure: reexec.Describe(err)}
	}
	return watch.next()
}

// Usage is the size of a volume and its used space, in bytes. See [volume.Volume.Usage].
type Usage struct {
	Size           uint64
	Used, Reserved uint64 // zero if they cannot be read
	Indexed        bool   // the folders have an index
}

func readUsage(device string) (Usage, error) {
	d, err := volume.OpenDevice(device)
	if err != nil {
		return Usage{}, err
	}
	defer d.Close()
	v, err := volume.Read(d, d.SectorSize())
	if err != nil {
		return Usage{}, err
	}
	usage := Usage{Size: v.Size(), Indexed: v.Features.Has(volume.IncompatIndexedDirs)}
	usage.Used, usage.Reserved, _ = v.Usage(d) // the total size is useful even without them
	return usage, nil
}
