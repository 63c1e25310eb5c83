// SPDX-License-Identifier: Apache-2.0

package nbdclient

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Numbers of the transmission.
const (
	magicRequest = 0x25609513
	magicSimple  = 0x67446698
	commandRead  = 0
)

// Disk reads from an export. After each read the connection is in the same state as after
// Negotiate, so it can be passed to the kernel's driver.
type Disk struct {
	conn   io.ReadWriter
	export Export
	handle uint64 // the number of the last request, which its reply must repeat
}

// NewDisk returns a Disk for a connection on which Negotiate has succeeded.
func NewDisk(conn io.ReadWriter, e Export) *Disk { return &Disk{conn: conn, export: e} }

// ReadAt reads whole blocks and returns the requested part. It returns io.EOF if the range extends
// past the end of the disk.
func (d *Disk) ReadAt(p []byte, at int64) (int, error) {
	if at < 0 {
		return 0, errors.New("negative offset")
	}
	block := int64(max(d.export.MinBlock, 512))
	from, to := at/block*block, (at+int64(len(p))+block-1)/block*block
	if uint64(to) > d.export.Size {
		return 0, io.EOF
	}
	if len(p) == 0 {
		return 0, nil
	}
	data, err := d.read(from, int(to-from))
	if err != nil {
		return 0, fmt.Errorf("read %d bytes at %d: %w", to-from, from, err)
	}
	return copy(p, data[at-from:]), nil
}

// read sends one read request, and waits for its reply. The range must consist of whole blocks.
func (d *Disk) read(at int64, length int) ([]byte, error) {
	d.handle++
	request := make([]byte, 0, 28)
	request = binary.BigEndian.AppendUint32(request, magicRequest)
	request = binary.BigEndian.AppendUint32(request, commandRead) // no flags
	request = binary.BigEndian.AppendUint64(request, d.handle)
	request = binary.BigEndian.AppendUint64(request, uint64(at))
	request = binary.BigEndian.AppendUint32(request, uint32(length))
	if _, err := d.conn.Write(request); err != nil {
		return nil, err
	}
	var reply struct {
		Magic, Error uint32
		Handle       uint64
	}
	if err := binary.Read(d.conn, binary.BigEndian, &reply); err != nil {
		return nil, err
	}
	if reply.Magic != magicSimple || reply.Handle != d.handle {
		return nil, &Refused{"invalid NBD reply", ""}
	}
	if reply.Error != 0 {
		return nil, &Refused{fmt.Sprintf("the server answers with error %d", reply.Error), "see its log"}
	}
	data := make([]byte, length)
	_, err := io.ReadFull(d.conn, data)
	return data, err
}

// Probe reads the last block, because a disk can be smaller than its server reports.
func (d *Disk) Probe() error {
	block := int64(max(d.export.MinBlock, 512))
	last := int64(d.export.Size)/block*block - block
	if last < 0 {
		return &Refused{fmt.Sprintf("the server's disk of %d bytes is smaller than its blocks of %d", d.export.Size, block), ""}
	}
	if _, err := d.read(last, int(block)); err != nil {
		return fmt.Errorf("cannot read the last block of the server's disk: %w", err)
	}
	return nil
}
