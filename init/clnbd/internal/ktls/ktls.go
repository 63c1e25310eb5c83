// SPDX-License-Identifier: Apache-2.0

// Package ktls sets up TLS 1.3 encryption of a TCP connection in the kernel. crypto/tls performs
// the handshake, and the keys are then passed to the kernel (Documentation/networking/tls.rst).
// From then on the socket reads and writes plaintext, even when a kernel driver uses it.
//
// Read the first replies through [SkipTickets]. Servers send session tickets right after the
// handshake, and a ticket makes a driver fail.
package ktls

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/sys/unix"
)

// Client encrypts a connection to a server, and returns the cipher. After an error the connection cannot
// be used any more.
func Client(ctx context.Context, conn *net.TCPConn, config *tls.Config) (cipher uint16, err error) {
	var secrets bytes.Buffer
	config = config.Clone()
	config.KeyLogWriter = &secrets
	config.MinVersion = tls.VersionTLS13 // only its key log has the traffic secrets
	r := &recordReader{Conn: conn}
	t := tls.Client(r, config) // never closed, because that would close conn
	if err := t.HandshakeContext(ctx); err != nil {
		return 0, err
	}
	if len(r.unread) > 0 {
		return 0, errors.New("the server sent unexpected data after the TLS handshake")
	}
	send, receive, err := trafficSecrets(secrets.String())
	if err != nil {
		return 0, err
	}
	cipher = t.ConnectionState().CipherSuite
	return cipher, install(conn, cipher, send, receive)
}

// trafficSecrets finds the secrets of the two directions in a key log.
func trafficSecrets(log string) (send, receive []byte, err error) {
	found := make(map[string][]byte)
	for line := range strings.Lines(log) { // LABEL RANDOM SECRET
		if fields := strings.Fields(line); len(fields) == 3 {
			if found[fields[0]], err = hex.DecodeString(fields[2]); err != nil {
				return nil, nil, fmt.Errorf("read the secrets of the connection: %w", err)
			}
		}
	}
	send, receive = found["CLIENT_TRAFFIC_SECRET_0"], found["SERVER_TRAFFIC_SECRET_0"]
	if send == nil || receive == nil {
		return nil, nil, errors.New("crypto/tls does not give the secrets of the connection")
	}
	return send, receive, nil
}

// recordReader gives crypto/tls one record at a time. It would otherwise read data that the kernel has to
// decrypt.
type recordReader struct {
	net.Conn
	unread []byte // the rest of the current record
}

// maxRecord is the longest record (RFC 8446, 5.2), in bytes after its header.
const maxRecord = 1<<14 + 256

func (r *recordReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 {
		record, err := readRecord(r.Conn)
		if err != nil {
			return 0, err
		}
		r.unread = record
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

var errNotTLS = errors.New("the server does not speak TLS")

// readRecord returns a whole record, with its header.
func readRecord(from io.Reader) ([]byte, error) {
	head := make([]byte, 5) // type, version, length
	if _, err := io.ReadFull(from, head); err != nil {
		return nil, err
	}
	length := int(binary.BigEndian.Uint16(head[3:]))
	if length > maxRecord {
		return nil, errNotTLS
	}
	record := append(head, make([]byte, length)...)
	_, err := io.ReadFull(from, record[len(head):])
	return record, err
}

// Numbers of include/uapi/linux/tls.h and include/linux/socket.h.
const (
	optionTLS = 282 // SOL_TLS
	transmit  = 1   // TLS_TX
	receive   = 2   // TLS_RX

	recordType = 2 // TLS_GET_RECORD_TYPE

	aes128   = 51 // TLS_CIPHER_AES_GCM_128
	aes256   = 52 // TLS_CIPHER_AES_GCM_256
	chacha20 = 54 // TLS_CIPHER_CHACHA20_POLY1305
)

// suite is a cipher that the kernel knows.
type suite struct {
	hash      func() hash.Hash
	keyLength int // in bytes
	kernelID  uint16
}

var suites = map[uint16]suite{
	tls.TLS_CHACHA20_POLY1305_SHA256: {sha256.New, 32, chacha20},
	tls.TLS_AES_128_GCM_SHA256:       {sha256.New, 16, aes128},
	tls.TLS_AES_256_GCM_SHA384:       {sha512.New384, 32, aes256},
}

// install gives the kernel the keys of both directions.
// sent and received are the traffic secrets of the two directions.
func install(conn *net.TCPConn, cipher uint16, sent, received []byte) error {
	s, known := suites[cipher]
	if !known {
		return fmt.Errorf("the kernel does not know the cipher %s", tls.CipherSuiteName(cipher))
	}
	out, err := s.cryptoInfo(sent)
	if err != nil {
		return err
	}
	in, err := s.cryptoInfo(received)
	if err != nil {
		return err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	if err := raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_ULP, "tls")
		if failed != nil {
			return
		}
		failed = unix.SetsockoptString(int(fd), optionTLS, transmit, string(out))
		if failed != nil {
			return
		}
		failed = unix.SetsockoptString(int(fd), optionTLS, receive, string(in))
	}); err != nil {
		return err
	}
	// TCP_ULP fails with ENOENT if the kernel does not know the protocol "tls".
	if errors.Is(failed, unix.ENOENT) {
		return errors.New("this kernel cannot encrypt connections: it has no module tls (CONFIG_TLS)")
	}
	if failed != nil {
		return fmt.Errorf("cannot enable the kernel's encryption with %s: %w", tls.CipherSuiteName(cipher), failed)
	}
	return nil
}

// cryptoInfo returns struct tls12_crypto_info_… for a direction in which nothing was sent yet: the version, the
// cipher, the parts of the key and the nonce, and the sequence number 0.
func (s suite) cryptoInfo(secret []byte) ([]byte, error) {
	key, nonce, err := s.expand(secret)
	if err != nil {
		return nil, err
	}
	info := binary.NativeEndian.AppendUint16(nil, tls.VersionTLS13)
	info = binary.NativeEndian.AppendUint16(info, s.kernelID)
	// The order of the fields is iv, key, salt. ChaCha20 has no salt.
	if s.kernelID == chacha20 {
		info = append(append(info, nonce...), key...)
	} else { // the first four bytes of the nonce are called the salt
		info = append(append(append(info, nonce[4:]...), key...), nonce[:4]...)
	}
	return append(info, make([]byte, 8)...), nil
}

// expand returns the key and the nonce of one direction (RFC 8446, 7.3).
func (s suite) expand(secret []byte) (key, nonce []byte, err error) {
	if key, err = expand(s.hash, secret, "key", nil, s.keyLength); err == nil {
		nonce, err = expand(s.hash, secret, "iv", nil, 12)
	}
	return key, nonce, err
}

// expand is HKDF-Expand-Label (RFC 8446, 7.1).
func expand(by func() hash.Hash, secret []byte, label string, context []byte, length int) ([]byte, error) {
	label = "tls13 " + label
	info := binary.BigEndian.AppendUint16(nil, uint16(length))
	info = append(info, byte(len(label)))
	info = append(append(info, label...), byte(len(context)))
	return hkdf.Expand(by, secret, string(append(info, context...)), length)
}

// PreferChaCha20 makes the programs that this process starts offer ChaCha20-Poly1305 first. It is
// for a program that executes itself again.
//
// A GnuTLS server updates its keys after 2^24 records with AES, but never with ChaCha20, and a
// kernel driver cannot handle a key update. crypto/tls has no setting for the order of ciphers.
// However, it offers AES first only if the processor has AES instructions, and GODEBUG can hide
// them. On s390x and ppc64le it cannot, so only the server's preference helps there.
func PreferChaCha20() error {
	const hidden = "cpu.aes=off"
	// On other processors, Go would complain that it does not know the name.
	if !slices.Contains([]string{"386", "amd64", "arm64"}, runtime.GOARCH) {
		return nil
	}
	all := strings.FieldsFunc(os.Getenv("GODEBUG"), func(r rune) bool { return r == ',' })
	if slices.Contains(all, hidden) {
		return nil
	}
	return os.Setenv("GODEBUG", strings.Join(append(all, hidden), ","))
}

// SkipTickets returns conn with a Read that discards session tickets. A server may send them at any time after the
// handshake, and the kernel answers a plain read(2) of one with EIO. An alert of the server becomes an error that
// wraps a [tls.AlertError]. The result has no buffer, and also works while conn is not encrypted.
func SkipTickets(conn *net.TCPConn) io.ReadWriter {
	return struct {
		io.Reader
		io.Writer
	}{dataReader(func(p []byte) (byte, int, error) { return receiveTyped(conn, p) }), conn}
}

// dataReader reads a part of a record into p, and returns the record's type.
type dataReader func(p []byte) (kind byte, n int, err error)

// Read returns the next application data.
func (read dataReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	var pending []byte // the start of an alert or a handshake message
	var pendingKind byte
	for {
		kind, n, err := read(p)
		switch {
		case err != nil:
			return 0, err
		case len(pending) > 0 && kind != pendingKind:
			return 0, violated(unexpectedMessage, "it interrupts a message with a record of type %d", kind)
		case kind == recordData:
			return n, nil
		}
		// This is not data. Collect it until a message is complete, because p may be shorter than the message. An
		// alert has two bytes, its level and its code.
		pending, pendingKind = append(pending, p[:n]...), kind
		switch {
		case kind == recordHandshake:
			if pending, err = dropTickets(pending); err != nil {
				return 0, err
			}
		case kind != recordAlert:
			return 0, violated(unexpectedMessage, "it sends a record of type %d after the handshake", kind)
		case len(pending) >= 2 && tls.AlertError(pending[1]) == closeNotify:
			return 0, io.EOF
		case len(pending) >= 2:
			return 0, fmt.Errorf("the server has closed the connection: %w", tls.AlertError(pending[1]))
		}
	}
}

// dropTickets removes the complete session tickets from the start of handshake messages, and returns the incomplete
// rest. It refuses all other messages (RFC 8446, 4.6). A message has a header of four bytes: its type and its
// length.
func dropTickets(messages []byte) (rest []byte, err error) {
	for len(messages) >= 4 {
		size := bodyLength(messages)
		switch {
		case messages[0] == keyUpdate:
			return nil, errors.New("the server changes its TLS keys, which the kernel's driver cannot follow")
		case messages[0] != newSessionTicket:
			return nil, violated(unexpectedMessage, "it sends message %d after the handshake", messages[0])
		case size > maxMessage:
			return nil, malformed("session ticket")
		case len(messages) < 4+size:
			return messages, nil
		}
		const lifetimeAndAge = 8
		body := cryptobyte.String(messages[4 : 4+size])
		var nonce, ticket cryptobyte.String
		parsed := body.Skip(lifetimeAndAge) && body.ReadUint8LengthPrefixed(&nonce) && body.ReadUint16LengthPrefixed(&ticket)
		if !parsed || ticket.Empty() {
			return nil, malformed("session ticket")
		}
		if _, err := parseExtensions(body, "session ticket"); err != nil {
			return nil, err
		}
		messages = messages[4+size:]
	}
	return messages, nil
}

// receiveTyped reads from conn, and returns the type of the TLS record that the bytes belong to. The kernel names
// the type in a control message. Without such a message, the bytes are application data.
func receiveTyped(conn *net.TCPConn, p []byte) (kind byte, n int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, 0, err
	}
	control := make([]byte, unix.CmsgSpace(1))
	var used int
	var failed error
	if err := raw.Read(func(fd uintptr) bool {
		for failed = unix.EINTR; errors.Is(failed, unix.EINTR); {
			n, used, _, _, failed = unix.Recvmsg(int(fd), p, control, 0)
		}
		return !errors.Is(failed, unix.EAGAIN) // false makes raw.Read wait for data and call again
	}); err != nil {
		return 0, 0, err
	}
	if failed != nil {
		return 0, 0, &net.OpError{
			Op:     "read",
			Net:    "tcp",
			Source: conn.LocalAddr(),
			Addr:   conn.RemoteAddr(),
			Err:    os.NewSyscallError("read", failed),
		}
	}
	if n == 0 {
		return 0, 0, io.EOF
	}
	messages, err := unix.ParseSocketControlMessage(control[:used])
	for _, m := range messages {
		if m.Header.Level == optionTLS && m.Header.Type == recordType && len(m.Data) > 0 {
			return m.Data[0], n, nil
		}
	}
	return recordData, n, err
}
