// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// ErrUnsupported means that the kernel lacks a feature that the committer needs.
var ErrUnsupported = errors.New("not supported by this kernel")

// kernelError describes an error of netfilter. It matches ErrUnsupported if the kernel did not know a part of the request.
func kernelError(operation string, err error) error {
	if err == nil {
		return nil
	}
	for _, unknown := range []error{unix.EPROTONOSUPPORT, unix.EAFNOSUPPORT, unix.EOPNOTSUPP, unix.ENOENT, unix.EINVAL} {
		if errors.Is(err, unknown) {
			return fmt.Errorf("%s: %w: %w", operation, ErrUnsupported, err)
		}
	}
	return fmt.Errorf("%s: %w", operation, err)
}

// These are offsets in a message of netfilter.
const (
	typeAt       = 4
	attributesAt = unix.NLMSG_HDRLEN + 4
)

// message returns a request to netfilter, which begins with a struct nfgenmsg.
func message(kind netlink.HeaderType, family byte, resource uint16, attributes ...[]byte) netlink.Message {
	return netlink.Message{
		Header: netlink.Header{Type: kind, Flags: netlink.Request},
		Data:   slices.Concat([]byte{family, unix.NFNETLINK_V0}, be16(resource), slices.Concat(attributes...)),
	}
}

func attribute(kind uint16, data ...[]byte) []byte {
	encoded, _ := netlink.MarshalAttributes([]netlink.Attribute{{Type: kind, Data: slices.Concat(data...)}}) // it fails only above 64 KiB
	return encoded
}

func nested(kind uint16, data ...[]byte) []byte { return attribute(kind|netlink.Nested, data...) }

func text(kind uint16, s string) []byte { return attribute(kind, []byte(s+"\x00")) }

func number(kind uint16, n uint32) []byte { return attribute(kind, be32(n)) }

func be16(n uint16) []byte { return binary.BigEndian.AppendUint16(nil, n) }
func be32(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
