// SPDX-License-Identifier: Apache-2.0

package key

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestMake: the file works for all machines that have it, only its owner can read it, and it is not
// replaced.
func TestMake(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clnbd.key")
	if err := Make(path); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := Make(path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second time: %v", err)
	}
	if after, err := os.ReadFile(path); err != nil || string(after) != string(before) {
		t.Errorf("it was replaced, %v", err)
	}
	k, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if k.String() != string(before) {
		t.Error("a copy differs from the file")
	}
	if w := k.Warning(time.Now()); w != "" || time.Until(k.Expires()) < 99*365*24*time.Hour {
		t.Errorf("%q, expires %v", w, k.Expires())
	}
	if err := shake(t, k, k, "192.0.2.9"); err != nil {
		t.Errorf("two machines with one file: %v", err)
	}
}

// shake makes the handshake of a client that knows its server by a name, and returns the client's error.
func shake(t *testing.T, client, server *Key, name string) error {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_ = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{server.own}, ClientAuth: tls.RequireAnyClientCert}).Handshake() // the client has the error
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return tls.Client(conn, client.Config([]string{name})).Handshake()
}

// authority signs certificates as a company does.
type authority struct {
	*testing.T
	certificate *x509.Certificate
	private     *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	a := &authority{T: t}
	a.certificate, a.private = a.sign("company", time.Now().AddDate(10, 0, 0))
	return a
}

// sign makes a certificate for a machine. The first one is the authority's own.
func (a *authority) sign(name string, end time.Time) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: end, BasicConstraintsValid: true}
	parent, signer := a.certificate, a.private
	if parent == nil {
		c.IsCA, c.KeyUsage, parent, signer = true, x509.KeyUsageCertSign, c, private
	}
	raw, err := x509.CreateCertificate(rand.Reader, c, parent, &private.PublicKey, signer)
	if err != nil {
		a.Fatal(err)
	}
	if c, err = x509.ParseCertificate(raw); err != nil {
		a.Fatal(err)
	}
	return c, private
}

// file returns the text of a machine's key file, with the private key first.
func (a *authority) file(name string, end time.Time) string {
	a.Helper()
	c, private := a.sign(name, end)
	raw, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		a.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: raw})) + string(encode(a.certificate)) + string(encode(c))
}

func (a *authority) key(name string, end time.Time) *Key {
	a.Helper()
	k, err := Parse(strings.ReplaceAll(a.file(name, end), "\n", "\r\n"))
	if err != nil {
		a.Fatal(err)
	}
	return k
}

// TestOwnCertificates: with a company's certificates the server is the machine that the line names.
// Others of the company, and of other authorities, cannot pose as it.
func TestOwnCertificates(t *testing.T) {
	a, later := newAuthority(t), time.Now().AddDate(1, 0, 0)
	client := a.key("alpha", later)
	if copied, err := Parse(client.String()); err != nil || !copied.own.Leaf.Equal(client.own.Leaf) || !strings.HasPrefix(client.String(), string(encode(client.own.Leaf))) {
		t.Errorf("a copy has another certificate first, %v", err)
	}
	if err := shake(t, client, a.key("gamma", later), "gamma"); err != nil {
		t.Error(err)
	}
	for want, server := range map[string]*Key{
		"is for another machine, not for gamma": a.key("beta", later),
		"signed by unknown authority":           newAuthority(t).key("gamma", later),
		"has expired":                           a.key("gamma", time.Now().Add(-time.Hour)),
	} {
		if err := shake(t, client, server, "gamma"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestWarning(t *testing.T) {
	k := newAuthority(t).key("alpha", time.Date(2030, 6, 15, 12, 0, 0, 0, time.UTC))
	for day, want := range map[string]string{
		"2030-05-01": "",
		"2030-05-20": "its certificate expires on 2030-06-15",
		"2030-06-16": "its certificate expired on 2030-06-15",
	} {
		now, err := time.Parse(time.DateOnly, day)
		if err != nil {
			t.Fatal(err)
		}
		if w := k.Warning(now); !strings.HasPrefix(w, want) || want == "" && w != "" {
			t.Errorf("on %s: %q, want %q", day, w, want)
		}
	}
}

// TestShortLife: a certificate that is renewed after two thirds of its life causes no warning, and does not hide the
// expiry of its authority.
func TestShortLife(t *testing.T) {
	now := time.Now()
	k := newAuthority(t).key("alpha", now.Add(24*time.Hour))
	k.own.Leaf.NotBefore = now
	for age, warns := range map[time.Duration]bool{0: false, 17 * time.Hour: false, 19 * time.Hour: true} {
		if w := k.Warning(now.Add(age)); (w != "") != warns {
			t.Errorf("after %v: %q", age, w)
		}
	}
	k.trusted[0].NotAfter = now.AddDate(0, 0, 20)
	if w := k.Warning(now); !strings.Contains(w, "its authority") {
		t.Errorf("an authority with 20 days left: %q", w)
	}
}

// TestWarningOfAuthority: the warning names an authority that expires before the machine's certificate, also an
// intermediate one.
func TestWarningOfAuthority(t *testing.T) {
	root, later := newAuthority(t), time.Now().AddDate(20, 0, 0)
	issuing := &authority{T: t}
	issuing.certificate, issuing.private = root.sign("issuing", time.Now().AddDate(0, 0, 1))
	k, err := Parse(issuing.file("alpha", later) + string(encode(root.certificate)))
	if err != nil {
		t.Fatal(err)
	}
	if w := k.Warning(time.Now()); !strings.HasPrefix(w, `the certificate of its authority "CN=issuing" expires on `) {
		t.Errorf("intermediate: %q", w)
	}
	if w := root.key("alpha", later).Warning(time.Now().AddDate(11, 0, 0)); !strings.HasPrefix(w, `the certificate of its authority "CN=company" expired on `) {
		t.Errorf("root: %q", w)
	}
}

// TestNotValidYet: an early renewal causes a warning, and the early addition of a second authority does not.
func TestNotValidYet(t *testing.T) {
	now := time.Now()
	k := newAuthority(t).key("alpha", now.AddDate(1, 0, 0))
	next := newAuthority(t).certificate
	next.NotBefore, k.trusted = now.Add(time.Hour), append(k.trusted, next)
	if w := k.Warning(now); w != "" {
		t.Errorf("with the next authority: %q", w)
	}
	k.trusted[0].NotBefore, next.NotBefore = next.NotBefore, k.trusted[0].NotBefore
	if w := k.Warning(now); !strings.HasPrefix(w, `the certificate of its authority "CN=company" is valid only from `) {
		t.Errorf("signed by the next authority: %q", w)
	}
	k.own.Leaf.NotBefore = now.Add(time.Hour)
	if w := k.Warning(now); !strings.HasPrefix(w, "its certificate is valid only from ") {
		t.Errorf("before its time: %q", w)
	}
	if w := k.Warning(now.Add(2 * time.Hour)); w != "" {
		t.Errorf("in its time: %q", w)
	}
}

// TestFormerAuthority: connections work beside an expired authority, and the warning says what ends it.
func TestFormerAuthority(t *testing.T) {
	file := newAuthority(t).file("alpha", time.Now().AddDate(1, 0, 0))
	former, _ := (&authority{T: t}).sign("former", time.Now().AddDate(0, 0, -1))
	k, err := Parse(file + string(encode(former)))
	if err != nil {
		t.Fatal(err)
	}
	if err := shake(t, k, k, "alpha"); err != nil {
		t.Error(err)
	}
	if w := k.Warning(time.Now()); !strings.Contains(w, `"CN=former" expired`) || !strings.Contains(w, "remove it") {
		t.Errorf("with it: %q", w)
	}
	if w := k.Warning(time.Now().AddDate(0, 0, 355)); !strings.HasPrefix(w, "its certificate expires on ") {
		t.Errorf("it hides the machine's certificate: %q", w)
	}
	if k, err = Parse(file); err != nil || k.Warning(time.Now()) != "" {
		t.Errorf("without it: %+v, %v", k, err)
	}
}

// TestShared: a shared key is one line of text, as psktool writes it, and its copy is the same.
func TestShared(t *testing.T) {
	const text = "clnbd:00112233445566778899aabbccddeeff\n"
	k, err := Parse("# for gamma\r\n" + text)
	if err != nil || k.Shared() == nil || k.Shared().Name != "clnbd" || len(k.Shared().Key) != 16 || k.String() != text || k.Warning(time.Now()) != "" {
		t.Errorf("%+v, %v", k, err)
	}
}

// TestParseMistakes: a message says what the file lacks.
func TestParseMistakes(t *testing.T) {
	const shared = "clnbd:00112233445566778899aabbccddeeff\n"
	a := newAuthority(t)
	file := a.file("alpha", time.Now().AddDate(1, 0, 0))
	own := strings.LastIndex(file, "-----BEGIN")
	before, _, _ := strings.Cut(file, "-----BEGIN CERTIFICATE")
	for want, text := range map[string]string{
		"there is no private key":                     "client data /dev/nbd0 gamma 10809\n",
		"there is no certificate for the private key": file[:own],
		"there is no certificate of an authority":     before + file[own:],
		"there are two private keys":                  file + file,
		"the private key has a passphrase":            "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
		"written as NAME:KEY":                         "clnbd:0011\n",
		"there are two shared keys":                   shared + shared,
		"read a certificate":                          "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
