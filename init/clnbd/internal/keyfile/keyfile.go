// SPDX-License-Identifier: Apache-2.0

// Package keyfile copies and checks the key files that a configuration names. Package key parses them.
package keyfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/rootonly"
	"github.com/o2cb-go/o2cb/internal/nbd/key"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Copy copies a key file to memory (/run). The original may be on a disk that is stalled
// when the key is needed.
func Copy(from, to string) error {
	k, err := key.Load(from)
	if err != nil {
		return err
	}
	if err := smallfile.Write(to, []byte(k.String()), 0o600); err != nil {
		return fmt.Errorf("copy %s: %w", from, err)
	}
	return nil
}

// Expiry describes the certificates of a key file. It is zero if there are none.
type Expiry struct {
	Time    time.Time // when the first of them expires
	Warning string    // set if a certificate is not valid now or expires soon, or if the file cannot be loaded
}

// ReadExpiry describes the copy of a key file that is in use. file is the path of the original, which the warning
// names. The result is zero if the copy does not exist.
func ReadExpiry(file, keyCopy string) (e Expiry) {
	if _, err := os.Stat(keyCopy); err != nil {
		return e
	}
	k, err := key.Load(keyCopy)
	if err != nil {
		return Expiry{Warning: err.Error()}
	}
	if k.Shared() == nil {
		e.Time = k.Expires()
	}
	if w := k.Warning(time.Now()); w != "" {
		e.Warning = file + ": " + w + "; replace that certificate in the file and type clnbd start"
	}
	return e
}

// ReadOriginalExpiry is ReadExpiry for a server that does not run, and may have no copy. It returns zero while the file's disk stalls.
func ReadOriginalExpiry(guard *patience.Guard, file string) Expiry {
	const limit = 300 * time.Millisecond
	e, _ := guard.Try(limit, func() (Expiry, error) { return ReadExpiry(file, file), nil })
	return e
}

// Check implements clnbd.CheckKeys.
func Check(file *config.File) conf.Findings {
	var found conf.Findings
	check := func(at conf.Pos, path string, server bool) {
		if path == "" {
			return
		}
		f := conf.Finding{
			Pos:      at,
			Severity: cluster.SeverityError,
			Code:     config.CodeKey,
			Expected: "the same key file on all machines",
		}
		info, statErr := os.Stat(path)
		k, err := key.Load(path)
		switch {
		case errors.Is(statErr, fs.ErrNotExist):
			f.Found = "no key file " + path
			f.Mend = "copy it from another machine, or make the first one with clnbd key " + shellword.Quote(path)
		case errors.Is(err, fs.ErrPermission):
			f.Severity = cluster.SeverityWarning
			f.Found = "the key file was not checked, because only root can read it"
			f.Mend = "type sudo clnbd check"
		case err != nil:
			f.Found = err.Error()
			f.Mend = "correct it, or copy the file from another machine"
		case server && k.Shared() != nil:
			f.Found = "the shared key " + path
			f.Expected = "a key file with certificates, since clnbd's server cannot use shared keys"
			f.Mend = "make a new file with clnbd key FILE, copy it to all machines, and name it after --tls"
		case statErr != nil:
			f.Found = statErr.Error()
			f.Mend = "correct it, or copy the file from another machine"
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
		found = append(found, conf.Finding{
			Pos:      at,
			Severity: cluster.SeverityWarning,
			Code:     config.CodeKey,
			Found:    what,
			Expected: expected,
			Mend:     fix,
		})
	}
	// 0o006 is read or write access for all users, and 0o060 for the file's group.
	switch mode := info.Mode().Perm(); {
	case mode&0o006 != 0: // as scp leaves it
		warn("the key file "+path+", which every user of this machine can "+permission(mode),
			"a file for root only", "type chmod 600 "+shellword.Quote(path))
	case mode&0o060 != 0:
		warn("the key file "+path+", which the members of its group can "+permission(mode>>3),
			"a file for root only", "type chmod 600 "+shellword.Quote(path))
	}
	if info.Mode()&0o022 == 0 { // if they can write, the warning above has named the fix
		found = append(found, rootonly.Findings(at, config.CodeKey, path)...)
	}
	if w := k.Warning(time.Now()); w != "" {
		warn(path+": "+w, "a valid certificate that does not expire soon", "replace that certificate in the file and type clnbd start")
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
