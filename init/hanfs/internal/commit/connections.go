// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/nfsd"
	"github.com/o2cb-go/o2cb/internal/sys/sockdiag"
)

// renewLeases aborts the connections of the NFSv4 clients that wait for a reply. Such a client sends nothing, so its
// lease would expire, and another client could get its locks. Now it connects again and repeats its requests. That renews
// the lease, and the server answers from the cache of the session.
//
// If the kernel cannot abort a connection, the reply still waits. The client sees the loss of a lock, but not that of a rename.
func renewLeases(servesV3 bool) {
	held, _ := heldConnections()
	if servesV3 {
		// NFSv3 has no lease. And if such a client returns from another port, the server runs its request twice.
		held = ofClients(held, nfsd.Server{Control: nfsd.Proc}.Clients())
	}
	_ = abort(held)
}

// ofClients returns the connections that come from the address of an NFSv4 client.
func ofClients(all []sockdiag.Socket, clients []nfsd.Client) []sockdiag.Socket {
	known := map[netip.Addr]bool{}
	for _, c := range clients {
		if a, err := netip.ParseAddr(strings.Trim(c.Address, "[]")); err == nil {
			known[a.Unmap().WithZone("")] = true
		}
	}
	return slices.DeleteFunc(all, func(s sockdiag.Socket) bool { return !known[s.Remote.Addr().Unmap()] })
}

// heldConnections returns the server's connections that have undelivered replies.
//
// An abort of the others would do harm. While all threads of the server wait for the disk, it accepts no connection, so
// new ones would fill its backlog.
func heldConnections() (held []sockdiag.Socket, failure error) {
	for _, family := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		query := sockdiag.Query{Local: netip.AddrPortFrom(family, nfsPort), States: sockdiag.AnyState &^ (1 << unix.BPF_TCP_LISTEN)}
		sockets, err := query.Send(nil, unix.SOCK_DIAG_BY_FAMILY, netlink.Dump)
		failure = errors.Join(failure, err)
		for _, s := range sockets {
			const fin = 1 // the end of a stream counts as a byte
			if s.Queued > fin {
				held = append(held, s)
			}
		}
	}
	return held, failure
}

// abort resets connections, which discards their replies.
func abort(connections []sockdiag.Socket) (failure error) {
	for _, s := range connections {
		_, err := s.Send(nil, sockdiag.Destroy, netlink.Acknowledge)
		if ended := errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE); !ended {
			failure = errors.Join(failure, err)
		}
	}
	return failure
}
