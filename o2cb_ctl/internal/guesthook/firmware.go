// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
)

// This file keeps the firmware state of a guest, which is its TPM and its UEFI variables, available to all hosts.
//
// The state stays in the host's own files, and the holder writes copies to the volumes. The files cannot simply
// live on a volume: libvirt then refuses to migrate a guest with swtpm 0.7, and libvirt 9.0 deletes the state after
// a failed migration. A migration carries the state in QEMU's stream.

// restoreFirmware gives this host the state with which the guest last ran. For a migration, QEMU does that. In both
// cases restoreFirmware first makes a backup of any content that would otherwise be lost. The caller has locked the
// guest.
func (k *holder) restoreFirmware(m mode) error {
	here := k.host.Name()
	for _, file := range k.Set.Domain.Firmware {
		if err := k.restoreFirmwareFile(file, here, m); err != nil {
			return err
		}
	}
	return nil
}

// restoreFirmwareFile is restoreFirmware for one file. here is the name of this host.
func (k *holder) restoreFirmwareFile(file, here string, m mode) error {
	d := k.Set.Domain
	// saved is the current copy on the volumes, or nil. author is the host that has written it.
	saved, author, err := k.host.SavedFirmware(d, file)
	if err != nil && m == starting {
		return err
	}
	path := k.host.path(file)
	local, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	shared, _ := k.host.Locate([]guestlock.Image{{File: file}}) // an error leads only to a needless copy
	// The host's file is up to date if it is on OCFS2 itself, or if the guest starts and no other host has made
	// the last copy.
	startsWithOwnState := m == starting && (author == here || saved == nil)
	localIsCurrent := len(local) > 0 && (len(shared) > 0 || startsWithOwnState)
	ownCopy := k.Set.volumes()[0].Path(d.UUID, guestlock.FirmwareCopy(here, file))
	supersedesCopy := localIsCurrent && !bytes.Equal(local, saved)
	// Back up the copy if the holder may soon replace it with other content. That also applies to a migration
	// from a host with an older hook: such a hook restores nothing, so the guest may arrive with a blank TPM.
	if supersedesCopy || (m == incoming && !k.lastIsRecorded()) {
		if err := k.keep(ownCopy, saved, "the copy of "+file); err != nil {
			return err
		}
	}
	if localIsCurrent || bytes.Equal(local, saved) {
		return nil
	}
	// The host's file is about to be replaced. Back it up, unless this host's copy on the volume has the same
	// content.
	if old, _ := guestlock.ReadOwned(ownCopy); !bytes.Equal(old, local) {
		if err := k.keep(ownCopy, local, file); err != nil {
			return err
		}
	}
	if m == incoming {
		return nil // QEMU brings the state
	}
	dir := filepath.Dir(path)
	if err := errors.Join(os.MkdirAll(dir, 0o711), commit(path, saved)); err != nil {
		return err
	}
	if info, err := os.Stat(dir); err == nil { // libvirt changes the owner only with dynamic_ownership
		owner := info.Sys().(*syscall.Stat_t)
		_ = os.Lchown(path, int(owner.Uid), int(owner.Gid))
	}
	return nil
}

// keep makes a backup of state that is about to be replaced. The backup's path is name, followed by a checksum of
// the content. what names the state in the log.
func (k *holder) keep(name string, content []byte, what string) error {
	if len(content) == 0 {
		return nil
	}
	name += fmt.Sprintf(".%08x", crc32.ChecksumIEEE(content))
	k.log(fmt.Sprintf("has a different state than %s, whose content is kept in %s", what, name))
	return commit(name, content)
}

func commit(path string, content []byte) error {
	return smallfile.Commit(path, filepath.Dir(path), content, 0o600)
}

// saveFirmware copies the state to the volumes if it has changed.
func (k *holder) saveFirmware() {
	d := k.Set.Domain
	if len(d.Firmware) == 0 || !k.hasFirmware() {
		return
	}
	// version changes whenever a file is written or the guest's volumes change.
	version := fmt.Sprint(k.Set.volumes())
	for _, file := range d.Firmware {
		if info, err := os.Stat(k.host.path(file)); err == nil {
			version += fmt.Sprint(" ", info.ModTime().UnixNano())
		}
	}
	// Each version is copied twice, because a write during the first copy may have left the file's time as it was.
	if version == k.firmware.saved[0] && version == k.firmware.saved[1] {
		return
	}
	err := k.copyFirmware()
	if err == nil {
		k.firmware.saved = [2]string{version, k.firmware.saved[0]}
	} else if !k.firmware.failed {
		k.log("cannot copy its TPM or its UEFI variables to the volume: " + err.Error())
	}
	k.firmware.failed = err != nil
}

// firmwareState is what a holder remembers between calls of saveFirmware.
type firmwareState struct {
	current bool      // this host's files have the guest's state
	saved   [2]string // the versions at the last two copies
	failed  bool      // the last copy has failed, and that was logged
}

// hasFirmware reports whether this host's files have the guest's state. The destination of a migration has blank ones until
// the guest runs there. It also waits until the source has made its last copy.
func (k *holder) hasFirmware() bool {
	if !k.firmware.current {
		if live, err := k.host.Live(k.Set.Domain.Name); err == nil && live.Running && k.QEMU.Alive() {
			others, err := k.Set.otherHosts()
			k.firmware.current = err == nil && len(others) == 0
		}
	}
	return k.firmware.current
}

// copyFirmware writes this host's copies to the volumes, and then names this host as the one whose copies are
// current.
func (k *holder) copyFirmware() error {
	d, here := k.Set.Domain, k.host.Name()
	volumes := k.Set.volumes()
	all, _ := k.host.Volumes() // the guest's own volumes are enough for a failover
	// Also update the volumes that the guest has used before, because its images can return there.
	for _, v := range all {
		_, err := os.Lstat(v.Path(d.UUID, guestlock.FirmwareHost))
		isFormerVolume := err == nil && !slices.Contains(volumes, v)
		if isFormerVolume && !v.ReadOnly && trust.Check(v.Path(d.UUID)) == nil {
			volumes = append(volumes, v)
		}
	}
	update := func(name string, content []byte) error {
		for _, v := range volumes {
			if old, _ := guestlock.ReadOwned(v.Path(d.UUID, name)); !bytes.Equal(old, content) {
				if err := commit(v.Path(d.UUID, name), content); err != nil {
					return err
				}
			}
		}
		return nil
	}
	for _, file := range d.Firmware {
		content, err := readSynced(k.host.path(file))
		if errors.Is(err, fs.ErrNotExist) {
			content, err = os.ReadFile(k.host.rescuePath(d.UUID, file))
		}
		if len(content) > 0 && err == nil {
			err = update(guestlock.FirmwareCopy(here, file), content)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return update(guestlock.FirmwareHost, []byte(here+"\n"))
}

// tpmDir has the TPMs that libvirt deletes with a transient guest.
const tpmDir = "/var/lib/libvirt/swtpm"

// rescueTPM keeps the guest's TPM for a holder that still waits for the volume. Otherwise libvirt could delete the
// TPM before the holder has copied its last state.
func (h Host) rescueTPM(d guestlock.Domain) error {
	for _, file := range d.Firmware {
		if !procfs.Within(file, tpmDir) {
			continue // it stays, and may be on the volume that hangs
		}
		content, err := os.ReadFile(h.path(file))
		if err == nil {
			err = smallfile.Write(h.rescuePath(d.UUID, file), content, 0o600)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (h Host) rescuePath(uuid, file string) string {
	return h.statePath(uuid, ".tpm."+filepath.Base(file))
}

// removeRescuedTPM removes the files of rescueTPM.
func (h Host) removeRescuedTPM(d guestlock.Domain) {
	for _, file := range d.Firmware {
		_ = os.Remove(h.rescuePath(d.UUID, file))
	}
}

// readSynced reads a file that another process writes. It also syncs the file, which neither swtpm nor QEMU does:
// after a power cut it must not be older than its copy.
func readSynced(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	// The firmware writes a variable byte by byte. Wait for a pause, so that the next boot need not repair the copy.
	for tries, previous := 10, []byte(nil); tries > 0 && err == nil && !bytes.Equal(content, previous); tries-- {
		time.Sleep(100 * time.Millisecond)
		previous = content
		content, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, err
	}
	return content, errors.Join(smallfile.SyncDirectory(path), smallfile.SyncDirectory(filepath.Dir(path))) // it syncs a file too
}
