// SPDX-License-Identifier: Apache-2.0

package ktls

import (
	"bufio"
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"hash"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestShared makes the handshake with OpenSSL's server, which writes down the secrets of the connection.
func TestShared(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip(err)
	}
	const key = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
	log := filepath.Join(t.TempDir(), "secrets")
	server := exec.Command("openssl", "s_server", "-accept", "127.0.0.1:0", "-tls1_3", "-nocert", "-psk_identity", "clnbd", "-psk", key, "-keylogfile", log)
	out, err := server.StdoutPipe()
	if err == nil {
		_, err = server.StdinPipe() // it ends with its input
	}
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	}()
	address := ""
	for lines := bufio.NewScanner(out); address == "" && lines.Scan(); {
		if at, found := strings.CutPrefix(lines.Text(), "ACCEPT "); found {
			address = at
		}
	}
	for _, test := range []struct{ name, key, want string }{
		{"clnbd", key, ""},
		{"clnbd", strings.Replace(key, "0", "1", 1), "refuses the shared key"},
		{"another", key, "refuses the shared key"},
	} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		secret, err := hex.DecodeString(test.key)
		if err != nil {
			t.Fatal(err)
		}
		send, receive, err := handshake(conn, test.name, secret)
		if test.want != "" {
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s, %s: %v, want %q", test.name, test.key, err, test.want)
			}
			_ = conn.Close()
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		known := ""
		for end := time.Now().Add(time.Minute); !strings.Contains(known, "\nclient_traffic_secret_0") && time.Now().Before(end); time.Sleep(time.Millisecond) {
			text, err := os.ReadFile(log)
			if err != nil {
				t.Fatal(err)
			}
			known = strings.ToLower(string(text))
		}
		_ = conn.Close() // the server has one client at a time
		for _, s := range [][]byte{send, receive} {
			if !strings.Contains(known, hex.EncodeToString(s)) {
				t.Errorf("the server does not have the secret %x: %s", s, known)
			}
		}
	}
}

var testKey = bytes.Repeat([]byte{7}, 32)

// server is a mock that knows the shared key. It answers within the client's Write, so it needs no goroutine.
// A test changes its correct answers with the hooks.
type server struct {
	t     *testing.T
	key   []byte
	retry []func(*hello)       // one HelloRetryRequest for each, which has a cookie before the change
	hello func(*hello)         // changes the ServerHello
	rest  func(*server) []byte // returns the records after the ServerHello

	bytes.Buffer // what the client has not read yet
	transcript   hash.Hash
	secret       []byte // the server's handshake traffic secret
	in, out      *direction
	hellos       [][]byte
	changes      int // change_cipher_spec records of the client
	finished     bool
	alerts       []tls.AlertError
}

// hello is a ServerHello or HelloRetryRequest.
type hello struct {
	legacy, cipher    uint16
	compression       byte
	random, sessionID []byte
	extensions        map[uint16][]byte
	more              []byte              // at the end of the extensions
	body              func([]byte) []byte // changes the encoded body
	records           func([]byte) []byte // returns the records of the message
}

func (s *server) connect() error {
	s.transcript = sha256.New()
	if s.key == nil {
		s.key = testKey
	}
	_, _, err := handshake(s, "clnbd", testKey)
	return err
}

// Write takes whole records of the client.
func (s *server) Write(p []byte) (int, error) {
	var hello []byte
	for from := bytes.NewReader(p); from.Len() > 0; {
		r, err := readRecord(from)
		if err != nil {
			s.t.Fatalf("the client's record: %v", err)
		}
		kind, content := r[0], r[5:]
		if kind == recordData && bytes.Equal(s.key, testKey) {
			if kind, content, err = s.in.open(r); err != nil {
				return len(p), nil // a hook has made the transcripts differ
			}
		}
		switch {
		case kind == recordCipher:
			s.changes++
		case kind == recordAlert && content[0] == levelFatal:
			s.alerts = append(s.alerts, tls.AlertError(content[1]))
		case kind == recordHandshake && r[0] == recordData:
			s.finished = content[0] == finished
		case kind == recordHandshake:
			hello = append(hello, content...)
		}
	}
	if hello != nil {
		s.answer(hello)
	}
	return len(p), nil
}

func (s *server) answer(client []byte) {
	s.hellos = append(s.hellos, client)
	h := &hello{legacy: tls.VersionTLS12, cipher: pskCipher, random: make([]byte, 32), sessionID: slices.Clone(client[39:71]),
		extensions: map[uint16][]byte{extVersions: {3, 4}}}
	if len(s.retry) > 0 {
		random, sum := sha256.Sum256([]byte("HelloRetryRequest")), sha256.Sum256(client)
		h.random, h.extensions[extCookie] = random[:], vector(2, []byte("a cookie"))
		s.transcript.Write(message(messageHash, sum[:]))
		s.sendHello(h, s.retry[0])
		s.retry = s.retry[1:]
		return
	}
	at := bytes.Index(client, []byte{0, extKeyShares, 0, 38, 0, 36, 0, 29, 0, 32}) + 10
	public, err := ecdh.X25519().NewPublicKey(client[at : at+32])
	s.check(err)
	private, err := ecdh.X25519().GenerateKey(rand.Reader)
	s.check(err)
	common, err := private.ECDH(public)
	s.check(err)
	h.extensions[extPSK], h.extensions[extKeyShares] = encodeUint16(0), keyShare(tls.X25519, private.PublicKey().Bytes())
	s.transcript.Write(client)
	s.sendHello(h, s.hello)
	secret := extract(common, derive(extract(s.key, nil), "derived", sha256.New()))
	s.secret = derive(secret, "s hs traffic", s.transcript)
	s.out, err = newDirection(s.secret)
	s.check(err)
	s.in, err = newDirection(derive(secret, "c hs traffic", s.transcript))
	s.check(err)
	if s.rest == nil {
		s.rest = func(s *server) []byte { return s.sealed(s.flight()) }
	}
	s.Buffer.Write(s.rest(s))
}

func (s *server) sendHello(h *hello, change func(*hello)) {
	h.body = func(b []byte) []byte { return b }
	h.records = func(m []byte) []byte { return split(m, maxContent, plain) }
	if change != nil {
		change(h)
	}
	var list []byte
	for _, kind := range slices.Sorted(maps.Keys(h.extensions)) {
		list = append(list, extension(kind, h.extensions[kind])...)
	}
	m := message(serverHello, h.body(slices.Concat(encodeUint16(h.legacy), h.random, vector(1, h.sessionID), encodeUint16(h.cipher),
		[]byte{h.compression}, vector(2, append(list, h.more...)))))
	s.transcript.Write(m)
	s.Buffer.Write(h.records(m))
}

func (s *server) check(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}

// flight returns EncryptedExtensions with the given list, and Finished.
func (s *server) flight(list ...byte) []byte {
	return s.finish(message(encryptedExtensions, vector(2, list)))
}

// finish appends the Finished message that is correct after the given messages.
func (s *server) finish(messages []byte) []byte {
	s.transcript.Write(messages)
	return append(messages, message(finished, finishedMAC(s.secret, s.transcript))...)
}

// sealed returns an encrypted handshake record.
func (s *server) sealed(content []byte) []byte {
	return s.out.seal(slices.Concat(content, []byte{recordHandshake}))
}

func plain(content []byte) []byte { return record(recordHandshake, content) }

// split returns messages in records of the given size.
func split(messages []byte, size int, wrap func([]byte) []byte) (records []byte) {
	for part := range slices.Chunk(messages, size) {
		records = append(records, wrap(part)...)
	}
	return records
}

func keyShare(group tls.CurveID, key []byte) []byte {
	return append(encodeUint16(uint16(group)), vector(2, key)...)
}
