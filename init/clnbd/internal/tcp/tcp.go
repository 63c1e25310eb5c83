// SPDX-License-Identifier: Apache-2.0

// Package tcp monitors connections that a kernel driver uses, and makes sure that an abandoned
// connection delivers no more data.
package tcp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/sockdiag"
)

// control runs an operation on the descriptor of a connection.
func control(raw syscall.RawConn, do func(fd int) error) error {
	var failed error
	if err := raw.Control(func(fd uintptr) { failed = do(int(fd)) }); err != nil {
		return err
	}
	return failed
}

// Socket is a descriptor of a connection that is shared with another program or the kernel. It is
// not registered with Go's poller, which would wake this process for every packet.
type Socket struct {
	fd   int
	ends Ends
}

// Take converts a connection to a Socket, and closes conn.
func Take(conn *net.TCPConn) (*Socket, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	s := &Socket{fd: -1}
	err = control(raw, func(fd int) (err error) {
		s.fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		return err
	})
	if local, ok := conn.LocalAddr().(*net.TCPAddr); ok {
		s.ends.Local = unmap(local.AddrPort())
	}
	if remote, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		s.ends.Remote = unmap(remote.AddrPort())
	}
	if err := errors.Join(err, conn.Close()); err != nil {
		return nil, fmt.Errorf("cannot take over the socket: %w", err)
	}
	return s, nil
}

// FD returns the descriptor, to be passed to the kernel.
func (s *Socket) FD() int { return s.fd }

// Ends returns the addresses of the connection.
func (s *Socket) Ends() Ends { return s.ends }

// Close closes the descriptor. The connection stays open while other references to it exist.
func (s *Socket) Close() error { return unix.Close(s.fd) }

// State is the state of a connection, numbered as in /proc/net/tcp and TCP_INFO (include/net/tcp_states.h).
type State uint8

// The states that matter when waiting for a connection to end.
const (
	Established State = 1
	FinWait1    State = 4 // closed locally, with unacknowledged data
	FinWait2    State = 5 // closed locally and acknowledged, but not closed by the server
	TimeWait    State = 6
	Closed      State = 7
	CloseWait   State = 8 // the server has closed
	LastAck     State = 9 // closed by the server, and then locally
)

// Abandoned reports whether the server has closed the connection first, and so no longer reads from it.
func (s State) Abandoned() bool { return s == CloseWait || s == LastAck }

// Health holds the state and statistics of a connection.
type Health struct {
	State     State
	RoundTrip time.Duration
	Silence   time.Duration // the time since the last acknowledgement
	Waiting   bool          // sent data has not been acknowledged
}

// Health queries the kernel for the health of the connection.
func (s *Socket) Health() (Health, error) {
	info, err := unix.GetsockoptTCPInfo(s.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return Health{}, fmt.Errorf("cannot read the state of a connection: %w", err)
	}
	return Health{
		State:     State(info.State),
		RoundTrip: time.Duration(info.Rtt) * time.Microsecond,
		Silence:   time.Duration(info.Last_ack_recv) * time.Millisecond,
		Waiting:   info.Unacked > 0,
	}, nil
}

// Slow reports whether this side closed the connection while the server was still acknowledging data. That happens
// when the driver gives up on a slow request. "Still" means within the last two seconds plus three round trips.
func (h Health) Slow() bool {
	return (h.State == FinWait1 || h.State == FinWait2) && h.Silence < 2*time.Second+3*h.RoundTrip
}

// Taken reports whether the nbd driver uses the socket. The driver reports success even if it
// ignores a socket, but it sets a send timeout on each one that it takes (nbd_reconnect_socket in
// drivers/block/nbd.c).
func (s *Socket) Taken() (bool, error) {
	t, err := unix.GetsockoptTimeval(s.fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO)
	if err != nil {
		return false, fmt.Errorf("cannot read the state of a socket: %w", err)
	}
	return t.Sec != 0 || t.Usec != 0, nil
}

// Reset aborts the connection at once. The kernel discards unsent data, and the server drops the
// connection. It calls connect(2) with AF_UNSPEC.
func (s *Socket) Reset() error {
	nowhere := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	_, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(s.fd), uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere))
	if errno == unix.EOPNOTSUPP {
		return s.destroy()
	}
	if errno != 0 {
		return fmt.Errorf("cannot reset a connection: %w", errno)
	}
	return nil
}

// destroy is Reset for a connection that the kernel encrypts, which refuses connect(2) (tls_disconnect in
// net/tls/tls_main.c). The cookie makes sure that it ends this connection and no other.
func (s *Socket) destroy() error {
	failed := s.sendDiag(sockdiag.Destroy, netlink.Acknowledge)
	health, err := s.Health()
	switch {
	case err != nil:
		return err
	case health.State == Closed: // also if it had ended by itself, and the kernel does not find it
		return nil
	case failed == nil:
		failed = errors.New("the connection is still open")
	}
	return fmt.Errorf("reset an encrypted connection: %w", failed)
}

// Prepare makes the kernel load the modules that Reset needs for an encrypted connection. The disk
// that holds them may be unavailable by the time they are needed.
func (s *Socket) Prepare() error {
	if err := s.sendDiag(unix.SOCK_DIAG_BY_FAMILY, 0); err != nil {
		return fmt.Errorf("prepare to reset an encrypted connection: %w", err)
	}
	return nil
}

// sendDiag sends a message about this connection to sock_diag(7).
func (s *Socket) sendDiag(kind netlink.HeaderType, flags netlink.HeaderFlags) error {
	cookie, err := unix.GetsockoptUint64(s.fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		return err
	}
	_, err = sockdiag.Query{
		Local:  s.ends.Local,
		Remote: s.ends.Remote,
		States: sockdiag.AnyState,
		Cookie: cookie,
	}.Send(nil, kind, flags)
	return err
}

// Ends are the two addresses that identify a connection.
type Ends struct {
	Local  netip.AddrPort `json:"local"`
	Remote netip.AddrPort `json:"remote"`
}

// unmap converts the IPv4 address of an IPv6 socket to plain IPv4, and drops the zone.
func unmap(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// Find returns the state of a connection without needing its descriptor, or Closed if it does not
// exist. The root is / except in tests.
func Find(root string, ends Ends) (State, error) {
	for _, name := range []string{"tcp", "tcp6"} {
		all, err := procfs.Connections(filepath.Join(root, "proc/net", name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel without IPv6
			return 0, err
		}
		for _, c := range all {
			if c.Local == ends.Local && c.Remote == ends.Remote && State(c.State) != Closed {
				return State(c.State), nil
			}
		}
	}
	return Closed, nil
}

// Machine identifies the network card that answers for an address on a local network.
type Machine struct {
	Address  netip.Addr `json:"address"`
	Link     int        `json:"link"`     // the index of the interface that reaches the address
	Hardware string     `json:"hardware"` // empty if the address is reached through a router, or the link has no hardware addresses
}

// Neighbour returns the kernel's neighbour entry for an address. The entry exists while there is a connection.
// If there is none, only Address is set in the result.
func Neighbour(address netip.Addr) (Machine, error) {
	m := Machine{Address: address}
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return m, fmt.Errorf("open netlink: %w", err)
	}
	defer conn.Close()
	family := byte(unix.AF_INET)
	if address.Is6() {
		family = unix.AF_INET6
	}
	all, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.RTM_GETNEIGH, Flags: netlink.Request | netlink.Dump},
		// struct ndmsg begins with the address family. Its other fields stay zero.
		Data: append([]byte{family}, make([]byte, unix.SizeofNdMsg-1)...),
	})
	if err != nil {
		return m, fmt.Errorf("list the neighbours: %w", err)
	}
	for _, one := range all {
		if len(one.Data) < unix.SizeofNdMsg {
			continue
		}
		attributes, err := netlink.NewAttributeDecoder(one.Data[unix.SizeofNdMsg:])
		if err != nil {
			continue
		}
		var at netip.Addr
		var hardware net.HardwareAddr
		for attributes.Next() {
			switch attributes.Type() {
			case unix.NDA_DST:
				at, _ = netip.AddrFromSlice(attributes.Bytes())
			case unix.NDA_LLADDR:
				hardware = attributes.Bytes()
			}
		}
		if at == address.WithZone("") && len(hardware) > 0 {
			m.Link = int(binary.NativeEndian.Uint32(one.Data[4:])) // ndm_ifindex of struct ndmsg
			m.Hardware = hardware.String()
		}
	}
	return m, nil
}
