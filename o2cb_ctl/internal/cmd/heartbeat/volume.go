// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func newVolume(env *front.Env) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "volume [DEVICE…]",
		Short: "Show OCFS2 volumes: UUID, label, cluster, heartbeat area",
		Long: `volume shows the OCFS2 volumes on the named devices or image files, or on all block
devices of this machine. It shows a multipath device or a mirror once, without its
parts. It writes nothing. To read a device you must be root or in the group disk.

Each node that mounts a volume needs one of its slots. volume warns if the cluster has
more nodes than that.

Exit status:
  0  all were read
  1  one could not be read; the others are shown`,
		Example: `  o2cb_ctl volume
  o2cb_ctl volume --json /dev/sdb1`,
		RunE: func(cmd *cobra.Command, devices []string) error {
			volumes, problems, err := child.Survey(cmd.Context(), env.Root, devices)
			if err != nil {
				return err
			}
			switch {
			case asJSON:
				err = cli.PrintJSON(env.Std.Out, describeAll(volumes))
			case len(volumes) > 0 || len(problems) == 0:
				err = printVolumes(env.Std.Out, volumes)
			}
			if file, _, err := conf.Load(env.FileName(nil)); err == nil {
				warnOfSlots(env.Std.Err, volumes, file.Clusters())
			}
			for _, v := range volumes {
				if err := child.CheckStack(env.Root, v); err != nil {
					cli.Refuse(env.Std.Err, "o2cb_ctl", "warning: "+err.Error(), 0)
				}
			}
			for _, problem := range problems {
				cli.Refuse(env.Std.Err, "o2cb_ctl", problem.Error(), 0)
			}
			if err == nil && len(problems) > 0 {
				return cli.ExitStatus(1)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// VolumeReport is what volume --json prints for each volume.
type VolumeReport struct {
	Device          string `json:"device"`
	UUID            string `json:"uuid"`
	Label           string `json:"label"`
	Stack           string `json:"stack"`
	Cluster         string `json:"cluster"`
	HeartbeatMode   string `json:"heartbeat_mode"`
	HeartbeatDevice bool   `json:"heartbeat_device"`
	LocalMount      bool   `json:"local_mount"`
	BlockSize       int    `json:"block_size"`
	ClusterSize     int    `json:"cluster_size"`
	Size            uint64 `json:"size"`
	Slots           int    `json:"slots"`
	BlockBytes      int    `json:"heartbeat_block_bytes"`
	StartBlock      uint64 `json:"heartbeat_start_block"`
	Blocks          int    `json:"heartbeat_blocks"`
}

func describeAll(volumes []*volume.Volume) []VolumeReport {
	reports := make([]VolumeReport, len(volumes))
	for i, v := range volumes {
		reports[i] = VolumeReport{
			Device: v.Device, UUID: v.UUID, Label: asText(v.Label),
			Stack: v.Stack, Cluster: asText(v.ClusterName), HeartbeatMode: heartbeatOf(v),
			HeartbeatDevice: v.HeartbeatDevice, LocalMount: v.LocalMount,
			BlockSize: v.BlockSize, ClusterSize: v.ClusterSize, Size: v.Size(), Slots: v.MaxSlots,
			BlockBytes: v.Area.BlockBytes, StartBlock: v.Area.StartBlock, Blocks: v.Area.Blocks,
		}
	}
	return reports
}

func printVolumes(out io.Writer, volumes []*volume.Volume) error {
	w := cli.NewTabWriter(out)
	fmt.Fprintln(w, "DEVICE\tUUID\tLABEL\tSTACK\tCLUSTER\tHEARTBEAT\tAREA\tSLOTS")
	for _, v := range volumes {
		fmt.Fprintf(w, "%s\t%s\t%q\t%s\t%s\t%s\t%d + %d × %d B\t%d\n",
			v.Device, v.UUID, v.Label, cli.Dash(v.Stack), cli.Visible(cli.Dash(v.ClusterName)), cli.Dash(heartbeatOf(v)),
			v.Area.StartBlock, v.Area.Blocks, v.Area.BlockBytes, v.MaxSlots)
	}
	return w.Flush()
}

// heartbeatOf returns the heartbeat mode of a volume. It is empty if the volume is not for an o2cb cluster,
// because no node writes heartbeats to such a volume.
func heartbeatOf(v *volume.Volume) string {
	if v.Stack != stack.Label {
		return ""
	}
	return string(v.HeartbeatMode())
}

// asText returns s, with escape sequences if it is not valid UTF-8. JSON would replace all invalid bytes with
// the same character, so that different labels would look alike.
func asText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return cli.Visible(s)
}
