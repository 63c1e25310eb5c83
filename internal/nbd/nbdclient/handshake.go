// SPDX-License-Identifier: Apache-2.0

package nbdclient

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
)

// Numbers of the handshake.
const (
	magicServer = "NBDMAGIC"
	magicOption = "IHAVEOPT"
	magicReply  = 0x3e889045565a9

	fixedNewstyle = 1 << 0 // of the server and the client: the kind of handshake
	noZeroes      = 1 << 1 // no padding after an export

	optExportName = 1
	optList       = 3
	optStartTLS   = 5
	optGo         = 7

	repAck     = 1
	repServer  = 2
	repInfo    = 3
	repError   = 1 << 31
	errUnsup   = repError | 1
	errPolicy  = repError | 2
	errTLS     = repError | 5
	errUnknown = repError | 6

	infoExport    = 0
	infoBlockSize = 3
)

// maxReply limits the bytes of a reply, and maxReplies their number. clnbd is not meant for a server
// with thousands of disks.
const (
	maxReply   = 64 << 10
	maxReplies = 4096
)

// Negotiate requests the named disk from a server. An empty name selects the server's only disk.
// The connection's deadlines apply. If the server refuses or violates the protocol, the error is a
// *Refused.
func Negotiate(conn io.ReadWriter, name string) (Export, error) {
	return NegotiateTLS(conn, name, nil)
}

// NegotiateTLS is like Negotiate, but encrypts the connection. When the server is ready, it calls
// encrypt to perform the TLS handshake. From then on conn must read and write plaintext. A server
// without TLS is refused. If the kernel encrypts, pass the result of ktls.SkipTickets as conn.
func NegotiateTLS(conn io.ReadWriter, name string, encrypt func() error) (Export, error) {
	h, err := Begin(conn, encrypt)
	if err != nil {
		return Export{}, err
	}
	return h.Choose(name)
}

// Handshake is a connection in the option phase. It is for clients that send their own options.
// Other clients call [Negotiate].
type Handshake struct{ n negotiation }

// Begin exchanges the greetings. For encrypt, see [NegotiateTLS]. It is nil for an unencrypted connection.
func Begin(conn io.ReadWriter, encrypt func() error) (*Handshake, error) {
	h := &Handshake{negotiation{conn: conn}}
	if err := h.n.greet(); err != nil {
		return nil, err
	}
	if encrypt == nil {
		return h, nil
	}
	if err := h.n.startTLS(); err != nil {
		return nil, err
	}
	if err := encrypt(); err != nil {
		return nil, err
	}
	h.n.awaitingTLSResult = true
	return h, nil
}

// Option sends an option, and returns the data of the last reply before the acknowledgement. ok is false if
// the server has rejected the option. The handshake can continue then.
func (h *Handshake) Option(option uint32, data []byte) (reply []byte, ok bool, err error) {
	n := &h.n
	if err := n.sendOption(option, data); err != nil {
		return nil, false, err
	}
	n.lastReply = 0
	for range maxReplies {
		kind, data, err := n.readReply(option)
		switch {
		case n.lastReply&repError != 0 && n.lastReply != errTLS:
			// A demand for TLS is not a rejection of this option. The next case returns it as an error.
			return nil, false, nil
		case err != nil:
			return nil, false, err
		case kind == repAck:
			return reply, true, nil
		}
		reply = data
	}
	return nil, false, &Refused{"the server sends too many replies", ""}
}

// Choose ends the handshake by selecting the named disk. An empty name selects the server's only disk.
func (h *Handshake) Choose(name string) (Export, error) {
	n := &h.n
	n.lastReply = 0
	e, err := n.choose(name)
	if name != "" || !errors.As(err, new(*Refused)) || n.lastReply != errUnknown {
		return e, err
	}
	// The server has no disk with the empty name. If it has exactly one disk, choose that.
	names, err := n.list()
	if err != nil {
		return Export{}, err
	}
	if len(names) != 1 {
		return Export{}, &Refused{fmt.Sprintf("the server has %d disks: %.200q", len(names), names), "name one with -N"}
	}
	return n.choose(names[0])
}

// negotiation is the client's state during the handshake.
type negotiation struct {
	conn      io.ReadWriter
	pads      bool   // the server pads its reply to optExportName with zeroes
	lastReply uint32 // the type of the last reply; it tells the callers of readReply which error the server has sent

	awaitingTLSResult bool // no reply has arrived since the TLS handshake, so the server may still reject the certificate
}

// greet reads the server's greeting, and sends the client's flags.
func (n *negotiation) greet() error {
	var greeting struct {
		Server, Option [8]byte
		Flags          uint16
	}
	if err := binary.Read(n.conn, binary.BigEndian, &greeting); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return &Refused{"the server closed the connection before its greeting",
				"see the server's log, and check its allowed clients and its connection limit: --shared=0 of qemu-nbd, maxconnections of nbd-server"}
		}
		return fmt.Errorf("wait for the server's greeting: %w", err)
	}
	if string(greeting.Server[:]) != magicServer {
		return &Refused{fmt.Sprintf("the program on this port is not an NBD server: it sent %q", greeting.Server[:]), "check the port"}
	}
	if string(greeting.Option[:]) != magicOption || greeting.Flags&fixedNewstyle == 0 {
		return &Refused{"the server uses an old version of the NBD protocol", "use nbd-server 3.10 or newer, nbdkit or qemu-nbd"}
	}
	n.pads = greeting.Flags&noZeroes == 0
	return binary.Write(n.conn, binary.BigEndian, uint32(greeting.Flags&(fixedNewstyle|noZeroes)))
}

// sendOption sends an option in a single write.
func (n *negotiation) sendOption(option uint32, data []byte) error {
	head := binary.BigEndian.AppendUint32([]byte(magicOption), option)
	head = binary.BigEndian.AppendUint32(head, uint32(len(data)))
	_, err := n.conn.Write(append(head, data...))
	return err
}

// readReply reads one reply to an option. An error of the server is a *Refused.
func (n *negotiation) readReply(option uint32) (kind uint32, data []byte, err error) {
	var head struct {
		Magic                uint64
		Option, Kind, Length uint32
	}
	if err := binary.Read(n.conn, binary.BigEndian, &head); err != nil {
		if n.awaitingTLSResult && isDisconnect(err) { // a server reads the client's certificate after the handshake
			why := "the server ended the connection after the TLS handshake: it does not accept this machine's certificate or key"
			if alert, ok := errors.AsType[tls.AlertError](err); ok {
				why += " (" + alert.Error() + ")"
			}
			return 0, nil, &Refused{why, "give both machines the same key file, or certificates of the same authority"}
		}
		return 0, nil, fmt.Errorf("wait for the server's answer: %w", err)
	}
	n.awaitingTLSResult = false // the server has accepted the certificate
	if head.Magic != magicReply || head.Option != option || head.Length > maxReply {
		return 0, nil, &Refused{"invalid NBD reply", "check the port"}
	}
	data = make([]byte, head.Length)
	if _, err := io.ReadFull(n.conn, data); err != nil {
		return 0, nil, fmt.Errorf("read the server's answer: %w", err)
	}
	n.lastReply = head.Kind
	if head.Kind&repError == 0 {
		return head.Kind, data, nil
	}
	detail := ""
	if len(data) > 0 {
		detail = fmt.Sprintf(": it says %.200q", data)
	}
	switch head.Kind {
	case errUnsup:
		return 0, nil, &Refused{"the server does not know an option" + detail, ""}
	case errPolicy:
		return 0, nil, &Refused{"the server denies this machine access to the disk" + detail,
			"see the server's log: this machine is not in its list of clients, or the image cannot be opened"}
	case errTLS:
		return 0, nil, &Refused{"the server requires TLS" + detail, "add --tls FILE to this disk's line, with the server's key file"}
	case errUnknown:
		return 0, nil, &Refused{"the server has no disk of that name" + detail, "name one with -N"}
	}
	return 0, nil, &Refused{fmt.Sprintf("the server refuses with error %d%s", head.Kind&^repError, detail), ""}
}

// startTLS asks the server to start TLS.
func (n *negotiation) startTLS() error {
	if err := n.sendOption(optStartTLS, nil); err != nil {
		return err
	}
	kind, _, err := n.readReply(optStartTLS)
	if n.lastReply&repError != 0 || err == nil && kind != repAck {
		return &Refused{"the server does not offer TLS, which this disk's line requires",
			"add --tls FILE to the server's line, or turn TLS on there"}
	}
	return err
}

// isDisconnect reports whether an error is the end of a connection. The kernel's TLS answers a plain read(2) of an
// alert with EIO.
func isDisconnect(err error) bool {
	if _, alert := errors.AsType[tls.AlertError](err); alert {
		return true
	}
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.EIO, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, end) {
			return true
		}
	}
	return false
}

// list returns the names of the server's disks.
func (n *negotiation) list() ([]string, error) {
	if err := n.sendOption(optList, nil); err != nil {
		return nil, err
	}
	var names []string
	for range maxReplies {
		kind, data, err := n.readReply(optList)
		if _, ok := errors.AsType[*Refused](err); ok {
			return nil, &Refused{"the server does not list its disks", "name one with -N"}
		}
		if err != nil || kind == repAck {
			return names, err
		}
		// A repServer has the length of a name in four bytes, and then the name.
		if kind != repServer || len(data) < 4 || binary.BigEndian.Uint32(data) > uint32(len(data)-4) {
			return nil, &Refused{"invalid NBD reply in the list of disks", ""}
		}
		names = append(names, string(data[4:4+binary.BigEndian.Uint32(data)]))
	}
	return nil, &Refused{fmt.Sprintf("the server has more than %d disks", maxReplies), "name one with -N"}
}

// choose selects a disk. The server is then ready for reads and writes.
func (n *negotiation) choose(name string) (Export, error) {
	e := Export{Name: name, MinBlock: 1}
	option := append(binary.BigEndian.AppendUint32(nil, uint32(len(name))), name...)
	option = binary.BigEndian.AppendUint16(option, 1) // the number of information requests
	option = binary.BigEndian.AppendUint16(option, infoBlockSize)
	if err := n.sendOption(optGo, option); err != nil {
		return e, err
	}
	hasSize := false
	for range maxReplies {
		kind, data, err := n.readReply(optGo)
		switch {
		case err != nil && n.lastReply == errUnsup:
			return n.chooseByExportName(name)
		case err != nil:
			return e, err
		case kind == repAck && !hasSize:
			return e, &Refused{"the server does not report the size of the disk", ""}
		case kind == repAck:
			return e, e.check(os.Getpagesize())
		case kind != repInfo || len(data) < 2:
			return e, &Refused{"invalid NBD reply about a disk", ""}
		}
		// A repInfo begins with two bytes for its type. Unknown types and short data are ignored.
		switch info := data[2:]; binary.BigEndian.Uint16(data) {
		case infoExport:
			// The size (8 bytes) and the flags (2 bytes).
			if len(info) >= 10 {
				e.Size = binary.BigEndian.Uint64(info)
				e.Flags = Flags(binary.BigEndian.Uint16(info[8:]))
				hasSize = true
			}
		case infoBlockSize:
			// The minimum, preferred and maximum size of a request, 4 bytes each.
			if len(info) >= 4 {
				e.MinBlock = binary.BigEndian.Uint32(info)
			}
			if len(info) >= 12 {
				e.MaxBlock = binary.BigEndian.Uint32(info[8:])
			}
		}
	}
	return e, &Refused{"the server sends too many replies", ""}
}

// chooseByExportName selects a disk on a server that lacks optGo. That server closes the connection if it has no
// disk of that name.
func (n *negotiation) chooseByExportName(name string) (Export, error) {
	e := Export{Name: name, MinBlock: 1}
	if err := n.sendOption(optExportName, []byte(name)); err != nil {
		return e, err
	}
	var answer struct {
		Size  uint64
		Flags uint16
	}
	if err := binary.Read(n.conn, binary.BigEndian, &answer); err != nil {
		if errors.Is(err, io.EOF) {
			return e, &Refused{"the server closed the connection when it was asked for its disk", "name the disk with -N"}
		}
		return e, fmt.Errorf("wait for the server's answer: %w", err)
	}
	e.Size, e.Flags = answer.Size, Flags(answer.Flags)
	if n.pads {
		if _, err := io.CopyN(io.Discard, n.conn, 124); err != nil {
			return e, fmt.Errorf("read the server's answer: %w", err)
		}
	}
	return e, e.check(os.Getpagesize())
}
