// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"os"
	"unsafe"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"golang.org/x/sys/unix"
)

const opOpen = "open"

// imageSectorSize is the sector size of an image file: the default of a loop device (drivers/block/loop.c).
const imageSectorSize = 512

// Open reads the volume on a block device or in an image file. It opens the path read-only for the
// duration of the call. It never waits for a lock or a lease, but a read from a missing disk blocks
// for as long as the kernel retries.
//
// The error is an *Error with the path. It wraps an error of Read or the device's errno. Reading a
// block device needs root or, by convention, membership in the group disk.
func Open(path string) (*Volume, error) {
	d, err := OpenDevice(path)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.volume()
}

// Device is a block device or an image file that is open for reading. Reads bypass the page cache,
// so other nodes' writes are visible at once. It implements io.ReaderAt.
type Device struct {
	file       *os.File
	sectorSize int
	size       int64 // in bytes
	direct     bool  // opened with O_DIRECT: buffer, offset and length must be aligned
}

// OpenDevice opens path read-only. Regular files, and devices whose driver does not support
// O_DIRECT, are read through the page cache.
//
// The error is an *Error that wraps the errno: ENOTBLK when path is neither a
// block device nor a regular file, ENOMEDIUM for an empty drive.
func OpenDevice(path string) (*Device, error) {
	// With O_NONBLOCK, opening an empty drive or a FIFO does not block.
	fd, err := patience.Uninterrupted(func() (int, error) {
		return unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	})
	if err != nil {
		return nil, &Error{Op: opOpen, Path: path, Block: NoBlock, Err: err}
	}
	d := &Device{}
	if err := d.prepare(fd, false); err != nil {
		unix.Close(fd)
		return nil, &Error{Op: opOpen, Path: path, Block: NoBlock, Err: err}
	}
	d.file = os.NewFile(uintptr(fd), path)
	return d, nil
}

// ReadFile reads the volume on a block device or in an image file that is already open. It is for
// callers that keep using the same descriptor. Other callers should use Open. For a block device it
// leaves O_DIRECT set.
//
// Reads from a block device always bypass the page cache. The cache keeps old data while any
// process has the device open, and another node may have formatted the disk since. If the driver
// does not support O_DIRECT, ReadFile fails with EINVAL. The error is an *Error.
func ReadFile(f *os.File) (*Volume, error) {
	d, err := FileDevice(f)
	if err != nil {
		return nil, err
	}
	return d.volume()
}

// volume reads the volume on the device.
func (d *Device) volume() (*Volume, error) {
	v, err := Read(d, d.sectorSize)
	if err == nil && v.Owner == "" {
		v.Owner, _, err = findReplica(d, int64(v.Size()), d.size)
	}
	if err != nil {
		return nil, withPath(err, d.file.Name())
	}
	v.Device = d.file.Name()
	return v, nil
}

// FileDevice returns a Device that reads f as ReadFile does. Closing f closes the Device.
func FileDevice(f *os.File) (*Device, error) {
	fail := func(err error) (*Device, error) {
		return nil, &Error{Op: "examine", Path: f.Name(), Block: NoBlock, Err: err}
	}
	raw, err := f.SyscallConn()
	if err != nil {
		return fail(err)
	}
	d := &Device{file: f}
	var failed error
	if err := raw.Control(func(fd uintptr) { failed = d.prepare(int(fd), true) }); err != nil {
		return fail(err)
	}
	if failed != nil {
		return fail(failed)
	}
	return d, nil
}

// prepare finds out what has been opened, and switches a block device to O_DIRECT. With
// needDirect, a block device that can only be read through the page cache is EINVAL.
func (d *Device) prepare(fd int, needDirect bool) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		d.sectorSize, d.size = imageSectorSize, st.Size
		return nil
	case unix.S_IFBLK: // continued below
	default:
		return unix.ENOTBLK
	}
	sector, err := unix.IoctlGetUint32(fd, unix.BLKSSZGET)
	if err != nil {
		return err
	}
	d.sectorSize = int(sector)
	if !hasMedium(fd) {
		return unix.ENOMEDIUM
	}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.BLKGETSIZE64, uintptr(unsafe.Pointer(&d.size)))
	if errno != 0 {
		return errno
	}
	// Use F_SETFL and not a second open, because the path may lead to another device by now.
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_DIRECT)
	if err != nil && needDirect {
		return unix.EINVAL
	}
	d.direct = err == nil
	return nil
}

// hasMedium returns false for an empty optical drive. With O_NONBLOCK, such a drive fails only at the first read,
// with EIO. Other drivers reject the ioctl.
//
// CDROM_DRIVE_STATUS in include/uapi/linux/cdrom.h.
func hasMedium(fd int) bool {
	const (
		cdromDriveStatus = 0x5326
		noDisc           = 1 // CDS_NO_DISC
		notReady         = 3 // CDS_DRIVE_NOT_READY; CDS_TRAY_OPEN lies between
	)
	status, err := unix.IoctlRetInt(fd, cdromDriveStatus)
	return err != nil || status < noDisc || status > notReady
}

// SectorSize returns the logical sector size in bytes; 512 for a file.
func (d *Device) SectorSize() int { return d.sectorSize }

// Close closes the device.
func (d *Device) Close() error { return d.file.Close() }

// ReadAt implements io.ReaderAt. The offset and length need not be aligned.
func (d *Device) ReadAt(p []byte, offset int64) (int, error) {
	if !d.direct {
		return d.file.ReadAt(p, offset)
	}
	// O_DIRECT reads only whole sectors. Read those that cover the range, and
	// copy the requested part.
	sector := int64(d.sectorSize)
	start := offset / sector * sector
	skip := int(offset - start)
	length := (skip + len(p) + d.sectorSize - 1) / d.sectorSize * d.sectorSize
	buffer := aligned(length, d.sectorSize)
	n, err := d.file.ReadAt(buffer, start)
	n = copy(p, buffer[min(skip, n):n])
	if n == len(p) {
		// An error beyond the requested range does not matter.
		err = nil
	}
	return n, err
}

// aligned returns length bytes whose address is a multiple of the memory page,
// which satisfies every driver's O_DIRECT. The heap does not move. open(2), "O_DIRECT".
func aligned(length, sectorSize int) []byte {
	align := max(os.Getpagesize(), sectorSize)
	b := make([]byte, length+align)
	shift := 0
	if rest := uintptr(unsafe.Pointer(unsafe.SliceData(b))) % uintptr(align); rest != 0 {
		shift = align - int(rest)
	}
	return b[shift : shift+length : shift+length]
}
