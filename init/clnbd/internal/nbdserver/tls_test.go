// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/key"
)

// newKey returns the settings of both sides for a new key file.
func newKey(t *testing.T) (server, client *tls.Config) {
	path := filepath.Join(t.TempDir(), "key")
	if err := key.Make(path); err != nil {
		t.Fatal(err)
	}
	client = must(key.Load(path)).Config(nil)
	server = &tls.Config{Certificates: client.Certificates, ClientCAs: x509.NewCertPool()}
	server.ClientCAs.AppendCertsFromPEM(must(os.ReadFile(path)))
	return server, client
}

func encrypted(t *testing.T) (*fixture, *tls.Config) {
	server, client := newKey(t)
	f := prepare(t, image(t, 1<<20), false, false)
	f.config.TLS = func() *tls.Config { return server }
	f.config.Gate = funcGate{option: func(context.Context, uint32, []byte) ([]byte, bool) { return nil, true }}.open
	return f.listen(), client
}

// counter counts the bytes that are read.
type counter struct {
	net.Conn
	n int
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.n += n
	return n, err
}

func TestTLS(t *testing.T) {
	f, config := encrypted(t)
	config.ClientSessionCache = tls.NewLRUClientSessionCache(1) // so it asks for tickets
	c := f.dial("127.0.0.1").greet(fixedNewstyle)
	for _, option := range []uint32{optList, optInfo, optGo, 1000} {
		c.ask(option, infoData("data"), repErrTLS)
	}
	c.ask(optStartTLS, "x", repErrInvalid)
	c.ask(optStartTLS, "", repAck)
	socket := &counter{Conn: c.Conn}
	stream := tls.Client(socket, config)
	if err := stream.Handshake(); err != nil {
		t.Fatal(err)
	}
	c.Conn, socket.n = stream, 0
	c.ask(1000, "", RepGate, repAck)
	// A client's kernel fails on a session ticket. One record has a header, a type and a tag.
	if want := 5 + 2*20 + 1 + 16; socket.n != want {
		t.Errorf("%d bytes have followed the handshake, want one record of %d", socket.n, want)
	}
	c.ask(optStartTLS, "", repErrInvalid)
	c.ask(optGo, infoData("data"), repInfo, repAck)
	data := strings.Repeat("secret", 100000)
	if c.write(0, 0, data); c.read(0, len(data)) != data {
		t.Error("read other data")
	}
}

// TestTLS12: nbd-client 3.24 has no later version.
func TestTLS12(t *testing.T) {
	f, config := encrypted(t)
	config.MinVersion, config.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	c := f.dial("127.0.0.1").greet(fixedNewstyle)
	c.ask(optStartTLS, "", repAck)
	c.Conn = tls.Client(c.Conn, config)
	c.ask(optGo, infoData("data"), repInfo, repAck)
}

// insist makes a client send a certificate whatever the server asks for.
func insist(c *tls.Config, certificate tls.Certificate) {
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }
}

// tryTLS returns nil if the server answers an encrypted option.
func (f *fixture) tryTLS(config *tls.Config) error {
	c := f.dial("127.0.0.1").greet(fixedNewstyle)
	c.ask(optStartTLS, "", repAck)
	stream := tls.Client(c.Conn, config)
	_, err := stream.Write(encodeOption(optList, ""))
	if err == nil {
		_, err = io.ReadFull(stream, make([]byte, 1))
	}
	return err
}

func TestCertificatesOfAnAuthority(t *testing.T) {
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	valid := time.Now().AddDate(1, 0, 0)
	issue := func(c x509.Certificate, parent *x509.Certificate) *x509.Certificate {
		return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, &c, cmp.Or(parent, &c), private.Public(), private))))
	}
	root := issue(x509.Certificate{Subject: pkix.Name{CommonName: "root"}, NotAfter: valid, IsCA: true, BasicConstraintsValid: true}, nil)
	middle := issue(x509.Certificate{Subject: pkix.Name{CommonName: "middle"}, NotAfter: valid, IsCA: true, BasicConstraintsValid: true}, root)
	server, config := newKey(t)
	server.ClientCAs.AddCert(root)
	f := prepare(t, image(t, page), false, false)
	f.config.TLS = func() *tls.Config { return server }
	f.listen()
	for _, with := range []struct {
		usage    x509.ExtKeyUsage
		end      time.Time
		accepted bool
	}{
		{x509.ExtKeyUsageClientAuth, valid, true},
		{x509.ExtKeyUsageServerAuth, valid, true},
		{x509.ExtKeyUsageEmailProtection, valid, false},
		{x509.ExtKeyUsageClientAuth, valid.AddDate(-2, 0, 0), false},
	} {
		leaf := issue(x509.Certificate{Subject: pkix.Name{CommonName: "node"}, NotAfter: with.end, ExtKeyUsage: []x509.ExtKeyUsage{with.usage}}, middle)
		insist(config, tls.Certificate{Certificate: [][]byte{leaf.Raw, middle.Raw}, PrivateKey: private})
		if err := f.tryTLS(config); (err == nil) != with.accepted {
			t.Errorf("%+v: %v", with, err)
		}
	}
}

func TestTLSRefuses(t *testing.T) {
	f, good := encrypted(t)
	_, stranger := newKey(t)
	for name, change := range map[string]func(*tls.Config){
		"no certificate": func(c *tls.Config) { c.Certificates = nil },
		"another key":    func(c *tls.Config) { insist(c, stranger.Certificates[0]) },
		"TLS 1.1":        func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS11, tls.VersionTLS11 },
		"CBC": func(c *tls.Config) {
			c.MinVersion, c.MaxVersion, c.CipherSuites = tls.VersionTLS12, tls.VersionTLS12, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}
		},
	} {
		config := good.Clone()
		change(config)
		if err := f.tryTLS(config); err == nil || os.IsTimeout(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	c := f.dial("127.0.0.1").greet(fixedNewstyle)
	c.ask(optExportName, "data")
	c.expectEnd()
}

func TestPlaintextAfterStartTLSIsNotUsed(t *testing.T) {
	f, config := encrypted(t)
	c := f.dial("127.0.0.1").greet(fixedNewstyle)
	must(c.Write(append(encodeOption(optStartTLS, ""), encodeOption(optGo, infoData("data"))...)))
	c.replies(repAck)
	if err := tls.Client(c.Conn, config).Handshake(); err == nil || os.IsTimeout(err) {
		t.Errorf("the handshake: %v", err)
	}
}

func TestMissingKeyAdmitsNoClient(t *testing.T) {
	f := prepare(t, image(t, page), false, false)
	f.config.TLS = func() *tls.Config { return nil }
	c := f.listen().dial("127.0.0.1").greet(fixedNewstyle)
	c.ask(optGo, infoData("data"), repErrTLS)
	c.ask(optStartTLS, "")
	c.expectEnd()
}
