// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/export"
	"github.com/o2cb-go/o2cb/init/clnbd/key"
	"github.com/o2cb-go/o2cb/init/clnbd/ktls"
	"github.com/o2cb-go/o2cb/internal/shellword"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// greet begins the handshake. If the disk's line has a key file, the connection is encrypted, or not used.
func (s *saved) greet(ctx context.Context, conn *net.TCPConn) (h *export.Handshake, cipher uint16, err error) {
	if s.Client.TLS == "" {
		h, err = export.Begin(conn, nil)
		return h, 0, err
	}
	k, err := key.Load(s.Key)
	if err != nil {
		return nil, 0, err
	}
	h, err = export.Begin(ktls.SkipTickets(conn), func() error {
		if shared := k.Shared(); shared != nil {
			cipher, err = ktls.Shared(conn, shared.Name, shared.Key)
		} else {
			cipher, err = ktls.Client(ctx, conn, k.Config(s.Client.Routes))
		}
		var network net.Error
		if err == nil || errors.As(err, &network) && network.Timeout() {
			return err
		}
		return &export.Refused{Why: "TLS with the server failed: " + reason(err).Error()}
	})
	return h, cipher, err
}

// copyKey copies a key file to memory (/run). When a server comes back, the file itself can be on the
// disk that waits for it.
func copyKey(from, to string) error {
	k, err := key.Load(from)
	if err != nil {
		return err
	}
	if err := smallfile.Write(to, []byte(k.String()), 0o600); err != nil {
		return fmt.Errorf("copy %s: %w", from, err)
	}
	return nil
}

// copyServerKey copies the key file of a server, which must have certificates.
func copyServerKey(from, to string) error {
	if k, err := key.Load(from); err == nil && k.Shared() != nil {
		return fmt.Errorf("%s has a shared key, which clnbd's server cannot use: make a file with clnbd key, for all machines", from)
	}
	return copyKey(from, to)
}

// renewKey reads the key file of an attached disk again, for its next connection. It returns what to do
// if that fails.
func (d *disk) renewKey() string {
	s := d.snapshot()
	if s.Key == "" || s.Backend == "" {
		return ""
	}
	if err := copyKey(s.Client.TLS, s.Key); err != nil {
		return err.Error() + "; this disk keeps its old key"
	}
	return ""
}

// expiry warns of a key file whose certificates end soon. It reads the copy that is in use, if any.
func expiry(file, inUse string) string {
	if _, err := os.Stat(inUse); err != nil {
		return ""
	}
	k, err := key.Load(inUse)
	if err != nil {
		return err.Error()
	}
	if w := k.Warning(time.Now()); w != "" {
		return file + ": " + w + "; write a new certificate into it and type clnbd start"
	}
	return ""
}

// slowCipher warns of a server that has chosen AES. It changes its keys after 2^24 answers. The kernel's
// driver cannot follow, and needs another connection each time.
func slowCipher(cipher uint16) string {
	if cipher == 0 || cipher == tls.TLS_CHACHA20_POLY1305_SHA256 {
		return ""
	}
	return "the server has chosen " + tls.CipherSuiteName(cipher) + ", with which reads and writes stall after every 16 million answers: have it prefer ChaCha20-Poly1305"
}

// CheckKeys checks the key files that a configuration names. config.Parse does not read them.
func CheckKeys(file *config.File) conf.Findings {
	var found conf.Findings
	check := func(at conf.Pos, path string, server bool) {
		if path == "" {
			return
		}
		f := conf.Finding{Pos: at, Severity: cluster.SeverityError, Code: config.CodeKey, Expected: "the same key file on all machines"}
		info, missing := os.Stat(path)
		k, err := key.Load(path)
		switch {
		case errors.Is(missing, fs.ErrNotExist):
			f.Found, f.Mend = "no key file "+path, "copy it from another machine, or make the first one with clnbd key "+shellword.Quote(path)
		case errors.Is(err, fs.ErrPermission):
			f.Severity, f.Found, f.Mend = cluster.SeverityWarning, "a key file that only root can read, and that was not checked", "type sudo clnbd check"
		case err != nil:
			f.Found, f.Mend = err.Error(), "correct it, or copy the file from another machine"
		case server && k.Shared() != nil:
			f.Found, f.Expected = "the shared key "+path, "a key file with certificates, since clnbd's server cannot use shared keys"
			f.Mend = "make a new file with clnbd key FILE, copy it to all machines, and name it after --tls"
		case missing != nil:
			f.Found, f.Mend = missing.Error(), "correct it, or copy the file from another machine"
		default:
			found = append(found, keyWarnings(at, path, info, k)...)
			return
		}
		found = append(found, f)
	}
	for _, s := range file.Servers {
		check(s.Pos, s.TLS, true)
	}
	for _, c := range file.Clients {
		check(c.Pos, c.TLS, false)
	}
	return found
}

// keyWarnings returns the risks of a key file that works: its mode, and the expiry of its certificates.
func keyWarnings(at conf.Pos, path string, info fs.FileInfo, k *key.Key) conf.Findings {
	var found conf.Findings
	warn := func(what, expected, fix string) {
		found = append(found, conf.Finding{Pos: at, Severity: cluster.SeverityWarning, Code: config.CodeKey, Found: what, Expected: expected, Mend: fix})
	}
	switch mode := info.Mode().Perm(); {
	case mode&0o006 != 0: // as scp leaves it
		warn("the key file "+path+", which every user of this machine can "+permission(mode), "a file for root only", "type chmod 600 "+shellword.Quote(path))
	case mode&0o060 != 0:
		warn("the key file "+path+", which the members of its group can "+permission(mode>>3), "a file for root only", "type chmod 600 "+shellword.Quote(path))
	}
	if info.Mode()&0o022 == 0 { // otherwise the warning above has named the fix
		found = append(found, trustFindings(at, config.CodeKey, violations(path))...)
	}
	if w := k.Warning(time.Now()); w != "" {
		warn(path+": "+w, "a certificate that is valid for 30 days or longer", "write a new one into the file and type clnbd start")
	}
	return found
}

// permission names what the lowest three bits of a mode allow.
func permission(mode fs.FileMode) string {
	if mode&0o4 != 0 {
		return "read"
	}
	return "change"
}
