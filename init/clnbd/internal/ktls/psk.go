// SPDX-License-Identifier: Apache-2.0

package ktls

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"maps"
	"math"
	"net"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// crypto/tls has no pre-shared keys. So this file and psk_records.go implement the minimum of RFC 8446 for them: one
// cipher and one curve. Numbers in parentheses are sections of that RFC.
//
// The handshake has two steps. In exchangeKeys, both sides send a Hello with an X25519 key. In authenticate, both
// send an encrypted Finished, which proves that they know the shared key.

// Shared encrypts a connection to a server with the named pre-shared key (PSK), and returns the
// cipher. After an error the connection is unusable.
func Shared(conn *net.TCPConn, name string, key []byte) (cipher uint16, err error) {
	send, receive, err := handshake(conn, name, key)
	if err != nil {
		return 0, err
	}
	return pskCipher, install(conn, pskCipher, send, receive)
}

// pskCipher is the only cipher that this client offers.
const pskCipher = tls.TLS_CHACHA20_POLY1305_SHA256

// Types of handshake messages (4).
const (
	clientHello         = 1
	serverHello         = 2
	newSessionTicket    = 4
	encryptedExtensions = 8
	finished            = 20
	keyUpdate           = 24
	messageHash         = 254
)

// session is a handshake in progress.
type session struct {
	conn       io.ReadWriter
	transcript hash.Hash  // of all messages so far
	in, out    *direction // nil until the ServerHello is accepted
	pending    []byte     // received bytes of the next messages
	ignored    int        // change_cipher_spec records received
}

// handshake returns the secrets of the two directions. If the server breaks a rule, it gets an alert.
func handshake(conn io.ReadWriter, name string, key []byte) (send, receive []byte, err error) {
	s := &session{conn: conn, transcript: sha256.New()}
	secret, err := s.exchangeKeys(name, key)
	if err == nil {
		send, receive, err = s.authenticate(secret)
	}
	if v, ok := errors.AsType[*violation](err); ok {
		_ = s.send(recordAlert, []byte{levelFatal, byte(v.alert)}) // the violation is the error to report
	}
	return send, receive, err
}

// exchangeKeys sends the ClientHello and reads the ServerHello. It returns the handshake secret (7.1).
func (s *session) exchangeKeys(name string, key []byte) ([]byte, error) {
	private, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	o := &clientOffer{name: name, early: extract(key, nil), public: private.PublicKey().Bytes()}
	_, _ = rand.Read(o.random[:]) // it does not fail
	_, _ = rand.Read(o.sessionID[:])
	a, err := s.exchangeHellos(o, nil)
	if err == nil && a.cookie != nil {
		// The answer was a HelloRetryRequest. Send the ClientHello again, with the server's cookie.
		a, err = s.exchangeHellos(o, a)
	}
	if err != nil {
		return nil, err
	}
	var common []byte
	public, err := ecdh.X25519().NewPublicKey(a.share)
	if err == nil {
		common, err = private.ECDH(public) // it refuses a result of zeroes (7.4.2)
	}
	if err != nil {
		return nil, violated(illegalParameter, "its X25519 key is invalid")
	}
	return extract(common, derive(o.early, "derived", sha256.New())), nil
}

// exchangeHellos sends one ClientHello and reads the answer. retry is the server's HelloRetryRequest, or nil.
func (s *session) exchangeHellos(o *clientOffer, retry *serverReply) (*serverReply, error) {
	hello, err := o.hello(retry)
	if err != nil {
		return nil, err
	}
	if retry != nil {
		s.transcript.Reset()
		s.transcript.Write(retry.transcript)
	}
	s.transcript.Write(hello)
	if err := s.send(recordHandshake, hello); err != nil {
		return nil, err
	}
	body, err := s.readMessage(serverHello)
	if err != nil {
		return nil, err
	}
	a, err := o.parseReply(body, retry != nil)
	if err != nil {
		return nil, err
	}
	if a.cookie != nil { // a hash replaces the first ClientHello in the transcript (4.4.1)
		sum := sha256.Sum256(hello)
		a.transcript = append(message(messageHash, sum[:]), message(serverHello, body)...)
	}
	return a, s.checkRecordBoundary()
}

// authenticate exchanges the Finished messages, which prove that both sides know the shared key.
func (s *session) authenticate(secret []byte) (send, receive []byte, err error) {
	ours := derive(secret, "c hs traffic", s.transcript)
	theirs := derive(secret, "s hs traffic", s.transcript)
	if s.in, err = newDirection(theirs); err != nil {
		return nil, nil, err
	}
	if s.out, err = newDirection(ours); err != nil {
		return nil, nil, err
	}
	body, err := s.readMessage(encryptedExtensions)
	if err != nil {
		return nil, nil, err
	}
	if err := checkEncryptedExtensions(body); err != nil {
		return nil, nil, err
	}
	proof := finishedMAC(theirs, s.transcript)
	if body, err = s.readMessage(finished); err != nil {
		return nil, nil, err
	}
	if len(body) != len(proof) {
		return nil, nil, malformed("Finished")
	}
	if !hmac.Equal(body, proof) {
		return nil, nil, violated(decryptError, "it does not prove that it knows the shared key")
	}
	if err := s.checkRecordBoundary(); err != nil {
		return nil, nil, err
	}
	// Derive the secrets for the application data (7.1). They cover the transcript up to the server's Finished.
	main := extract(make([]byte, sha256.Size), derive(secret, "derived", sha256.New()))
	send = derive(main, "c ap traffic", s.transcript)
	receive = derive(main, "s ap traffic", s.transcript)
	return send, receive, s.send(recordHandshake, message(finished, finishedMAC(ours, s.transcript)))
}

// Types of extensions (4.2).
const (
	extGroups    = 10
	extPSK       = 41
	extVersions  = 43
	extCookie    = 44
	extPSKModes  = 45
	extKeyShares = 51
)

// clientOffer is the content of the ClientHello. A second ClientHello has to repeat it (4.1.2).
type clientOffer struct {
	name              string // of the shared key
	early             []byte // the early secret
	public            []byte // this side's X25519 key
	random, sessionID [32]byte
}

// serverReply is an accepted ServerHello, or a HelloRetryRequest if it has a cookie.
type serverReply struct {
	share      []byte // the server's X25519 key
	cookie     []byte // the data of that extension
	transcript []byte // what precedes the second ClientHello
}

// hello returns a ClientHello. Its last bytes, the binder, prove that this machine knows the key (4.2.11.2).
func (o *clientOffer) hello(retry *serverReply) ([]byte, error) {
	const pskWithECDH = 1
	group := encodeUint16(uint16(tls.X25519))
	covered := sha256.New() // the transcript that the binder covers
	extensions := slices.Concat(
		extension(extVersions, vector(1, encodeUint16(tls.VersionTLS13))),
		extension(extGroups, vector(2, group)),
		extension(extKeyShares, vector(2, slices.Concat(group, vector(2, o.public)))),
		extension(extPSKModes, vector(1, []byte{pskWithECDH})))
	if retry != nil {
		extensions = append(extensions, extension(extCookie, retry.cookie)...)
		covered.Write(retry.transcript)
	}
	identities := vector(2, append(vector(2, []byte(o.name)), 0, 0, 0, 0)) // an external key has the age 0
	// The binder is zeroes at first, because it depends on the rest of the message.
	binders := vector(2, vector(1, make([]byte, sha256.Size)))
	extensions = append(extensions, extension(extPSK, slices.Concat(identities, binders))...) // it has to be the last one
	switch tooLong := len(extensions) > math.MaxUint16; {
	case tooLong && retry != nil:
		return nil, violated(illegalParameter, "its cookie is too long")
	case tooLong || o.name == "":
		return nil, errors.New("the name of the shared key is empty or too long")
	}
	// The fields are the legacy version, the random, the session ID, the ciphers, "no compression", and the
	// extensions.
	hello := message(clientHello, slices.Concat(encodeUint16(tls.VersionTLS12), o.random[:], vector(1, o.sessionID[:]),
		vector(2, encodeUint16(pskCipher)), vector(1, []byte{0}), vector(2, extensions)))
	covered.Write(hello[:len(hello)-len(binders)])
	copy(hello[len(hello)-sha256.Size:], finishedMAC(derive(o.early, "ext binder", sha256.New()), covered))
	return hello, nil
}

// parseReply checks a ServerHello or HelloRetryRequest against the offer (4.1.3, 4.1.4).
func (o *clientOffer) parseReply(body cryptobyte.String, retried bool) (*serverReply, error) {
	var (
		legacy, cipher uint16
		compression    uint8
		random         []byte
		sessionID      cryptobyte.String
	)
	hasSessionID := body.ReadUint16(&legacy) && body.ReadBytes(&random, 32) && body.ReadUint8LengthPrefixed(&sessionID)
	parsed := hasSessionID && body.ReadUint16(&cipher) && body.ReadUint8(&compression)
	if !parsed || len(sessionID) > 32 {
		return nil, malformed("ServerHello")
	}
	if body.Empty() { // a server of an older version may omit the list
		body = vector(2, nil)
	}
	found, err := parseExtensions(body, "ServerHello")
	if err != nil {
		return nil, err
	}
	if err := checkVersion(legacy, random, found); err != nil {
		return nil, err
	}
	// A HelloRetryRequest is a ServerHello whose random is this constant.
	retryRandom := sha256.Sum256([]byte("HelloRetryRequest"))
	switch retry := bytes.Equal(random, retryRandom[:]); {
	case retry && retried:
		return nil, violated(unexpectedMessage, "it sends a second HelloRetryRequest")
	case !bytes.Equal(sessionID, o.sessionID[:]):
		return nil, violated(illegalParameter, "it does not echo the session ID")
	case cipher != pskCipher:
		return nil, violated(illegalParameter, "it chooses %s instead of ChaCha20-Poly1305", tls.CipherSuiteName(cipher))
	case compression != 0:
		return nil, violated(illegalParameter, "it chooses compression")
	case retry:
		return found.parseRetry()
	}
	return found.parseAccepted()
}

// checkVersion accepts only TLS 1.3 (4.1.3, 4.2.1, D.1, D.5).
func checkVersion(legacy uint16, random []byte, found extensions) error {
	version, present := found[extVersions]
	switch {
	case !present && string(random[24:31]) == "DOWNGRD" && random[31] <= 1:
		// A server that supports TLS 1.3 ends its random with this marker if it negotiates an older version.
		return violated(illegalParameter, "it knows TLS 1.3 and chooses an older version")
	case !present || legacy < tls.VersionTLS10:
		return violated(protocolVersion, "it does not use TLS 1.3")
	case len(version) != 2:
		return malformed("supported_versions")
	case !bytes.Equal(version, encodeUint16(tls.VersionTLS13)):
		return violated(illegalParameter, "it chooses the version %#x, which was not offered", []byte(version))
	}
	return nil
}

// extensions are the data of a message's extensions, by type.
type extensions map[uint16]cryptobyte.String

// parseExtensions reads the list of extensions with which a message ends. in is the name of that message, for
// errors.
func parseExtensions(rest cryptobyte.String, in string) (extensions, error) {
	var list cryptobyte.String
	if !rest.ReadUint16LengthPrefixed(&list) || !rest.Empty() {
		return nil, malformed(in)
	}
	found := extensions{}
	for !list.Empty() {
		var kind uint16
		var data cryptobyte.String
		if !list.ReadUint16(&kind) || !list.ReadUint16LengthPrefixed(&data) {
			return nil, malformed(in)
		}
		if _, twice := found[kind]; twice {
			return nil, violated(illegalParameter, "its %s has extension %d twice", in, kind)
		}
		found[kind] = data
	}
	return found, nil
}

// allowOnly refuses all extensions but the allowed ones. The alert depends on whether this client knows them (4.2).
func (e extensions) allowOnly(in string, allowed ...uint16) error {
	for _, kind := range slices.Sorted(maps.Keys(e)) {
		switch {
		case slices.Contains(allowed, kind):
			// The extension is allowed here.
		case slices.Contains([]uint16{extGroups, extPSK, extVersions, extCookie, extPSKModes, extKeyShares}, kind):
			return violated(illegalParameter, "extension %d does not belong in its %s", kind, in)
		default:
			return violated(unsupportedExtension, "its %s has extension %d, which was not offered", in, kind)
		}
	}
	return nil
}

// parseRetry checks the extensions of a HelloRetryRequest. The offer has a key for its only group, so a cookie is all
// that a server can ask for (4.1.4, 4.2.8).
func (e extensions) parseRetry() (*serverReply, error) {
	if err := e.allowOnly("HelloRetryRequest", extVersions, extCookie, extKeyShares); err != nil {
		return nil, err
	}
	if _, present := e[extKeyShares]; present {
		return nil, violated(illegalParameter, "it asks for another key than the X25519 key that it got")
	}
	data, present := e[extCookie]
	if !present {
		return nil, violated(illegalParameter, "its HelloRetryRequest asks for no change")
	}
	var cookie cryptobyte.String
	if !data.ReadUint16LengthPrefixed(&cookie) || cookie.Empty() || !data.Empty() {
		return nil, malformed("cookie")
	}
	return &serverReply{cookie: e[extCookie]}, nil
}

// parseAccepted checks that the extensions of a ServerHello accept the shared key and X25519 (4.2.8, 4.2.11).
func (e extensions) parseAccepted() (*serverReply, error) {
	if err := e.allowOnly("ServerHello", extVersions, extPSK, extKeyShares); err != nil {
		return nil, err
	}
	identity, usesKey := e[extPSK]
	data, usesECDH := e[extKeyShares]
	var group uint16
	var share cryptobyte.String
	switch {
	case !usesKey:
		return nil, violated(handshakeFailure, "it does not use the shared key")
	case len(identity) != 2:
		return nil, malformed("pre_shared_key")
	case !bytes.Equal(identity, encodeUint16(0)):
		return nil, violated(illegalParameter, "it chooses a shared key that was not offered")
	case !usesECDH:
		return nil, violated(illegalParameter, "it uses the shared key without X25519")
	}
	parsed := data.ReadUint16(&group) && data.ReadUint16LengthPrefixed(&share) && data.Empty()
	switch {
	case !parsed || share.Empty():
		return nil, malformed("key_share")
	case group != uint16(tls.X25519):
		return nil, violated(illegalParameter, "it chooses %v instead of X25519", tls.CurveID(group))
	}
	return &serverReply{share: share}, nil
}

// checkEncryptedExtensions allows only the server's list of groups, which a client need not use (4.2.7, 4.3.1).
func checkEncryptedExtensions(body []byte) error {
	found, err := parseExtensions(body, "EncryptedExtensions")
	if err != nil {
		return err
	}
	if data, present := found[extGroups]; present {
		var groups cryptobyte.String
		parsed := data.ReadUint16LengthPrefixed(&groups) && data.Empty()
		if !parsed || groups.Empty() || len(groups)%2 != 0 {
			return malformed("supported_groups")
		}
	}
	return found.allowOnly("EncryptedExtensions", extGroups)
}

func encodeUint16(n uint16) []byte { return binary.BigEndian.AppendUint16(nil, n) }

func extension(kind uint16, data []byte) []byte {
	return append(encodeUint16(kind), vector(2, data)...)
}
