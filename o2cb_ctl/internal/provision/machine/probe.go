// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Before init erases a disk, it proves that all nodes see the same one. One node writes a random text, the probe, into
// one block. The others read that block, and the first node then restores its old content. Between the nodes, the
// steps are called "mark" and "read-mark".

// probeOffset is where a disk is written to find out whether others see the same disk. mkfs.ocfs2
// overwrites this place anyway.
const probeOffset = 1 << 20

const probeSize = 4096

// WriteProbe writes a text to the disk, and returns the old content of the block for Restore. It refuses a disk that is in
// use.
func (m *Machine) WriteProbe(ctx context.Context, probe Probe) (before []byte, err error) {
	d, err := m.inspectUnused(ctx, probe.Disk)
	if err != nil {
		return nil, err
	}
	if probe.EmptyFor != "" && !d.IsEmpty(probe.EmptyFor) {
		return nil, errors.New(probe.Disk + " was not erased: it is no longer empty")
	}
	err = withBlock(m.path(probe.Disk), unix.O_RDWR|unix.O_EXCL|unix.O_SYNC, func(fd int, block []byte) error {
		before = bytes.Clone(block)
		clear(block)
		copy(block, probe.Text)
		return write(fd, block)
	})
	// EBADE is the kernel's error for a reservation conflict.
	if errors.Is(err, unix.EBADE) {
		err = fmt.Errorf("%w: the disk is reserved, and this machine has no key; see o2cb_ctl fence --disk %s and o2cb_ctl fence --help",
			err, probe.Disk)
	}
	return before, err
}

// Restore writes back what was there before WriteProbe.
func (m *Machine) Restore(_ context.Context, probe Probe) error {
	if len(probe.Before) != probeSize {
		return fmt.Errorf("%d bytes to write back, not %d", len(probe.Before), probeSize)
	}
	return withBlock(m.path(probe.Disk), unix.O_RDWR|unix.O_EXCL|unix.O_SYNC, func(fd int, block []byte) error {
		copy(block, probe.Before)
		return write(fd, block)
	})
}

// ReadProbe returns the text that WriteProbe has written, on this machine or another one.
func (m *Machine) ReadProbe(_ context.Context, disk string) (text string, err error) {
	err = withBlock(m.path(disk), unix.O_RDONLY, func(_ int, block []byte) error {
		found, _, _ := bytes.Cut(block, []byte{0})
		text = string(found)
		return nil
	})
	return text, err
}

func write(fd int, block []byte) error {
	n, err := unix.Pwrite(fd, block, probeOffset)
	if err == nil && n != len(block) {
		err = unix.EIO
	}
	return err
}

// withBlock opens the disk with flags, reads the block of the probe, and passes it to do. It bypasses the page cache,
// which would not show the write of another machine.
func withBlock(disk string, flags int, do func(fd int, block []byte) error) error {
	if info, err := os.Stat(disk); err != nil || !info.Mode().IsRegular() { // not every file system allows O_DIRECT for a regular file
		flags |= unix.O_DIRECT
	}
	fd, err := unix.Open(disk, flags|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("%s: %w", disk, err)
	}
	defer unix.Close(fd)
	// O_DIRECT needs whole pages.
	block, err := unix.Mmap(-1, 0, probeSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(block) }()
	n, err := unix.Pread(fd, block, probeOffset)
	if err == nil && n != len(block) {
		err = fmt.Errorf("the disk is smaller than %d bytes", probeOffset+probeSize)
	}
	if err == nil {
		err = do(fd, block)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", disk, err)
	}
	return nil
}
