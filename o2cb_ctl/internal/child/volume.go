// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// surveyVolumes is the job of Survey.
const surveyVolumes = "o2cb_ctl survey-volumes"

func init() {
	register(surveyVolumes, func(ctx context.Context, root string, devices []string) (surveyed, error) {
		volumes, problems, err := readVolumes(ctx, root, devices)
		answer := answerOf(volumes)
		for _, p := range problems {
			answer.Problems = append(answer.Problems, reexec.Describe(p, Reasons()...))
		}
		return answer, err
	})
}

// surveyed is the answer of the process that reads volumes.
type surveyed struct {
	Volumes  []*volume.Volume
	Labels   [][]byte // the label of each volume, because a JSON string cannot carry invalid UTF-8
	Problems []reexec.Failure
}

// relabel restores the exact labels of the volumes after the answer was decoded.
func (a *surveyed) relabel() {
	for i, label := range a.Labels[:min(len(a.Labels), len(a.Volumes))] {
		a.Volumes[i].Label = string(label)
	}
}

func answerOf(volumes []*volume.Volume) surveyed {
	a := surveyed{Volumes: volumes}
	for _, v := range volumes {
		a.Labels = append(a.Labels, []byte(v.Label))
	}
	return a
}

// readVolumes reads the named devices, or finds all volumes, and returns what could
// be read and why the rest could not.
func readVolumes(ctx context.Context, root string, devices []string) ([]*volume.Volume, []error, error) {
	if len(devices) == 0 {
		survey, err := volume.Scan(ctx, root)
		if err != nil {
			return nil, nil, err
		}
		return survey.Volumes, survey.Problems, nil
	}
	var volumes []*volume.Volume
	var problems []error
	for _, device := range devices {
		v, err := openPatiently(libo2cb.DeviceTarget(device).Below(root).Device)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; o2cb_ctl volume shows all volumes of this machine", err)
		}
		if err != nil {
			problems = append(problems, err)
			continue
		}
		volumes = append(volumes, v)
	}
	return volumes, problems, nil
}

// openPatiently is [volume.Open] for a disk that may hang. It abandons the read after volume.Patience.
func openPatiently(device string) (*volume.Volume, error) {
	return patience.AbandonAfter(context.Background(), volume.Patience, noAnswerError(device), func() (*volume.Volume, error) {
		return volume.Open(device)
	})
}

// noAnswerError returns the error for a disk that does not answer.
func noAnswerError(device string) error {
	return &volume.Error{
		Op:    "read",
		Path:  device,
		Block: volume.NoBlock,
		Found: "the disk does not answer",
		Err:   unix.ETIMEDOUT,
	}
}

// Survey reads the named devices, or finds all volumes, in a child process. It returns
// what could be read and why the rest could not.
func Survey(ctx context.Context, root string, devices []string) (volumes []*volume.Volume, problems []error, err error) {
	a, err := ask[surveyed](ctx, "read volumes", surveyVolumes, root, devices)
	if err != nil {
		return nil, nil, err
	}
	a.relabel()
	for _, p := range a.Problems {
		problems = append(problems, p.Err(Reasons()...))
	}
	return a.Volumes, problems, nil
}

// CheckResponds fails if a disk does not respond. A process that opened such a disk would hang
// while it holds its locks.
func CheckResponds(ctx context.Context, device string) error {
	_, problems, err := Survey(ctx, "/", []string{device})
	for _, p := range problems {
		if errors.Is(p, unix.ETIMEDOUT) {
			return noAnswerError(device)
		}
	}
	if err != nil {
		return err
	}
	return context.Cause(ctx) // an answer can arrive together with an interruption, which must still end the command
}

// readVolume is the job of ReadVolume.
const readVolume = "o2cb_ctl read-volume"

// readLimit is how long status waits for a superblock.
const readLimit = 2 * time.Second

func init() {
	register(readVolume, func(ctx context.Context, _ string, devices []string) (*volume.Volume, error) {
		// The lock lets at most one process block on a disk. Only root can take it, so other users read without it.
		ctx, stop := context.WithTimeout(ctx, readLimit)
		defer stop()
		if turn, err := beat.TakeTurn(ctx, superblockTurn("/", devices[0])); err == nil {
			defer turn.Close()
		} else if ctx.Err() != nil {
			return nil, err
		}
		return volume.Open(devices[0])
	})
}

// ReadVolume reads a volume in a child process. It waits for a disk that hangs until ctx ends.
func ReadVolume(ctx context.Context, device string) (*volume.Volume, error) {
	return ask[*volume.Volume](ctx, "read "+device, readVolume, "/", []string{device})
}

// HeartbeatingNodes is [beat.Beating] for a volume whose heartbeat need not run here.
func HeartbeatingNodes(ctx context.Context, v *volume.Volume) ([]int, error) {
	return beat.Beating(ctx, beat.ReaderCommand(v.Device, v.UUID))
}

// CheckVolume finds the volume that the first field of a line of fstab names on this machine, and makes the checks
// that a mount would make. While no cluster is online it only finds the volume. For the folder of a bind mount it
// returns nil, nil.
func CheckVolume(ctx context.Context, source string) (*volume.Volume, error) {
	v, err := FindSource(ctx, source)
	if v == nil {
		return nil, err
	}
	if v.Stack != stack.Label {
		return v, CheckStack("/", v)
	}
	err = CheckHeartbeat(ctx, "/", v.Device)
	if errors.Is(err, heartbeat.ErrNoCluster) || errors.Is(err, libo2cb.ErrNoCluster) {
		err = nil
	}
	return v, err
}

// CheckStack refuses a volume of another cluster stack, unless only that stack runs on the machine at root. The
// mount.ocfs2 of ocfs2-tools would switch the kernel to that stack before it fails, also while our cluster is online.
func CheckStack(root string, v *volume.Volume) error {
	if v.LocalMount || v.Stack == stack.Label {
		return nil
	}
	if online, _ := libo2cb.Watched(); online == nil && pacemaker.LockManagerRuns(root) {
		return nil
	}
	return fmt.Errorf("%s: %w: %q; %s", v.Device, heartbeat.ErrStack, v.Stack, pacemaker.ConvertVolume(v.Device))
}

// FindSource finds the volume that a source of fstab names. For a folder it returns nil, nil.
func FindSource(ctx context.Context, source string) (*volume.Volume, error) {
	tag, value, _ := strings.Cut(source, "=")
	value = strings.Trim(value, `"'`)
	var devices []string // without any, all disks are read
	switch {
	case tag == "UUID", tag == "LABEL":
		// Search all disks for the volume.
	case tag == "PARTUUID", tag == "PARTLABEL":
		devices = []string{"/dev/disk/by-" + strings.ToLower(tag) + "/" + value}
	case strings.HasPrefix(source, "/dev/"):
		devices = []string{source}
	default:
		return nil, nil
	}
	if os.Geteuid() != 0 {
		return nil, unix.EACCES
	}
	volumes, problems, err := Survey(ctx, "/", devices)
	if err != nil {
		return nil, err
	}
	for _, v := range volumes {
		hasLabel := tag == "LABEL" && v.Label == value
		hasUUID := tag == "UUID" && v.UUID == libo2cb.RegionTarget(value).Region
		if devices != nil || hasLabel || hasUUID {
			return v, nil
		}
	}
	if devices != nil {
		return nil, errors.Join(problems...)
	}
	return nil, fmt.Errorf("no disk that answers has a volume with %s; o2cb_ctl volume shows the volumes of this machine", source)
}

// Responding returns a target in the form that the methods of a Manager take. If the target is a device, Responding
// fails unless the device responds.
func Responding(ctx context.Context, target libo2cb.Target) (string, error) {
	if target.Device == "" {
		return target.Region, nil
	}
	return target.String(), CheckResponds(ctx, target.Device)
}

// RegionOn returns the name of the region of a target. If the target is a device, RegionOn first checks that it
// responds. Call it before taking any lock.
func RegionOn(ctx context.Context, target libo2cb.Target) (string, error) {
	if target.Device == "" {
		return target.Region, nil
	}
	if err := CheckResponds(ctx, target.Device); err != nil {
		return "", err
	}
	return libo2cb.RegionOf(target.Device)
}
