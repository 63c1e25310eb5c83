// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// findJob reads all disks. A process that has read a hung disk cannot exit.
const findJob = "o2cb_ctl find-volumes"

// findRequest is the input of findJob.
type findRequest struct {
	Root  string
	UUIDs []string
}

func init() {
	reexec.Register(findJob, func([]string) error {
		return serve(func(r findRequest, _ *os.File, _ func(reply)) reply {
			volumes, err := volume.FindAll(context.Background(), r.Root, r.UUIDs)
			results := make([]heartbeat.Result, len(volumes))
			for i, v := range volumes {
				results[i].Volume = v
			}
			return lastReply(results, err)
		})
	})
}

// FindVolumes is [volume.FindAll] in a child process.
func FindVolumes(ctx context.Context, root string, uuids []string) (volumes []*volume.Volume, err error) {
	if len(uuids) == 0 {
		return nil, nil
	}
	if reexec.MoreRights() {
		return volume.FindAll(ctx, root, uuids) // A set-user-ID program runs no jobs.
	}
	stream, err := begin(ctx, reexec.Command(findJob), findRequest{Root: root, UUIDs: uuids})
	if err != nil {
		return nil, fmt.Errorf("look for volumes: %w", err)
	}
	defer stream.Kill()
	var last reply
	if err := stream.Next(ctx, &last); err != nil {
		return nil, fmt.Errorf("look for volumes: the process gave no answer: %w", cmp.Or(ctx.Err(), err))
	}
	results, err := last.outcome(ctx)
	for _, r := range results {
		volumes = append(volumes, r.Volume)
	}
	return volumes, err
}
