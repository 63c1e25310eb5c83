// SPDX-License-Identifier: Apache-2.0

package ktls

import (
	"bytes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
)

// This file is the record layer for the handshake in psk.go. Numbers in parentheses are sections of RFC 8446.
//
// A record has a header of five bytes: its type, the version 3.3, and two bytes of length. A handshake message has a
// header of four bytes: its type, and three bytes of length. A message can span several records, and a record can
// hold several messages.

// Types of records (5.1).
const (
	recordCipher    = 20
	recordAlert     = 21
	recordHandshake = 22
	recordData      = 23
)

const (
	maxContent = 1 << 14   // bytes in a record before encryption (5.1)
	maxMessage = 129 << 10 // bytes; the longest message without certificates is a ticket, with two vectors of 64 KiB
	maxIgnored = 16        // change_cipher_spec records; a server needs one
)

// messageHeader is the size in bytes of a handshake message's type and length.
const messageHeader = 4

// readMessage returns the body of the server's next message, which has to be of the given type.
func (s *session) readMessage(kind byte) ([]byte, error) {
	// Read until the message is complete. Stop early if its header is unacceptable, which the checks below report.
	for len(s.pending) < messageHeader || len(s.pending) < messageHeader+bodyLength(s.pending) {
		if len(s.pending) >= messageHeader && (s.pending[0] != kind || bodyLength(s.pending) > maxMessage) {
			break
		}
		fragment, err := s.readFragment()
		if err != nil {
			return nil, err
		}
		s.pending = append(s.pending, fragment...)
	}
	if s.pending[0] != kind {
		return nil, violated(unexpectedMessage, "it sends message %d instead of %d", s.pending[0], kind)
	}
	if bodyLength(s.pending) > maxMessage {
		return nil, violated(decodeError, "its message %d has %d bytes", kind, bodyLength(s.pending))
	}
	m := s.pending[:messageHeader+bodyLength(s.pending)]
	s.pending = s.pending[len(m):]
	s.transcript.Write(m)
	return m[messageHeader:], nil
}

// checkRecordBoundary checks that the last message has ended its record, as it must before the keys change (5.1).
func (s *session) checkRecordBoundary() error {
	if len(s.pending) > 0 {
		return violated(unexpectedMessage, "a record continues after the last message for its key")
	}
	return nil
}

// readFragment reads one record and returns its part of the handshake. A change_cipher_spec has none.
func (s *session) readFragment() ([]byte, error) {
	record, err := readRecord(s.conn)
	switch {
	case errors.Is(err, io.EOF):
		return nil, errors.New("the server refuses the shared key: it needs the same name and key")
	case errors.Is(err, errNotTLS):
		return nil, violated(recordOverflow, "a record is too long, or the server does not speak TLS")
	case err != nil:
		return nil, err
	}
	kind, content := record[0], record[5:]
	encrypted := kind == recordData && s.in != nil
	if encrypted {
		if kind, content, err = s.in.open(record); err != nil {
			return nil, err
		}
	}
	switch {
	case len(content) > maxContent:
		return nil, violated(recordOverflow, "a record has %d bytes", len(content))
	case len(content) == 0:
		return nil, violated(unexpectedMessage, "a record is empty")
	case kind == recordAlert && len(content) != 2:
		return nil, malformed("alert")
	case kind == recordAlert: // the level does not matter (6)
		return nil, fmt.Errorf("the server refuses the shared key: %w", tls.AlertError(content[1]))
	case kind == recordCipher: // it exists for middleboxes, and has one valid form (5)
		s.ignored++
		wellFormed := !encrypted && bytes.Equal(content, []byte{1})
		if !wellFormed || len(s.pending) > 0 || s.ignored > maxIgnored {
			return nil, violated(unexpectedMessage, "it sends an invalid change_cipher_spec")
		}
		return nil, nil
	case kind != recordHandshake:
		return nil, violated(unexpectedMessage, "it sends a record of type %d during the handshake", kind)
	case s.in != nil && !encrypted:
		return nil, violated(unexpectedMessage, "it does not encrypt its messages after the ServerHello")
	}
	return content, nil
}

// send writes a message of the client, in records of the given type. The client sends only one encrypted message,
// its Finished or an alert, and a change_cipher_spec precedes that (D.4).
func (s *session) send(kind byte, content []byte) error {
	var all []byte
	if s.out != nil {
		all = append(record(recordCipher, []byte{1}), s.out.seal(append(content, kind))...)
	} else {
		for part := range slices.Chunk(content, maxContent) {
			all = append(all, record(kind, part)...)
		}
	}
	_, err := s.conn.Write(all)
	return err
}

// bodyLength returns the length of a message's body, from its header.
func bodyLength(m []byte) int { return int(m[1])<<16 | int(m[2])<<8 | int(m[3]) }

// vector returns data with a prefix of size bytes that holds its length (3.4).
func vector(size int, data []byte) []byte {
	all := binary.BigEndian.AppendUint32(nil, uint32(len(data)))
	return append(all[4-size:], data...)
}

// record returns an unencrypted record with its header.
func record(kind byte, content []byte) []byte {
	return append([]byte{kind, 3, 3}, vector(2, content)...)
}

// message returns a handshake message with its header.
func message(kind byte, body []byte) []byte { return append([]byte{kind}, vector(3, body)...) }

// direction encrypts or decrypts the messages of one side.
type direction struct {
	cipher.AEAD
	nonce []byte // the IV, from which nextNonce derives the nonce of each record
	count uint64 // the sequence number of the next record
}

func newDirection(secret []byte) (*direction, error) {
	key, nonce, err := suites[pskCipher].expand(secret)
	if err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.New(key)
	return &direction{AEAD: aead, nonce: nonce}, err
}

// nextNonce returns the nonce of the next record, the IV XOR the sequence number (5.3), and advances that number.
func (d *direction) nextNonce() []byte {
	n := binary.BigEndian.AppendUint64(make([]byte, len(d.nonce)-8), d.count)
	for i, b := range d.nonce {
		n[i] ^= b
	}
	d.count++
	return n
}

// seal returns the record for a content that is followed by its type (5.2).
func (d *direction) seal(inner []byte) []byte {
	head := binary.BigEndian.AppendUint16([]byte{recordData, 3, 3}, uint16(len(inner)+d.Overhead()))
	return append(head, d.Seal(nil, d.nextNonce(), inner, head)...)
}

// open returns the type and the content of a record, without its padding (5.2, 5.4).
func (d *direction) open(record []byte) (kind byte, content []byte, err error) {
	inner, err := d.Open(nil, d.nextNonce(), record[5:], record[:5])
	if err != nil {
		return 0, nil, violated(badRecordMAC, "a record cannot be decrypted with the shared key")
	}
	if len(inner) > maxContent+1 {
		return 0, nil, violated(recordOverflow, "a record has %d bytes with its padding", len(inner))
	}
	inner = bytes.TrimRight(inner, "\x00")
	if len(inner) == 0 {
		return 0, nil, violated(unexpectedMessage, "a record has only padding")
	}
	return inner[len(inner)-1], inner[:len(inner)-1], nil
}

// must returns the result of HKDF with SHA-256, and panics on an error. HKDF fails only for other hashes in FIPS
// mode.
func must(key []byte, err error) []byte {
	if err != nil {
		panic(err)
	}
	return key
}

// extract is HKDF-Extract with SHA-256.
func extract(secret, salt []byte) []byte { return must(hkdf.Extract(sha256.New, secret, salt)) }

// derive is Derive-Secret of RFC 8446, 7.1.
func derive(secret []byte, label string, transcript hash.Hash) []byte {
	return must(expand(sha256.New, secret, label, transcript.Sum(nil), sha256.Size))
}

// finishedMAC returns the proof that its sender knows a secret and has seen all messages so far (RFC 8446, 4.4.4).
func finishedMAC(secret []byte, transcript hash.Hash) []byte {
	m := hmac.New(sha256.New, must(expand(sha256.New, secret, "finished", nil, sha256.Size)))
	m.Write(transcript.Sum(nil))
	return m.Sum(nil)
}

// Alerts of RFC 8446, 6.
const (
	levelFatal = 2

	closeNotify          tls.AlertError = 0
	unexpectedMessage    tls.AlertError = 10
	badRecordMAC         tls.AlertError = 20
	recordOverflow       tls.AlertError = 22
	handshakeFailure     tls.AlertError = 40
	illegalParameter     tls.AlertError = 47
	decodeError          tls.AlertError = 50
	decryptError         tls.AlertError = 51
	protocolVersion      tls.AlertError = 70
	unsupportedExtension tls.AlertError = 110
)

// violation is a message of the server after which RFC 8446 requires a client to abort.
type violation struct {
	alert tls.AlertError // to send to the server
	what  string
}

func (v *violation) Error() string { return "the server's TLS is not acceptable: " + v.what }

// violated returns a [violation]. In its text, "it" is the server.
func violated(alert tls.AlertError, format string, args ...any) error {
	return &violation{alert, fmt.Sprintf(format, args...)}
}

func malformed(what string) error { return violated(decodeError, "its %s is malformed", what) }
