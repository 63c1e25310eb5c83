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
)

// LoginError is a machine on which no command can run as root.
type LoginError struct {
	Host, What, Fix string
	// NeedsAnswer is true if the login may work when ssh or sudo can ask a question.
	NeedsAnswer bool
	// NeedsPassword is true if that question is for the password of sudo.
	NeedsPassword bool
	// ThroughSudo is true if ssh has refused root, and the user who has typed sudo may have the keys.
	ThroughSudo bool
}

func (e *LoginError) Error() string { return fmt.Sprintf("%s: %s; %s", e.Host, e.What, e.Fix) }

// Login opens the connection to a machine. ssh and sudo ask for what they need at the terminal, so
// there must be one login at a time. The address is for a name that neither ssh's configuration nor
// the resolver knows; it may be missing.
func (s *Shell) Login(ctx context.Context, name string, address netip.Addr) (*Host, error) {
	h := &Host{Name: name, target: name, shell: s}
	s.hosts = append(s.hosts, h)
	reachable := name // what a person can give to ssh
	if address.IsValid() && !h.isKnown(ctx) {
		reachable = address.String()
		if !h.hasKey(ctx, name) && h.hasKey(ctx, reachable) {
			h.target = reachable
		} else {
			h.options = []string{"-o", "HostName=" + reachable, "-o", "HostKeyAlias=" + name}
			reachable = "-o HostKeyAlias=" + name + " " + reachable
		}
	}
	h.byHand = reachable
	out, wrong, err := h.output(h.ssh(ctx, h.target, started+"; sh -c "+Quote("id -u; "+trySudo)))
	if out == "" {
		refused := strings.Contains(wrong, "Host key verification failed") || strings.Contains(wrong, "Permission denied")
		failure := &LoginError{
			Host:        name,
			What:        "ssh cannot log in: " + lastLine(wrong, err),
			Fix:         "try: ssh " + reachable + " true",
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
	for _, file := range strings.Fields(config["userknownhostsfile"] + " " + config["globalknownhostsfile"]) {
		if slices.ContainsFunc(names, func(name string) bool {
			return exec.CommandContext(ctx, "ssh-keygen", "-F", name, "-f", file).Run() == nil
		}) {
			return true
		}
	}
	return false
}

// Here returns this machine.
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

// become finds out how a command gets the rights of root, from what trySudo printed.
func (h *Host) become(ctx context.Context, user, sudo string) error {
	sudo = strings.TrimSpace(sudo)
	switch {
	case user == "0":
		return nil
	case sudo == "":
		h.sudo = "sudo -n "
		return nil
	case !strings.Contains(sudo, "password is required") && !strings.Contains(sudo, "authentication is required"): // sudo, sudo-rs
		fix := "name another user: --ssh 'ssh -l USER'"
		if h.here {
			fix = "type the command as root"
		}
		return &LoginError{Host: h.Name, What: "this user is not root and cannot use sudo: " + lastLine(sudo, nil), Fix: fix}
	}
	return h.findPassword(ctx)
}

// findPassword finds the password of sudo. It is that of the last machine, or else the one that a person types.
func (h *Host) findPassword(ctx context.Context) error {
	h.sudo = "sudo -S -p '' "
	h.password = h.shell.Password.get()
	if h.password != "" && h.tryPassword(ctx) == nil {
		return nil
	}
	if !h.shell.std.CanAsk() {
		return &LoginError{
			Host:          h.Name,
			What:          "sudo wants a password, and there is no terminal to ask for it",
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
		return &LoginError{Host: h.Name, What: "sudo refuses: " + lastLine(err.Error(), nil), Fix: fix}
	}
	h.shell.Password.set(h.password)
	return nil
}

func (h *Host) tryPassword(ctx context.Context) error {
	_, err := h.Run(ctx, nil, "true")
	return err
}
