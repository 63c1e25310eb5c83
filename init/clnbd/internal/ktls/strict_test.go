// SPDX-License-Identifier: Apache-2.0

package ktls

import (
	"bytes"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var changeCipherSpec = record(recordCipher, []byte{1})

func with(kind uint16, data ...byte) func(*hello) {
	return func(h *hello) { h.extensions[kind] = data }
}

func without(kind uint16) func(*hello) { return func(h *hello) { delete(h.extensions, kind) } }

// before sends records before the ServerHello.
func before(records ...byte) func(*hello) {
	return func(h *hello) { h.records = func(m []byte) []byte { return slices.Concat(records, plain(m)) } }
}

// aborts checks that the client fails, and sends one alert and no Finished.
func (s *server) aborts(t *testing.T, want tls.AlertError) {
	s.t = t
	if err := s.connect(); err == nil || s.finished || !slices.Equal(s.alerts, []tls.AlertError{want}) {
		t.Errorf("%v, with the alerts %v; want %v", err, s.alerts, want)
	}
}

// TestAllowed: the client accepts what RFC 8446 leaves to a server.
func TestAllowed(t *testing.T) {
	for name, s := range map[string]*server{
		"usual":                  {},
		"change_cipher_spec":     {hello: before(changeCipherSpec...), rest: func(s *server) []byte { return slices.Concat(changeCipherSpec, s.sealed(s.flight())) }},
		"another legacy_version": {hello: func(h *hello) { h.legacy = tls.VersionTLS10 }},
		"another record version": {hello: func(h *hello) {
			h.records = func(m []byte) []byte { return append([]byte{recordHandshake, 9, 9}, vector(2, m)...) }
		}},
		"one byte in each record": {
			hello: func(h *hello) { h.records = func(m []byte) []byte { return split(m, 1, plain) } },
			rest:  func(s *server) []byte { return split(s.flight(), 1, s.sealed) },
		},
		"the most padding": {rest: func(s *server) []byte {
			inner := append(s.flight(), recordHandshake)
			return s.out.seal(append(inner, make([]byte, maxContent+1-len(inner))...))
		}},
		"its groups":    {rest: func(s *server) []byte { return s.sealed(s.flight(extension(extGroups, vector(2, []byte{0, 23}))...)) }},
		"a cookie":      {retry: []func(*hello){nil}},
		"a long cookie": {retry: []func(*hello){with(extCookie, vector(2, make([]byte, 40000))...)}},
	} {
		t.Run(name, func(t *testing.T) {
			s.t = t
			if err := s.connect(); err != nil || !s.finished || s.changes != 1 || len(s.alerts) > 0 {
				t.Errorf("%v; Finished %t, %d change_cipher_spec, alerts %v", err, s.finished, s.changes, s.alerts)
			}
		})
	}
}

// TestCookie: the second ClientHello repeats the first one, and adds the cookie.
func TestCookie(t *testing.T) {
	s := &server{t: t, retry: []func(*hello){nil}}
	if err := s.connect(); err != nil || len(s.hellos) != 2 {
		t.Fatalf("%v, %d hellos", err, len(s.hellos))
	}
	if !bytes.Equal(s.hellos[0][4:71], s.hellos[1][4:71]) || !bytes.Contains(s.hellos[1], extension(extCookie, vector(2, []byte("a cookie")))) {
		t.Errorf("%x\n%x", s.hellos[0], s.hellos[1])
	}
}

func TestBadServerHello(t *testing.T) {
	body := func(change func([]byte) []byte) func(*hello) { return func(h *hello) { h.body = change } }
	records := func(change func([]byte) []byte) func(*hello) { return func(h *hello) { h.records = change } }
	for alert, changes := range map[tls.AlertError]map[string]func(*hello){
		protocolVersion: {
			"no supported_versions": without(extVersions),
			"no extensions":         body(func(b []byte) []byte { return b[:70] }),
			"SSL 3.0":               func(h *hello) { h.legacy = 0x0300 },
		},
		illegalParameter: {
			"downgrade":          func(h *hello) { delete(h.extensions, extVersions); copy(h.random[24:], "DOWNGRD\x01") },
			"TLS 1.2":            with(extVersions, 3, 3),
			"a later version":    with(extVersions, 3, 5),
			"no session ID":      func(h *hello) { h.sessionID = nil },
			"another session ID": func(h *hello) { h.sessionID[0]++ },
			"another cipher":     func(h *hello) { h.cipher = tls.TLS_AES_128_GCM_SHA256 },
			"compression":        func(h *hello) { h.compression = 1 },
			"an extension twice": func(h *hello) { h.more = extension(extPSK, encodeUint16(0)) },
			"supported_groups":   with(extGroups, 0, 2, 0, 29),
			"a cookie":           with(extCookie, 0, 1, 1),
			"another identity":   with(extPSK, 0, 1),
			"no key_share":       without(extKeyShares),
			"another group":      func(h *hello) { h.extensions[extKeyShares][1] = byte(tls.CurveP256) },
			"a short key":        with(extKeyShares, keyShare(tls.X25519, make([]byte, 31))...),
			"a key of low order": with(extKeyShares, keyShare(tls.X25519, make([]byte, 32))...),
		},
		unsupportedExtension: {"not offered": with(16)},
		handshakeFailure:     {"no pre_shared_key": without(extPSK)},
		decodeError: {
			"truncated":               body(func(b []byte) []byte { return b[:40] }),
			"truncated extensions":    body(func(b []byte) []byte { return b[:len(b)-1] }),
			"bytes after extensions":  body(func(b []byte) []byte { return append(b, 0) }),
			"half an extension":       func(h *hello) { h.more = []byte{0, 16, 0} },
			"a long session ID":       func(h *hello) { h.sessionID = make([]byte, 33) },
			"long supported_versions": with(extVersions, 3, 4, 0),
			"long pre_shared_key":     with(extPSK, 0, 0, 0),
			"wrong length of the key": func(h *hello) { h.extensions[extKeyShares][3]-- },
			"a message of 16 MiB":     before(plain([]byte{serverHello, 255, 255, 255})...),
			"a long alert":            before(record(recordAlert, []byte{2, 40, 0})...),
		},
		unexpectedMessage: {
			"another message":             before(plain(message(finished, nil))...),
			"an empty record":             before(plain(nil)...),
			"an unknown record":           before(record(24, []byte{1})...),
			"application data":            before(record(recordData, []byte{1})...),
			"change_cipher_spec of 2":     before(record(recordCipher, []byte{2})...),
			"a long change_cipher_spec":   before(record(recordCipher, []byte{1, 1})...),
			"endless change_cipher_spec":  before(bytes.Repeat(changeCipherSpec, 100)...),
			"change_cipher_spec within":   records(func(m []byte) []byte { return slices.Concat(plain(m[:9]), changeCipherSpec, plain(m[9:])) }),
			"a message across key change": records(func(m []byte) []byte { return plain(append(m, encryptedExtensions)) }),
		},
		recordOverflow: {
			"too long for plaintext":  before(plain(make([]byte, maxContent+1))...),
			"too long for any record": before(plain(make([]byte, maxRecord+1))...),
		},
	} {
		for name, change := range changes {
			t.Run(name, func(t *testing.T) { (&server{hello: change}).aborts(t, alert) })
		}
	}
}

func TestBadRetry(t *testing.T) {
	for alert, tests := range map[tls.AlertError]map[string][]func(*hello){
		illegalParameter: {
			"no change":          {without(extCookie)},
			"the same group":     {with(extKeyShares, 0, 29)},
			"another group":      {with(extKeyShares, 0, 23)},
			"pre_shared_key":     {with(extPSK, 0, 0)},
			"another cipher":     {func(h *hello) { h.cipher = tls.TLS_AES_128_GCM_SHA256 }},
			"another session ID": {func(h *hello) { h.sessionID[0]++ }},
			"a cookie too long":  {with(extCookie, vector(2, make([]byte, 65500))...)},
		},
		protocolVersion:      {"no supported_versions": {without(extVersions)}},
		unsupportedExtension: {"not offered": {with(16)}},
		decodeError:          {"an empty cookie": {with(extCookie, 0, 0)}},
		unexpectedMessage:    {"twice": {nil, nil}},
	} {
		for name, retry := range tests {
			t.Run(name, func(t *testing.T) { (&server{retry: retry}).aborts(t, alert) })
		}
	}
}

func TestBadEncryptedMessages(t *testing.T) {
	type rest = func(*server) []byte
	list := func(list ...byte) rest { return func(s *server) []byte { return s.sealed(s.flight(list...)) } }
	inner := func(inner ...byte) rest { return func(s *server) []byte { return s.out.seal(inner) } }
	messages := func(m ...[]byte) rest {
		return func(s *server) []byte { return s.sealed(s.finish(slices.Concat(m...))) }
	}
	flip := func(b []byte) []byte { b[len(b)-1] ^= 1; return b }
	empty, groups := message(encryptedExtensions, vector(2, nil)), extension(extGroups, vector(2, []byte{0, 23}))
	const certificate, certificateRequest = 11, 13
	for alert, tests := range map[tls.AlertError]map[string]rest{
		unexpectedMessage: {
			"not encrypted":                func(s *server) []byte { return plain(s.flight()) },
			"Finished not encrypted":       func(s *server) []byte { f := s.flight(); return append(s.sealed(f[:6]), plain(f[6:])...) },
			"bad change_cipher_spec":       func(s *server) []byte { return append(record(recordCipher, []byte("text")), s.sealed(s.flight())...) },
			"encrypted change_cipher_spec": inner(1, recordCipher),
			"application data":             inner(1, recordData),
			"only padding":                 inner(0, 0, 0),
			"an empty message record":      inner(recordHandshake),
			"an empty alert":               inner(recordAlert),
			"no EncryptedExtensions":       messages(),
			"EncryptedExtensions twice":    messages(empty, empty),
			"Certificate":                  messages(empty, message(certificate, make([]byte, 4))),
			"CertificateRequest":           messages(empty, message(certificateRequest, make([]byte, 3))),
			"KeyUpdate":                    messages(empty, message(keyUpdate, []byte{0})),
			"a ticket before Finished":     messages(empty, ticket),
			"a ticket beside Finished":     func(s *server) []byte { return s.sealed(append(s.flight(), ticket...)) },
		},
		badRecordMAC: {
			"a changed record": func(s *server) []byte { return flip(s.sealed(s.flight())) },
			"a short record":   func(*server) []byte { return record(recordData, []byte{1}) },
			"a record twice":   func(s *server) []byte { return bytes.Repeat(s.sealed(empty), 2) },
		},
		recordOverflow:       {"too much padding": inner(append([]byte{1, recordHandshake}, make([]byte, maxContent)...)...)},
		unsupportedExtension: {"not offered": list(extension(16, nil)...), "early_data": list(extension(42, nil)...)},
		illegalParameter: {
			"key_share":          list(extension(extKeyShares, nil)...),
			"an extension twice": list(bytes.Repeat(groups, 2)...),
		},
		decodeError: {
			"no list":          messages(message(encryptedExtensions, nil)),
			"bytes after list": messages(message(encryptedExtensions, []byte{0, 0, 0})),
			"half a group":     list(extension(extGroups, vector(2, []byte{0}))...),
			"a short Finished": func(s *server) []byte { return s.sealed(slices.Concat(empty, message(finished, make([]byte, 31)))) },
		},
		decryptError: {"a wrong Finished": func(s *server) []byte { return s.sealed(flip(s.flight())) }},
	} {
		for name, rest := range tests {
			t.Run(name, func(t *testing.T) { (&server{rest: rest}).aborts(t, alert) })
		}
	}
}

// TestRefusals: the server's alert, its silence and its wrong key are errors that name the shared key.
func TestRefusals(t *testing.T) {
	for name, s := range map[string]*server{
		"an alert":           {hello: before(record(recordAlert, []byte{levelFatal, 115})...)},
		"a warning":          {hello: before(record(recordAlert, []byte{1, 112})...)},
		"an encrypted alert": {rest: func(s *server) []byte { return s.out.seal([]byte{levelFatal, 40, recordAlert}) }},
		"the end":            {rest: func(*server) []byte { return nil }},
		"another key":        {key: make([]byte, 32)},
	} {
		s.t = t
		if err := s.connect(); err == nil || !strings.Contains(err.Error(), "the shared key") || s.finished || len(s.alerts) > 0 {
			t.Errorf("%s: %v, with the alerts %v", name, err, s.alerts)
		}
	}
}

func TestBadName(t *testing.T) {
	for _, name := range []string{"", strings.Repeat("n", 1<<16)} {
		var conn bytes.Buffer
		if _, _, err := handshake(&conn, name, testKey); err == nil || !strings.Contains(err.Error(), "the name of the shared key") || conn.Len() > 0 {
			t.Errorf("%d bytes: %v", len(name), err)
		}
	}
}

// damaged makes a handshake in which mask is added, by XOR, to one part of the server's answer. The server computes
// its Finished from what it has sent, so only the client's checks can notice the damage.
func damaged(t *testing.T, part uint8, at uint16, mask []byte) {
	var changed []int
	damage := func(b []byte) []byte {
		start := int(at) % (len(b) + 1)
		b = append(slices.Clone(b), make([]byte, max(0, start+len(mask)-len(b)))...)
		for i, m := range mask {
			if b[start+i] ^= m; m != 0 {
				changed = append(changed, start+i)
			}
		}
		return b
	}
	s := &server{t: t}
	free := func(int) bool { return false } // whether a server may choose this byte
	switch part % 5 {
	case 0:
		s.hello, free = func(h *hello) { h.body = damage }, func(i int) bool { return i < 34 || i == 123 } // X25519 ignores the last bit
	case 1:
		s.retry, free = []func(*hello){func(h *hello) { h.body = damage }}, func(i int) bool { return i < 2 || i >= 70 }
	case 2:
		s.hello = func(h *hello) { h.records = func(m []byte) []byte { return damage(plain(m)) } }
		free = func(i int) bool { return i == 1 || i == 2 || i >= 133 } // the version, and further records
	case 3:
		s.rest = func(s *server) []byte { return split(damage(s.flight()), maxContent, s.sealed) }
	case 4:
		s.rest = func(s *server) []byte {
			return s.sealed(s.finish(message(encryptedExtensions, damage(vector(2, nil)))))
		}
		free = func(int) bool { return bytes.Contains(mask, []byte{extGroups}) }
	}
	err := s.connect()
	if err == nil && slices.ContainsFunc(changed, func(i int) bool { return !free(i) }) {
		t.Errorf("part %d is accepted with changes at %v", part%5, changed)
	}
	if v, ok := errors.AsType[*violation](err); err != nil && s.finished || len(s.alerts) > 1 || len(s.alerts) == 1 && (!ok || v.alert != s.alerts[0]) {
		t.Errorf("%v; Finished %t, alerts %v", err, s.finished, s.alerts)
	}
}

// TestDamage changes every byte of every part of the server's answer.
func TestDamage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for part, size := range []uint16{125, 93, 134, 43, 3} {
		for at := range size {
			damaged(t, uint8(part), at, []byte{byte(1 + random.IntN(255))})
		}
	}
}

func FuzzHandshake(f *testing.F) {
	for part := range uint8(5) {
		f.Add(part, uint16(0), []byte{})
		f.Add(part, uint16(70), []byte{0, 4})
	}
	f.Add(uint8(4), uint16(0), vector(2, extension(extGroups, vector(2, []byte{0, 23}))))
	f.Fuzz(func(t *testing.T, part uint8, at uint16, mask []byte) {
		damaged(t, part, at, mask[:min(len(mask), 1000)])
	})
}
