// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// CheckVolume finds the volume that a source of fstab names on this machine, and makes the checks of a mount.
// While no cluster is online it only finds the volume. For the folder of a bind mount it returns nil, nil.
func CheckVolume(ctx context.Context, source string) (*volume.Volume, error) {
	v, err := FindSource(ctx, source)
	if v == nil || v.Stack != stack.Label {
		return v, err
	}
	err = CheckHeartbeat(ctx, "/", v.Device)
	if errors.Is(err, heartbeat.ErrNoCluster) || errors.Is(err, libo2cb.ErrNoCluster) {
		err = nil
	}
	return v, err
}

// FindSource finds the volume that a source of fstab names. For a folder it returns nil, nil.
func FindSource(ctx context.Context, source string) (*volume.Volume, error) {
	tag, value, _ := strings.Cut(source, "=")
	value = strings.Trim(value, `"'`)
	var devices []string // without any, all disks are read
	switch {
	case tag == "UUID", tag == "LABEL":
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
		if devices != nil || tag == "LABEL" && v.Label == value || tag == "UUID" && v.UUID == libo2cb.RegionTarget(value).Region {
			return v, nil
		}
	}
	if devices != nil {
		return nil, errors.Join(problems...)
	}
	return nil, fmt.Errorf("no disk that answers has a volume with %s; o2cb_ctl volume shows the volumes of this machine", source)
}
