// SPDX-License-Identifier: Apache-2.0

// Package key creates and reads the key file with which machines authenticate each other on
// encrypted connections. The file holds a private key, its certificate, and the certificates of the
// trusted authorities, all in PEM format:
//
//	err := key.Make("/etc/clnbd.key") // once; every machine gets a copy
//	k, err := key.Load("/etc/clnbd.key")
//	cipher, err := ktls.Client(ctx, conn, k.Config([]string{"gamma"}))
package key

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// maxSize is the maximum size of a key file in bytes.
const maxSize = 1 << 20

// Key is the content of a key file.
type Key struct {
	own     tls.Certificate     // the machine's certificate and what signed it, with the private key
	trusted []*x509.Certificate // authorities
	issuers []*x509.Certificate // intermediate authorities
	private *pem.Block          // the private key, as the file has it

	shared *Shared // if not nil, the file has a pre-shared key, and the fields above are empty
}

// Shared is a named pre-shared key (PSK), which replaces certificates. Only a client can use one.
type Shared struct {
	Name string
	Key  []byte
}

// Shared returns the file's pre-shared key, or nil if the file has certificates.
func (k *Key) Shared() *Shared { return k.shared }

// Load reads a key file.
func Load(path string) (*Key, error) {
	text, err := textfile.Text(path, maxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist: copy it from another machine, or make the first one with clnbd key %[1]s", path)
	}
	if err != nil {
		return nil, err
	}
	if nul := textfile.MissingBOM(path, text); nul != nil {
		return nil, nul
	}
	k, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

// Parse parses the text of a key file. Its parts may be in any order. A pre-shared key is a line in
// the format of psktool(1).
func Parse(text string) (*Key, error) {
	k := &Key{}
	text, _ = textfile.Decode(text)
	if s, err := parseShared(text); s != nil || err != nil {
		return &Key{shared: s}, err
	}
	var all []*x509.Certificate
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "CERTIFICATE":
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("read a certificate: %w", err)
			}
			all = append(all, c)
		case block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "":
			return nil, errors.New("the private key has a passphrase, which no program can type at boot: remove it with openssl pkey")
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			if k.private != nil {
				return nil, errors.New("there are two private keys: keep only the key of this machine")
			}
			k.private = block
		}
	}
	if k.private == nil {
		return nil, errors.New("there is no private key: add it to the file, or make a complete file with clnbd key FILE")
	}
	if err := k.classify(all); err != nil {
		return nil, err
	}
	return k, nil
}

// parseShared reads a shared key, and returns nil for a text without one.
func parseShared(text string) (*Shared, error) {
	if strings.Contains(text, "-----BEGIN") {
		return nil, nil
	}
	var found *Shared
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, digits, is := strings.Cut(line, ":")
		if !is || strings.ContainsAny(line, " \t") {
			return nil, nil
		}
		key, err := hex.DecodeString(digits)
		if err != nil || name == "" || len(key) < 16 {
			return nil, errors.New("a shared key is written as NAME:KEY, with a key of 32 or more hexadecimal digits: psktool makes one")
		}
		if found != nil {
			return nil, errors.New("there are two shared keys: keep only the key of this machine")
		}
		found = &Shared{name, key}
	}
	return found, nil
}

// classify finds the certificate of the private key, and the authorities among the others.
func (k *Key) classify(all []*x509.Certificate) error {
	private := pem.EncodeToMemory(k.private)
	own := slices.IndexFunc(all, func(c *x509.Certificate) bool {
		pair, err := tls.X509KeyPair(encode(c), private)
		if err == nil {
			k.own = pair
		}
		return err == nil
	})
	if own < 0 {
		return errors.New("there is no certificate for the private key: add it to the file")
	}
	// A self-signed certificate is a trusted authority, even if it is the machine's own. All others are
	// intermediates.
	for i, c := range all {
		if isSelfSigned(c) {
			k.trusted = append(k.trusted, c)
		} else if i != own {
			k.own.Certificate = append(k.own.Certificate, c.Raw)
			k.issuers = append(k.issuers, c)
		}
	}
	if len(k.trusted) == 0 {
		return errors.New("there is no certificate of an authority: add the one that has signed the machines' certificates")
	}
	return nil
}

// isSelfSigned reports whether a certificate names itself as its issuer, and is signed with its own key.
func isSelfSigned(c *x509.Certificate) bool {
	return bytes.Equal(c.RawSubject, c.RawIssuer) &&
		c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

func encode(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// String returns the text of the key file, with the machine's certificate first, as GnuTLS requires.
func (k *Key) String() string {
	if k.shared != nil {
		return k.shared.Name + ":" + hex.EncodeToString(k.shared.Key) + "\n"
	}
	var b bytes.Buffer
	for _, raw := range k.own.Certificate {
		b.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}))
	}
	for _, c := range k.trusted {
		if !c.Equal(k.own.Leaf) {
			b.Write(encode(c))
		}
	}
	b.Write(pem.EncodeToMemory(k.private))
	return b.String()
}

// Expires returns the earliest expiry time of the certificates. New connections can fail after
// that. The file must have certificates.
func (k *Key) Expires() time.Time { return firstToExpire(k.certificates()).NotAfter }

func (k *Key) certificates() []*x509.Certificate {
	return slices.Concat([]*x509.Certificate{k.own.Leaf}, k.issuers, k.trusted)
}

func firstToExpire(all []*x509.Certificate) *x509.Certificate {
	return slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// expiryNotice returns how long before its expiry a certificate causes a warning. Programs usually renew a short-lived
// certificate when a third of its life is left.
func expiryNotice(c *x509.Certificate) time.Duration {
	return min(30*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
}

// Warning returns a warning if a certificate is not valid yet, has expired or expires soon, and "" otherwise.
// Soon means within 30 days, or within a quarter of its life if that is less.
func (k *Key) Warning(now time.Time) string {
	if k.shared != nil {
		return ""
	}
	for _, c := range k.certificates() {
		if now.Before(c.NotBefore) && !k.mayBeUnused(c) { // the next authority is often added early
			return fmt.Sprintf("%s is valid only from %s by this machine's clock, and no new connection succeeds before that",
				k.describe(c), c.NotBefore.Format(time.DateTime+" MST"))
		}
	}
	// due are the certificates that have expired or expire soon. If one of them is certainly needed, the warning is
	// about those. Otherwise it is about an authority that may be unused.
	due := slices.DeleteFunc(k.certificates(), func(c *x509.Certificate) bool { return c.NotAfter.Sub(now) >= expiryNotice(c) })
	if len(due) == 0 {
		return ""
	}
	effect := "machines that depend on it cannot connect"
	advice := " (if there are none, remove it)"
	if needed := slices.DeleteFunc(slices.Clone(due), k.mayBeUnused); len(needed) > 0 {
		due = needed
		effect = "no new connection succeeds"
		advice = ""
	}
	first, verb := firstToExpire(due), "expired"
	if !now.After(first.NotAfter) {
		verb, effect = "expires", effect+" after that"
	}
	return fmt.Sprintf("%s %s on %s, and %s%s", k.describe(first), verb, first.NotAfter.Format(time.DateOnly), effect, advice)
}

// mayBeUnused reports whether c is one of several authorities, and this machine's certificate does not depend on it.
// The file does not say which ones the other machines need.
func (k *Key) mayBeUnused(c *x509.Certificate) bool {
	if c == k.own.Leaf || len(k.trusted) < 2 || !slices.Contains(k.trusted, c) {
		return false
	}
	// The machine does not depend on c if c has not signed its certificate, or if another authority has too. Several
	// can have signed it, because a renewed authority keeps its key.
	return !k.isSignedBy(c) || slices.ContainsFunc(k.trusted, func(other *x509.Certificate) bool {
		return other != c && k.isSignedBy(other)
	})
}

// isSignedBy reports whether an authority has signed the machine's certificate or an intermediate one.
func (k *Key) isSignedBy(authority *x509.Certificate) bool {
	signed := func(c *x509.Certificate) bool { return c.CheckSignatureFrom(authority) == nil }
	return signed(k.own.Leaf) || slices.ContainsFunc(k.issuers, signed)
}

func (k *Key) describe(c *x509.Certificate) string {
	if c == k.own.Leaf {
		return "its certificate"
	}
	return fmt.Sprintf("the certificate of its authority %q", c.Subject)
}

// Config returns the TLS configuration of a client for a server with one of the given names or addresses.
func (k *Key) Config(names []string) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{k.own},
		MinVersion:   tls.VersionTLS13,
		// The default check requires the host name in the certificate. Machines that share one file lack it.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return k.verify(s.PeerCertificates, names) },
	}
}

// verify checks the certificate chain that a server has sent.
func (k *Key) verify(sent []*x509.Certificate, names []string) error {
	if len(sent) == 0 {
		return errors.New("the server has no certificate")
	}
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, c := range k.trusted {
		o.Roots.AddCert(c)
	}
	for _, c := range sent[1:] {
		o.Intermediates.AddCert(c)
	}
	if _, err := sent[0].Verify(o); err != nil {
		return fmt.Errorf("the server's certificate is not accepted: %w", err)
	}
	// A server with this machine's own certificate has a copy of the same key file, and needs no name.
	if sent[0].Equal(k.own.Leaf) || slices.ContainsFunc(names, func(name string) bool { return sent[0].VerifyHostname(name) == nil }) {
		return nil
	}
	return fmt.Errorf("the server's certificate is for another machine, not for %s", strings.Join(names, " or "))
}

// ServerConfig returns the TLS configuration of a server that accepts clients certified by the
// file's authorities. The file must have certificates.
func (k *Key) ServerConfig() *tls.Config {
	authorities := x509.NewCertPool()
	for _, c := range k.trusted {
		authorities.AddCert(c)
	}
	return &tls.Config{Certificates: []tls.Certificate{k.own}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: authorities}
}

// Make creates a new key file that only its owner can read. It never replaces a file, because the
// other machines would not accept the new key.
func Make(path string) error {
	text, err := generate(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), time.Now().AddDate(100, 0, 0))
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// generate returns the text of a new file. The certificates must be valid from an early date, because the clock
// of a machine without a battery is years behind at boot.
func generate(from, to time.Time) ([]byte, error) {
	// A separate authority is needed, because qemu-nbd refuses a self-signed certificate. The authority's
	// private key is discarded, so it signs nothing else.
	authority := &x509.Certificate{Subject: pkix.Name{CommonName: "clnbd authority"}, NotBefore: from, NotAfter: to,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	machine := &x509.Certificate{Subject: pkix.Name{CommonName: "clnbd"}, DNSNames: []string{"clnbd"}, NotBefore: from, NotAfter: to,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	signer, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	var text []byte
	for _, c := range []struct {
		certificate *x509.Certificate
		public      *ecdsa.PublicKey
	}{{machine, &private.PublicKey}, {authority, &signer.PublicKey}} {
		raw, err := x509.CreateCertificate(rand.Reader, c.certificate, authority, c.public, signer)
		if err != nil {
			return nil, fmt.Errorf("make a certificate: %w", err)
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw})...)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})...), nil
}
