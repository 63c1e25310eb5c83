// SPDX-License-Identifier: Apache-2.0

package keyfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/keytest"
	"github.com/o2cb-go/o2cb/internal/nbd/key"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestCheckKeys(t *testing.T) {
	t.Run("shared", func(t *testing.T) {
		path := filepath.Join(fixture.TrustedDir(t), "psk")
		if err := os.WriteFile(path, []byte("clnbd:00112233445566778899aabbccddeeff\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		file, findings := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.9 10809 --tls "+path+"\nserver data 10809 /srv/data.img --allow 192.0.2.1 --tls "+path)
		if findings = append(findings, Check(file)...); len(findings) != 1 || !strings.HasPrefix(findings[0].String(), "clnbd.conf:2:1: error: the shared key "+path) {
			t.Errorf("%v", findings)
		}
	})
	dir := fixture.TrustedDir(t)
	good, old := filepath.Join(dir, "good"), filepath.Join(dir, "old")
	if err := key.Make(good); err != nil {
		t.Fatal(err)
	}
	keytest.SelfSigned(t, old, time.Now().AddDate(0, 0, 10))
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
			if findings = append(findings, Check(file)...); want == "" && len(findings) > 0 || want != "" && (len(findings) != 1 || !strings.HasPrefix(findings[0].String(), want)) {
				t.Errorf("%s%s: %v, want %q", line, path, findings, want)
			}
		}
	}
}

// TestKeyModes: check warns of every mode that admits others than the owner, and of the expiry as well.
func TestKeyModes(t *testing.T) {
	path := filepath.Join(fixture.TrustedDir(t), "key")
	keytest.SelfSigned(t, path, time.Now().AddDate(0, 0, 10))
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
		if found := Check(file); len(found) != 2 || !strings.Contains(found[0].Found, want) || !strings.Contains(found[1].Found, "expires on") {
			t.Errorf("mode %o: %v, want %q", mode, found, want)
		}
	}
}

func TestRenewedCertificate(t *testing.T) {
	path := filepath.Join(fixture.TrustedDir(t), "key")
	file, _ := config.Parse("clnbd.conf", "client data /dev/nbd0 192.0.2.9 10809 --tls "+path)
	keytest.SelfSigned(t, path, time.Now().AddDate(0, 0, 10))
	if findings := Check(file); len(findings) != 1 || !strings.HasPrefix(findings[0].Mend, "replace that certificate in the file") {
		t.Fatal(findings)
	}
	keytest.SelfSigned(t, path, time.Now().AddDate(1, 0, 0))
	if findings := Check(file); len(findings) > 0 {
		t.Error(findings)
	}
}
