// SPDX-License-Identifier: Apache-2.0

// Package recipient parses the setting O2CB_NOTIFY, and checks whether this machine can deliver to it.
// The URL of a webhook is a secret, so no error of this package quotes the setting.
package recipient

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Forms describes the valid values.
const Forms = "mail addresses, an http or https URL, the absolute path of a command without arguments, or file:PATH"

// FailureFile has the reason why the last delivery has failed. All users can read it. It does not exist after a success.
const FailureFile = "/run/o2cb/notify-failure"

const (
	// WebhookFile has the URL that was given as the value. Only root can read it. Unlike another file of file:PATH, it
	// is copied to the other nodes.
	WebhookFile = "/etc/ocfs2/webhook"
	// WebhookValue is the value that the settings have in place of that URL.
	WebhookValue = "file:" + WebhookFile
)

// Recipient is where messages go. Exactly one field is set.
type Recipient struct {
	Mail    []string
	URL     *url.URL
	Command string
	File    string // a file that contains the real value, so that other users cannot read it
}

// address excludes what sendmail could take for an option, a file or a pipe.
var address = lazy.Regexp(`^\w[\w.+=%'-]*@[\w.-]+$`)

// Parse parses a value, and reports whether it has one of the [Forms].
func Parse(value string) (r Recipient, valid bool) {
	words := strings.Fields(strings.ReplaceAll(value, ",", " "))
	if path, is := strings.CutPrefix(value, "file:"); is {
		return Recipient{File: path}, filepath.IsAbs(path)
	}
	if len(strings.Fields(value)) == 1 {
		if filepath.IsAbs(value) {
			return Recipient{Command: value}, true
		} else if u, err := url.Parse(value); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
			return Recipient{URL: u}, u.Hostname() != ""
		}
	}
	for _, word := range words {
		if !address().MatchString(word) {
			return Recipient{}, false
		}
	}
	return Recipient{Mail: words}, len(words) > 0
}

// IsURL reports whether a value is the URL of a webhook.
func IsURL(value string) bool {
	r, valid := Parse(value)
	return valid && r.URL != nil
}

// Expand returns the URL that WebhookValue stands for on the machine below root. It returns any other value as it is,
// and that one too if its file is unreadable or has no URL.
func Expand(root, value string) string {
	if value != WebhookValue {
		return value
	}
	if stored, err := readFile(filepath.Join(root, WebhookFile)); err == nil && IsURL(stored) {
		return stored
	}
	return value
}

// Redact returns a value in a form that is safe to show. It keeps only the scheme and the host of a URL.
func Redact(value string) string {
	switch r, valid := Parse(value); {
	case !valid && value != "":
		return "(not valid)"
	case r.URL != nil:
		return r.URL.Scheme + "://" + r.URL.Host + "/..."
	}
	return value
}

// Resolve returns the recipient of a value on the machine below root, and the program that delivers to it. It
// follows file:PATH. A webhook needs no program.
func Resolve(root, value string) (r Recipient, program string, err error) {
	r, valid := Parse(value)
	if valid && r.File != "" {
		path := r.File
		if value, err = readFile(filepath.Join(root, path)); err != nil {
			return r, "", err
		}
		r, valid = Parse(value)
		if !valid || r.File != "" {
			return r, "", fmt.Errorf("%s does not have one line with a URL, mail addresses or a command", path)
		}
	}
	switch {
	case !valid:
		return r, "", errors.New("O2CB_NOTIFY is not one of these: " + Forms)
	case r.URL != nil:
		return r, "", nil
	case r.Command != "" && isProgram(root, r.Command):
		return r, r.Command, nil
	case r.Command != "":
		return r, "", fmt.Errorf("%s is not an executable file", r.Command)
	}
	for _, program := range []string{"/usr/sbin/sendmail", "/usr/lib/sendmail"} {
		if isProgram(root, program) {
			return r, program, nil
		}
	}
	return r, "", errors.New("/usr/sbin/sendmail is missing; a mail server such as postfix or exim has it")
}

func isProgram(root, path string) bool {
	info, err := os.Stat(filepath.Join(root, path))
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// Fix is the advice for every failure.
const Fix = "correct that, then type: o2cb_ctl configure --notify-test"

// Check returns why messages to a value would not arrive, or why the last one has not.
func Check(root, value string) error {
	// An ordinary user may be unable to read the file of file:PATH. That is no fault of the setting.
	if _, _, err := Resolve(root, value); err != nil && !errors.Is(err, os.ErrPermission) {
		return err
	}
	if reason, _ := smallfile.Read(filepath.Join(root, FailureFile)); reason != "" {
		return errors.New(reason)
	}
	return nil
}
