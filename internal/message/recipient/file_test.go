// SPDX-License-Identifier: Apache-2.0

package recipient

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestSavedForms(t *testing.T) {
	const url = "https://chat.example.org/hooks/secret?a=1#b"
	wide := strings.Join(strings.Split(url+"\r\n", ""), "\x00")
	path := filepath.Join(t.TempDir(), "our chat, new")
	for _, text := range []string{
		url, "\ufeff" + url + "\r\n", "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide, "\xff\xfe" + wide + "\x00\n",
		"\ufeff# caf\xe9\n#https://old.example.org\n\n " + url + " # ops\n", "# ops\r" + url + "\r", `"` + url + `"`, url + "\u200b\u00a0",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if to, _, err := Resolve("/", "file:"+path); err != nil || to.URL.String() != url {
			t.Errorf("%q: got %v, %v", text, to, err)
		}
	}
}

func TestWrongFiles(t *testing.T) {
	root := t.TempDir()
	err := errors.Join(os.WriteFile(root+"/huge", nil, 0o600), os.Truncate(root+"/huge", 2<<30), syscall.Mkfifo(root+"/fifo", 0o600),
		os.WriteFile(root+"/two", []byte("https://a.example.org # old\nhttps://b.example.org\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/huge": "larger than 64 KiB", "/fifo": "not a regular file", "/": "not a regular file", "/two": "one line"} {
		if _, _, err := Resolve(root, "file:"+path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", path, err, want)
		}
	}
}
