// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file makes the kernel flush the write cache of a disk that it has found while the disk was reserved. Such a disk
// may refuse MODE SENSE to a machine without a key. Linux then assumes that it has no cache, and sends no flushes
// (sd_read_cache_type in drivers/scsi/sd.c). A power cut of the disk would lose synced writes.

// restoreFlushes corrects the cache mode of the paths that have just been registered. It waits for pathLimit at most.
// The disk need not be reserved now, because the reservation may have ended since the boot.
func (d *Disk) restoreFlushes(registered []string) {
	_, _ = patience.AbandonAfter(context.Background(), pathLimit, os.ErrDeadlineExceeded, func() (struct{}, error) {
		for _, p := range d.paths {
			if !slices.Contains(registered, p.id) {
				continue
			}
			k, isKernelPath := p.commands.(kernelPath)
			// A rescan that fails sets the size of the disk to 0. So only a path with the wrong mode gets one.
			if !isKernelPath || !k.assumesNoCache() || !k.reportsCache() {
				continue
			}
			if err := k.rescan(d.root); err != nil {
				klog.Warn(d.root, fmt.Sprintf("o2cb: the write cache of %s is not flushed: %v", d.Name, err))
			}
		}
		return struct{}{}, nil
	})
}

// assumesNoCache reports whether the SCSI driver takes the disk for one without a write cache.
func (p kernelPath) assumesNoCache() bool {
	files, _ := filepath.Glob(string(p.sysfs) + "/device/scsi_disk/*/cache_type")
	if len(files) == 0 {
		return false
	}
	mode, _ := smallfile.Read(files[0])
	return mode == "write through" || mode == "none"
}

// The command MODE SENSE (10) is in SPC-4, and the caching page in SCSI Block Commands (SBC-3).
const (
	scsiModeSense     = 0x5a
	scsiNoDescriptors = 0x08 // DBD
	scsiCachingPage   = 0x08
	scsiModeHeader    = 8
)

// reportsCache asks the disk whether its write cache is enabled.
func (p kernelPath) reportsCache() bool {
	const room = 64
	var answer []byte
	_ = p.open(func(fd int) (err error) {
		answer, err = askSCSI(fd, []byte{scsiModeSense, scsiNoDescriptors, scsiCachingPage, 0, 0, 0, 0, 0, room, 0}, room)
		return err
	})
	return cacheEnabled(answer)
}

// cacheEnabled reads the bit WCE in the answer to MODE SENSE.
func cacheEnabled(answer []byte) bool {
	const pageMask, enabled = 0x3f, 0x04
	if len(answer) < scsiModeHeader {
		return false
	}
	descriptors := int(binary.BigEndian.Uint16(answer[6:])) // a disk may send them all the same
	page := answer[min(scsiModeHeader+descriptors, len(answer)):]
	return len(page) > 2 && page[0]&pageMask == scsiCachingPage && page[2]&enabled != 0
}

// rescan makes the kernel read the cache mode again, and passes that on to the devices above the path.
func (p kernelPath) rescan(root string) error {
	if err := smallfile.Set(string(p.sysfs)+"/device/rescan", "1"); err != nil {
		return err
	}
	// The administrator can override the mode.
	if !p.sysfs.HasWriteCache() {
		return nil
	}
	for _, name := range devicesAbove(root, p.name) {
		if above := blockdev.ByName(root, name); above.Has("dm") && !above.HasWriteCache() {
			if err := reloadTable(above.MapperName()); err != nil {
				return fmt.Errorf("reload the table of %s: %w; deactivate that device, and activate it again", above.MapperName(), err)
			}
		}
	}
	return nil
}

// reloadTable loads the table of a mapped device again, because only that makes it inherit the cache mode of its parts
// (dm_table_set_restrictions in drivers/md/dm-table.c). "lvchange --refresh" would skip a table that has not changed.
func reloadTable(name string) error {
	table, err := dmsetup("", "table", name)
	if err != nil {
		return err
	}
	if !isReloadable(table) {
		return fmt.Errorf("its type is not one of %s", strings.Join(reloadableTargets, ", "))
	}
	if _, err := dmsetup(table, "load", name); err != nil {
		return err
	}
	// A mounted volume need not be frozen for this. With --noflush, Linux 7.2 would keep the old cache mode.
	_, err = dmsetup("", "resume", "--nolockfs", name)
	return err
}

// reloadableTargets are those whose table dmsetup prints completely. For an encrypted device, it prints zeros in place
// of the key, and loading those would destroy the data.
var reloadableTargets = []string{"linear", "striped", "multipath"}

func isReloadable(table string) bool {
	for line := range strings.Lines(table) {
		fields := strings.Fields(line) // the start, the length, the target and its arguments
		if len(fields) < 3 || !slices.Contains(reloadableTargets, fields[2]) {
			return false
		}
	}
	return table != ""
}

func dmsetup(input string, arguments ...string) (string, error) {
	program, err := exec.LookPath("dmsetup")
	if err != nil {
		program = "/sbin/dmsetup" // mount(8) passes no PATH
	}
	command := exec.Command(program, arguments...)
	command.Stdin = strings.NewReader(input)
	out, err := command.Output()
	return string(out), err
}
