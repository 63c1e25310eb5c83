// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/export"
	"github.com/o2cb-go/o2cb/init/clnbd/key"
)

// selfSigned writes a key file as openssl req -x509 does.
func selfSigned(t *testing.T, path string, end time.Time) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: end.AddDate(-1, 0, 0), NotAfter: end}
	certificate, err := x509.CreateCertificate(rand.Reader, c, c, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})...)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCheckKeys(t *testing.T) {
	t.Run("shared", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "psk")
		if err := os.WriteFile(path, []byte("clnbd:00112233445566778899aabbccddeeff\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		file, findings := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.9 10809 --tls "+path+"\nserver data 10809 /srv/data.img --allow 192.0.2.1 --tls "+path)
		if findings = append(findings, CheckKeys(file)...); len(findings) != 1 || !strings.HasPrefix(findings[0].String(), "clnbd.conf:2:1: error: the shared key "+path) {
			t.Errorf("%v", findings)
		}
	})
	dir := t.TempDir()
	good, old := filepath.Join(dir, "good"), filepath.Join(dir, "old")
	if err := key.Make(good); err != nil {
		t.Fatal(err)
	}
	selfSigned(t, old, time.Now().AddDate(0, 0, 10))
	open := filepath.Join(dir, "open")
	if err := key.Make(open); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(open, 0o644); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		good:                        "",
		old:                         "clnbd.conf:2:1: warning: " + old + ": its certificate expires on ",
		open:                        "clnbd.conf:2:1: warning: the key file " + open + ", which every user",
		filepath.Join(dir, "other"): "clnbd.conf:2:1: error: no key file ",
	} {
		for _, line := range []string{"client data /dev/nbd0 192.0.2.9 10809 --tls ", "server data 10809 /srv/data.img --allow 192.0.2.1 --tls "} {
			file, findings := config.Parse("clnbd.conf", "# disks\n"+line+path)
			if findings = append(findings, CheckKeys(file)...); want == "" && len(findings) > 0 || want != "" && (len(findings) != 1 || !strings.HasPrefix(findings[0].String(), want)) {
				t.Errorf("%s%s: %v, want %q", line, path, findings, want)
			}
		}
	}
}

// TestKeyModes: check warns of every mode that admits others than the owner, and of the expiry as well.
func TestKeyModes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	selfSigned(t, path, time.Now().AddDate(0, 0, 10))
	file, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.9 10809 --tls "+path)
	for mode, want := range map[os.FileMode]string{
		0o660: "the members of its group can read",
		0o640: "the members of its group can read",
		0o620: "the members of its group can change",
		0o604: "every user of this machine can read",
		0o602: "every user of this machine can change",
	} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		if found := CheckKeys(file); len(found) != 2 || !strings.Contains(found[0].Found, want) || !strings.Contains(found[1].Found, "expires on") {
			t.Errorf("mode %o: %v, want %q", mode, found, want)
		}
	}
}

// TestServerKey: a server uses a copy of its key file, which start renews. A new file that does not work
// leaves the old copy, and start says so.
func TestServerKey(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "clnbd.key")
	h := newHost(t)
	selfSigned(t, file, time.Now().AddDate(0, 0, 10))
	h.apply("--allow 127.0.0.2 --tls " + file)
	v := h.servers["data"]
	if r := v.report(); r.Outdated != "" || !strings.HasPrefix(r.Warning, file+": its certificate expires on ") {
		t.Errorf("%+v", r)
	}
	if info, err := os.Stat(v.files.path(".key")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the copy: %v, %v", info, err)
	}
	if err := os.WriteFile(file, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	v.compare()
	if r := v.report(); !strings.Contains(r.Outdated, "there is no private key") || !strings.Contains(r.Outdated, "keeps its old key") || r.Warning == "" {
		t.Errorf("%+v", r)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := key.Make(file); err != nil {
		t.Fatal(err)
	}
	v.compare()
	if r := v.report(); r.Outdated != "" || r.Warning != "" {
		t.Errorf("%+v", r)
	}
	k, err := key.Load(file)
	h.must(err)
	conn, err := h.dial("127.0.0.2")
	h.must(err)
	stream := &struct{ io.ReadWriter }{conn}
	if _, err := export.NegotiateTLS(stream, "data", func() error { stream.ReadWriter = tls.Client(conn, k.Config(nil)); return nil }); err != nil {
		t.Errorf("a client with the new key: %v", err)
	}
	// The key is renewed also while other settings wait for a restart.
	v.line.Cache = true
	selfSigned(t, file, time.Now().AddDate(0, 0, 10))
	v.compare()
	if r := v.report(); r.Warning == "" {
		t.Errorf("the old key is still in use: %+v", r)
	}
}

// TestNoTLS: a disk whose line asks for TLS is not attached without it.
func TestNoTLS(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clnbd.key")
	b := newBench(t, "-r --tls "+file)
	b.until(Attaching, file+" is not there")
	if err := key.Make(file); err != nil {
		t.Fatal(err)
	}
	b.until(Refused, "the server does not offer TLS")
	if b.kernel.taken() != 0 {
		t.Error("the kernel got it")
	}
	if _, err := b.client.Stop(t.Context(), Disks, "data", false); err != nil {
		t.Error(err)
	}
	if left, err := filepath.Glob(filepath.Join(b.config.Dir, "*.tls")); err != nil || len(left) > 0 {
		t.Errorf("copies of the key are left: %v, %v", left, err)
	}
}

// TestRenewedKey: an attached disk uses a new key file for its next connection, once start was typed.
func TestRenewedKey(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "clnbd.key")
	s := saved{Client: config.Client{ID: "data", TLS: file}, Backend: "clnbd data 1"}
	s.Key = s.keyCopy(dir)
	d := &disk{saved: s}
	for want, write := range map[string]func(){
		"is not there: copy it": func() {},
		"":                      func() { selfSigned(t, file, time.Now().AddDate(0, 0, 10)) },
	} {
		write()
		if advice := d.renewKey(); !strings.Contains(advice, want) || want == "" && advice != "" {
			t.Errorf("%q, want %q", advice, want)
		}
		_ = os.Remove(file)
	}
	if w := expiry(file, s.Key); !strings.HasPrefix(w, file+": its certificate expires on ") {
		t.Errorf("%q", w)
	}
	if err := s.write(dir); err != nil {
		t.Fatal(err)
	}
	if all, err := load(dir); err != nil || len(all) != 1 || all[0].Key != s.Key || all[0].Client.TLS != file {
		t.Errorf("the next supervisor has %+v, %v", all, err)
	}
	if err := s.remove(dir); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

func TestRenewedCertificate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	file, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.9 10809 --tls "+path)
	selfSigned(t, path, time.Now().AddDate(0, 0, 10))
	if findings := CheckKeys(file); len(findings) != 1 || !strings.HasPrefix(findings[0].Mend, "write a new one into the file") {
		t.Fatal(findings)
	}
	selfSigned(t, path, time.Now().AddDate(1, 0, 0))
	if findings := CheckKeys(file); len(findings) > 0 {
		t.Error(findings)
	}
}
