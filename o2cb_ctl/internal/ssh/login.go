// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// LoginError reports that commands cannot run as root on a machine.
type LoginError struct {
	Host, Found, Fix string // the machine, the problem, and what to do about it
	// NeedsAnswer is true if the login may work when ssh or sudo can ask a question.
	NeedsAnswer bool
	// NeedsPassword is true if that question is for the password of sudo.
	NeedsPassword bool
	// WrongPassword is true if sudo has refused the password that the user has typed.
	WrongPassword bool
	// ThroughSudo is true if ssh has refused root, and the user who has typed sudo may have the keys.
	ThroughSudo bool
}

func (e *LoginError) Error() string { return fmt.Sprintf("%s: %s; %s", e.Host, e.Found, e.Fix) }

// Login opens the connection to a machine, and finds out how to become root there. ssh and sudo may ask questions
// at the terminal, so only one Login may run at a time.
//
// address is used if neither ssh's configuration nor the resolver knows the name. It may be the zero value.
func (s *Shell) Login(ctx context.Context, name string, address netip.Addr) (*Host, error) {
	h := &Host{Name: name, target: name, shell: s}
	s.hosts = append(s.hosts, h)
	manualArgs := name // the arguments with which a person can make the same connection
	if address.IsValid() && !h.isKnown(ctx) {
		manualArgs = address.String()
		// Check the host key under the name, unless ssh knows a key only for the address.
		if !h.hasKey(ctx, name) && h.hasKey(ctx, manualArgs) {
			h.target = manualArgs
		} else {
			h.options = []string{"-o", "HostName=" + manualArgs, "-o", "HostKeyAlias=" + name}
			manualArgs = "-o HostKeyAlias=" + name + " " + manualArgs
		}
	}
	h.byHand = manualArgs
	// The command prints the user's ID, and then why sudo cannot be used. No output means that the login has
	// failed.
	out, stderr, err := h.output(h.ssh(ctx, h.target, started+"; sh -c "+shellword.Quote("id -u; "+trySudo)))
	if out == "" {
		refused := strings.Contains(stderr, "Host key verification failed") || strings.Contains(stderr, "Permission denied")
		failure := &LoginError{
			Host:        name,
			Found:       "ssh cannot log in: " + lastLine(stderr, err),
			Fix:         "try: ssh " + manualArgs + " true",
			NeedsAnswer: refused && !s.std.CanAsk(),
			ThroughSudo: refused && os.Getenv("SUDO_USER") != "" && os.Getenv("SUDO_USER") != "root",
		}
		if failure.ThroughSudo {
			failure.Fix = "type the command without sudo, so that ssh uses your keys: it calls sudo itself"
		}
		return nil, failure
	}
	user, sudo, _ := strings.Cut(out, "\n")
	return h, h.become(ctx, user, sudo)
}

// isKnown reports whether ssh finds the machine by its name.
func (h *Host) isKnown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	// ssh -G prints the configuration for a destination. A HostName that differs from the name counts as known.
	config, _ := h.ssh(ctx, "-G", h.Name).Output()
	for line := range strings.Lines(string(config)) {
		if name, is := strings.CutPrefix(strings.TrimSpace(line), "hostname "); is && !strings.EqualFold(name, h.Name) {
			return true
		}
	}
	_, err := net.DefaultResolver.LookupHost(ctx, h.Name)
	return err == nil
}

// hasKey reports whether the known hosts of ssh have a key for a destination.
func (h *Host) hasKey(ctx context.Context, destination string) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	text, _ := h.ssh(ctx, "-G", destination).Output() // without an answer no file is searched
	config := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[key] = value
	}
	names := []string{config["hostname"], "[" + config["hostname"] + "]:" + config["port"]}
	if alias := config["hostkeyalias"]; alias != "" {
		names = []string{alias}
	}
	for file := range strings.FieldsSeq(config["userknownhostsfile"] + " " + config["globalknownhostsfile"]) {
		if slices.ContainsFunc(names, func(name string) bool {
			return exec.CommandContext(ctx, "ssh-keygen", "-F", name, "-f", file).Run() == nil
		}) {
			return true
		}
	}
	return false
}

// Here is like Login for this machine, which needs no ssh.
func (s *Shell) Here(ctx context.Context, name string) (*Host, error) {
	h := &Host{Name: name, shell: s, here: true}
	s.hosts = append(s.hosts, h)
	if os.Getuid() == 0 {
		return h, nil
	}
	out, _, _ := h.output(exec.CommandContext(ctx, "sh", "-c", started+"; "+trySudo))
	return h, h.become(ctx, "", out)
}

// trySudo prints why sudo does not work without a password. It prints nothing if sudo only warns, as it does
// when the host name cannot be resolved.
const trySudo = `said=$(LC_ALL=C sudo -n true 2>&1) || echo "${said:-sudo has failed}"`

// become finds out how a command gets the rights of root. uid is the ID of the user who has logged in, and
// sudoError is the output of trySudo.
func (h *Host) become(ctx context.Context, uid, sudoError string) error {
	sudoError = strings.TrimSpace(sudoError)
	switch {
	case uid == "0":
		return nil
	case sudoError == "":
		h.sudo = "sudo -n "
		return nil
	case !strings.Contains(sudoError, "password is required") && !strings.Contains(sudoError, "authentication is required"): // sudo, sudo-rs
		fix := "name another user: --ssh 'ssh -l USER'"
		if h.here {
			fix = "type the command as root"
		}
		return &LoginError{Host: h.Name, Found: "this user is not root and cannot use sudo: " + lastLine(sudoError, nil), Fix: fix}
	}
	return h.findPassword(ctx)
}

// findPassword finds the password for sudo. It tries the one that has worked on the previous machine, and then asks
// the user.
func (h *Host) findPassword(ctx context.Context) error {
	h.sudo = "sudo -S -p '' "
	h.password = h.shell.Password.get()
	if h.password != "" && h.tryPassword(ctx) == nil {
		return nil
	}
	if !h.shell.std.CanAsk() {
		return &LoginError{
			Host:          h.Name,
			Found:         "sudo wants a password, and there is no terminal to ask for it",
			Fix:           "type the command at a terminal, or log in as root",
			NeedsAnswer:   true,
			NeedsPassword: true,
		}
	}
	var err error
	if h.password, err = h.shell.std.AskSecret(ctx, "Password of sudo on "+h.Name+": "); err != nil {
		return err
	}
	if err := h.tryPassword(ctx); err != nil {
		fix := "try: ssh -t " + h.byHand + " sudo true"
		if h.here {
			fix = "try: sudo true"
		}
		return &LoginError{
			Host:          h.Name,
			Found:         "sudo refuses: " + lastLine(err.Error(), nil),
			Fix:           fix,
			WrongPassword: !refusesUser(err.Error()),
		}
	}
	h.shell.Password.set(h.password)
	return nil
}

// refusesUser reports whether a message of sudo or sudo-rs says that the user lacks the right, whatever the password.
func refusesUser(message string) bool {
	says := func(words string) bool { return strings.Contains(message, words) }
	return slices.ContainsFunc([]string{"sudoers", "not allowed", "may not run", "I can't do that"}, says)
}

func (h *Host) tryPassword(ctx context.Context) error {
	_, err := h.Run(ctx, nil, "true")
	return err
}
