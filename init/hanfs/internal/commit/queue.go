// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// These are from linux/netfilter/nfnetlink_queue.h.
const (
	msgPacket       = 0
	msgConfig       = 2
	msgBatchVerdict = 3

	configCommand = 1
	configParams  = 2
	configLength  = 3
	configMask    = 4
	configFlags   = 5

	commandBind   = 1
	copyMetadata  = 1
	flagGSO       = 4
	packetHeader  = 1
	verdictHeader = 2
	verdictAccept = 1
)

// queueLength is the most packets that wait. The kernel drops further ones, and TCP sends them again.
const queueLength = 8192

// queue is a queue of netfilter. It gets the numbers of the packets, but not their content.
type queue struct {
	fd     int
	number uint16
	buffer []byte
}

// openQueue takes a queue that no other program uses.
func openQueue() (*queue, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, kernelError("open a netlink socket", err)
	}
	// If these fail, packets are only dropped earlier, or the committer ends after that.
	_ = unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_NO_ENOBUFS, 1)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 8<<20)
	q := &queue{fd: fd, buffer: make([]byte, 8<<10)}
	// Firewalls count their queues from 0. A queue of another program gives EPERM.
	const first, attempts = 62049, 16
	for q.number = first; q.number < first+attempts; q.number++ {
		err = q.bind()
		if !errors.Is(err, unix.EPERM) {
			break
		}
	}
	if err != nil {
		q.close()
		return nil, kernelError("open a queue of netfilter", err)
	}
	return q, nil
}

func (q *queue) close() { _ = unix.Close(q.fd) }

func (q *queue) bind() error {
	err := q.send(msgConfig, netlink.Acknowledge,
		attribute(configCommand, []byte{commandBind, 0, 0, 0}),
		attribute(configParams, be32(0), []byte{copyMetadata}),
		attribute(configLength, be32(queueLength)),
		// Without this flag, the kernel would split each large packet before it queues it.
		attribute(configMask, be32(flagGSO)),
		attribute(configFlags, be32(flagGSO)))
	if err != nil {
		return err
	}
	// The kernel has answered during the call.
	if _, _, err := unix.Recvfrom(q.fd, q.buffer, unix.MSG_DONTWAIT); err != nil {
		return err
	}
	isAnswer := binary.NativeEndian.Uint16(q.buffer[typeAt:]) == unix.NLMSG_ERROR
	if code := int32(binary.NativeEndian.Uint32(q.buffer[unix.NLMSG_HDRLEN:])); isAnswer && code != 0 {
		return unix.Errno(-code)
	}
	return nil
}

// receive returns the number of the last packet that has arrived, or nil if there is none. It does not wait.
func (q *queue) receive() (last []byte, err error) {
	for range queueLength {
		n, _, err := unix.Recvfrom(q.fd, q.buffer, unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		if err != nil {
			return nil, os.NewSyscallError("recvfrom", err)
		}
		// The kernel refuses a verdict if it has dropped the packets, as it does at a reload of the firewall.
		if binary.NativeEndian.Uint16(q.buffer[typeAt:]) != unix.NFNL_SUBSYS_QUEUE<<8|msgPacket {
			continue
		}
		attributes, err := netlink.UnmarshalAttributes(q.buffer[attributesAt:n])
		if err != nil {
			return nil, fmt.Errorf("read the queue of netfilter: %w", err)
		}
		for _, a := range attributes {
			if a.Type == packetHeader {
				last = slices.Clone(a.Data[:4])
			}
		}
	}
	return last, nil
}

// releaseUpTo lets a packet and all earlier ones continue to the next rules of the firewall.
func (q *queue) releaseUpTo(last []byte) error {
	return q.send(msgBatchVerdict, 0, attribute(verdictHeader, be32(verdictAccept), last))
}

func (q *queue) send(kind netlink.HeaderType, flags netlink.HeaderFlags, attributes ...[]byte) error {
	m := message(unix.NFNL_SUBSYS_QUEUE<<8|kind, unix.AF_UNSPEC, q.number, attributes...)
	m.Header.Flags |= flags
	m.Header.Length = uint32(unix.NLMSG_HDRLEN + len(m.Data))
	data, err := m.MarshalBinary()
	if err != nil {
		return err
	}
	_, err = unix.Write(q.fd, data)
	return os.NewSyscallError("write", err)
}
