// SPDX-License-Identifier: Apache-2.0

// Package driver attaches sockets to the kernel's nbd driver as disks, using netlink and sysfs.
//
// Callers must guard against two properties of the driver (drivers/block/nbd.c): it does not check
// the identity of the data, and it accepts a new size under a mounted file system.
package driver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mdlayher/genetlink"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
)

// Numbers of include/uapi/linux/nbd-netlink.h.
const (
	familyName = "nbd"
	deadGroup  = "nbd_mc_group"

	commandConnect     = 1
	commandDisconnect  = 2
	commandReconfigure = 3

	attributeIndex       = 1
	attributeSize        = 2
	attributeBlock       = 3
	attributeTimeout     = 4
	attributeServerFlags = 5
	attributeSockets     = 7
	attributeDeadTimeout = 8
	attributeBackend     = 10

	// The nested attributes within attributeSockets: NBD_SOCK_ITEM and NBD_SOCK_FD.
	socketItem = 1
	socketFD   = 1
)

// deadTimeout is how long the driver keeps requests while there is no connection. It should be endless, but the
// driver converts it to jiffies: the largest number would overflow, and requests would fail at once.
func deadTimeout() time.Duration {
	if strconv.IntSize == 32 {
		return 20 * 24 * time.Hour
	}
	return 10 * 365 * 24 * time.Hour
}

// ErrMissing means that the kernel has no nbd driver.
var ErrMissing = errors.New("this kernel has no nbd driver: install the modules package of the running kernel (linux-image-… of Debian, kernel-modules-extra of Fedora), or type modprobe nbd to see why")

// Driver is a connection to the kernel's nbd driver. It is safe for concurrent use, because the
// kernel serializes the commands.
type Driver struct {
	mu     sync.Mutex // held during a command on conn
	conn   *genetlink.Conn
	dead   *genetlink.Conn // receives the notifications of dead connections
	family genetlink.Family
}

// Open connects to the driver. Newer kernels load it on demand.
func Open() (*Driver, error) {
	conn, err := genetlink.Dial(nil)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	family, err := conn.GetFamily(familyName)
	if err != nil {
		_ = conn.Close()
		if errors.Is(err, fs.ErrNotExist) {
			return nil, ErrMissing
		}
		return nil, fmt.Errorf("find the nbd driver: %w", err)
	}
	dead, err := subscribe(family)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &Driver{conn: conn, dead: dead, family: family}, nil
}

// Close closes the connection and interrupts Dead. All disks stay attached.
func (d *Driver) Close() error { return errors.Join(d.conn.Close(), d.dead.Close()) }

// Disk holds the parameters of a new disk.
type Disk struct {
	Index   int           // N of /dev/nbdN
	Size    uint64        // bytes
	Block   uint32        // bytes
	Flags   uint16        // the server's flags
	Timeout time.Duration // the time until a request is resent
	Backend string        // an identifier that the kernel compares in Reconnect
}

// Connect attaches a socket as a disk. The kernel keeps its own reference to the socket.
func (d *Driver) Connect(disk Disk, socket int) error {
	return d.execute("attach", disk.Index, commandConnect, func(a *netlink.AttributeEncoder) {
		a.Uint64(attributeSize, disk.Size)
		a.Uint64(attributeBlock, uint64(disk.Block))
		a.Uint64(attributeTimeout, uint64(disk.Timeout/time.Second))
		a.Uint64(attributeDeadTimeout, uint64(deadTimeout()/time.Second))
		a.Uint64(attributeServerFlags, uint64(disk.Flags))
		a.String(attributeBackend, disk.Backend)
		encodeSocket(a, socket)
	})
}

// Reconnect replaces the socket of a disk. It also returns nil if the kernel ignored the new socket
// because the old one is still alive.
//
// It never sends a size. The kernel would change the size under a mounted file system, and could
// deadlock on requests that are waiting for the socket.
func (d *Driver) Reconnect(index int, backend string, socket int) error {
	return d.execute("reattach", index, commandReconfigure, func(a *netlink.AttributeEncoder) {
		a.String(attributeBackend, backend)
		encodeSocket(a, socket)
	})
}

// Disconnect detaches a disk. Pending requests fail with an I/O error.
func (d *Driver) Disconnect(index int) error {
	return d.execute("detach", index, commandDisconnect, func(*netlink.AttributeEncoder) {})
}

// encodeSocket adds the list of a disk's sockets, with one entry.
func encodeSocket(a *netlink.AttributeEncoder, socket int) {
	a.Nested(attributeSockets, func(list *netlink.AttributeEncoder) error {
		list.Nested(socketItem, func(item *netlink.AttributeEncoder) error {
			item.Uint32(socketFD, uint32(socket))
			return nil
		})
		return nil
	})
}

// execute sends a command for the device with an index, and waits for its result. fill adds the command's other
// attributes, and what names the operation in an error.
func (d *Driver) execute(what string, index int, command uint8, fill func(*netlink.AttributeEncoder)) error {
	a := netlink.NewAttributeEncoder()
	a.Uint32(attributeIndex, uint32(index))
	fill(a)
	data, err := a.Encode()
	if err != nil {
		return err
	}
	flags := netlink.Request
	if command != commandConnect { // a connect has a reply, so it needs no acknowledgement
		flags |= netlink.Acknowledge
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, err = d.conn.Execute(genetlink.Message{Header: genetlink.Header{Command: command, Version: d.family.Version}, Data: data},
		d.family.ID, flags)
	if err != nil {
		return &Error{Op: what, Index: index, Err: err}
	}
	return nil
}

// Error records a command that the kernel refused.
type Error struct {
	Op    string
	Index int
	Err   error
}

// Error returns operation, device and cause.
func (e *Error) Error() string {
	message := fmt.Sprintf("%s /dev/nbd%d: %v", e.Op, e.Index, e.Err)
	switch {
	case errors.Is(e.Err, unix.EPERM):
		message += ": run it as root"
	case errors.Is(e.Err, unix.EBUSY):
		message += ": another program has attached or opened the device"
	}
	return message
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// subscribe joins the multicast group in which the driver reports dead connections.
func subscribe(family genetlink.Family) (*genetlink.Conn, error) {
	at := slices.IndexFunc(family.Groups, func(g genetlink.MulticastGroup) bool { return g.Name == deadGroup })
	if at < 0 {
		return nil, fmt.Errorf("the nbd driver has no group %s", deadGroup)
	}
	conn, err := genetlink.Dial(nil)
	if err != nil {
		return nil, fmt.Errorf("open netlink: %w", err)
	}
	if err := conn.JoinGroup(family.Groups[at].ID); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot receive events from the nbd driver: %w", err), conn.Close())
	}
	return conn, nil
}

// Dead waits until the connection of a disk fails, and returns the disk's index. It returns an
// error after Close, and if notifications were lost.
func (d *Driver) Dead() (int, error) {
	for {
		messages, _, err := d.dead.Receive()
		if err != nil {
			return 0, err
		}
		for _, m := range messages {
			a, err := netlink.NewAttributeDecoder(m.Data)
			if err != nil {
				continue
			}
			for a.Next() {
				if a.Type() == attributeIndex {
					return int(a.Uint32()), nil
				}
			}
		}
	}
}

// Backend returns the identifier with which a disk was attached, and reports whether it is
// attached. The root is / except in tests. Backend reads only sysfs, because a disk without a
// connection would block.
func Backend(root string, index int) (backend string, attached bool, err error) {
	dir := sysfsDir(root, index)
	// The file pid exists only while a disk is attached.
	if _, err := os.Stat(filepath.Join(dir, "pid")); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return "", false, nil
		}
		return "", false, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "backend"))
	if errors.Is(err, fs.ErrNotExist) { // another program has attached it without one
		return "", true, nil
	}
	return strings.TrimSpace(string(text)), true, err
}

// Waiting returns the number of the disk's pending requests.
func Waiting(root string, index int) (int, error) {
	text, err := os.ReadFile(filepath.Join(sysfsDir(root, index), "inflight"))
	if err != nil {
		return 0, err
	}
	sum := 0
	for field := range strings.FieldsSeq(string(text)) {
		n, err := strconv.Atoi(field)
		if err != nil {
			return 0, fmt.Errorf("requests of nbd%d: %w", index, err)
		}
		sum += n
	}
	return sum, nil
}

// Largest returns the maximum size of the disk's requests in bytes, or 0 if the device does not exist yet.
func Largest(root string, index int) (int, error) {
	text, err := os.ReadFile(maxSectorsFile(root, index))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0, fmt.Errorf("the largest request of nbd%d: %w", index, err)
	}
	return n << 10, nil // the file counts KiB
}

// Limit makes the kernel split requests that are larger than bytes. The driver does not know the
// server's limit, and a larger request would fail with an I/O error.
func Limit(root string, index, bytes int) error {
	return os.WriteFile(maxSectorsFile(root, index), fmt.Appendln(nil, bytes>>10), 0o644)
}

func maxSectorsFile(root string, index int) string {
	return filepath.Join(sysfsDir(root, index), "queue/max_sectors_kb")
}

// sysfsDir returns the folder of a device. This package reads the files in it directly, because the methods of
// blockdev.Device treat an unreadable file as absent. A failed read must not look like a detached disk.
func sysfsDir(root string, index int) string {
	return string(blockdev.WholeDisk(root, fmt.Sprintf("nbd%d", index)))
}
