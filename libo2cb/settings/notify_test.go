// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestInvalidRecipient: such a line neither stops a boot nor shows its secret, and a change replaces it.
func TestInvalidRecipient(t *testing.T) {
	for _, value := range []string{"https://chat/secret?a=1&b=2", "htps://chat/secret", "$(cat /secret)", `"/bin/page secret"`} {
		text := Notify + "=" + value + "\n"
		_, findings := Parse("o2cb", []byte(text))
		if len(findings) != 1 || findings[0].Code != CodeRecipient || findings.Err() != nil || strings.Contains(fmt.Sprintf("%+v", findings), "secret") {
			t.Errorf("%s: %+v", value, findings)
		}
		after, _, findings, err := edit("o2cb", text, []Change{{Notify, "https://chat/?a&b"}})
		if s, _ := Parse("o2cb", []byte(after)); err != nil || len(findings) > 0 || s.Notify != "https://chat/?a&b" {
			t.Errorf("%s: the change gives %q, %v, %v", value, after, findings, err)
		}
	}
	if err := (Change{Notify, "chat/secret"}).Check(); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("an invalid change gives %v", err)
	}
}

// TestRecipientSurvivesUpgrade: Debian's ocfs2-tools rewrites only /etc/default/o2cb.
func TestRecipientSurvivesUpgrade(t *testing.T) {
	root := t.TempDir()
	for _, step := range []struct {
		file     string
		warnings int
	}{{defaultFile, 0}, {"var/lib/dpkg/info/ocfs2-tools.postinst", 1}, {sysconfigFile, 0}} {
		path := filepath.Join(root, step.file)
		if os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, []byte(Notify+"=a@example.org\n"), 0o644) != nil {
			t.Fatal("cannot write", path)
		}
		if findings, err := Inspect(root, nil); err != nil || len(findings) != step.warnings {
			t.Errorf("with %s: %v, %v", step.file, findings, err)
		}
	}
}
