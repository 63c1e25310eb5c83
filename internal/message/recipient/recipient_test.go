// SPDX-License-Identifier: Apache-2.0

package recipient

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	const invalid = "(not valid)"
	for value, want := range map[string]string{
		"":                                    "",
		"a@example.org, b@localhost":          "a@example.org, b@localhost",
		"/usr/local/bin/page":                 "/usr/local/bin/page",
		"file:/etc/ocfs2/webhook":             "file:/etc/ocfs2/webhook",
		"https://me:secret@chat:8/secret?a,b": "https://chat:8/...",
		"https:///secret":                     invalid,
		"htps://chat/secret":                  invalid,
		"https://chat/secret more":            invalid,
		"file:webhook":                        invalid,
		"page":                                invalid,
		"/usr/bin/logger -t o2cb":             invalid,
		"-oQ@example.org":                     invalid,
		"a@example.org,|b@example.org":        invalid,
		"a@example.org\nBcc: b@example.org":   invalid,
		" , ":                                 invalid,
	} {
		if got := Redact(value); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}

func TestCheck(t *testing.T) {
	root := t.TempDir()
	write := func(path, text string, mode os.FileMode) {
		path = filepath.Join(root, path)
		if os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, []byte(text), mode) != nil {
			t.Fatal("cannot write", path)
		}
	}
	check := func(value, want string) {
		t.Helper()
		if err := Check(root, value); (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
	check("a@example.org", "sendmail is missing")
	write("usr/sbin/sendmail", "", 0o755)
	check("a@example.org", "")
	write("text", "https://chat/secret\n", 0o644)
	check("/text", "not an executable file")
	check("file:/text", "")
	check("file:/missing", "no such file")
	check("chat/secret", "O2CB_NOTIFY is not one of these")
	for _, text := range []string{"file:/text", "chat/secret", ""} {
		write("text", text, 0o644)
		check("file:/text", "does not have one line")
	}
	write(FailureFile, "status 404", 0o644)
	check("a@example.org", "status 404")
}
