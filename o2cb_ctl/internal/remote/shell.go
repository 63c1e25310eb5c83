// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Shell opens connections and keeps what they share.
type Shell struct {
	std      cli.Streams
	ssh      []string // the program and its options
	folder   string   // of the connections' sockets
	password string   // for sudo: asked for once, and tried on all machines
	hosts    []*Host

	// Notice gets what a command that succeeded wrote to standard error; nil: nobody does.
	Notice func(host, text string)
}

// Host is a machine on which commands can run.
type Host struct {
	Name  string
	shell *Shell
	here  bool
	sudo  string // "" for a login of root

	options []string // of ssh, for this machine alone
}

// Open prepares connections that the command ssh makes, such as "ssh -l ann".
func Open(std cli.Streams, ssh string) (*Shell, error) {
	words := strings.Fields(ssh)
	if len(words) == 0 {
		return nil, errors.New("--ssh names no program")
	}
	folder, err := os.MkdirTemp("", "o2cb.")
	if err != nil {
		return nil, err
	}
	// A connection has to outlast a person who reads the plan, and mkfs.ocfs2 on another node: a later command cannot
	// ask for the password. One to a machine that has lost its power ends after a minute.
	words = append(words, "-o", "ControlMaster=auto", "-o", "ControlPath="+filepath.Join(folder, "%n"), "-o", "ControlPersist=30m",
		"-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=20")
	if !std.CanAsk() {
		words = append(words, "-o", "BatchMode=yes")
	}
	return &Shell{std: std, ssh: words, folder: folder}, nil
}

// Close ends all connections.
func (s *Shell) Close() {
	for _, h := range s.hosts {
		if !h.here {
			_ = h.ssh(context.Background(), "-O", "exit", h.Name).Run()
		}
	}
	_ = os.RemoveAll(s.folder)
}

// ssh returns a call of ssh.
func (h *Host) ssh(ctx context.Context, args ...string) *exec.Cmd {
	words := slices.Concat(h.shell.ssh, h.options, args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	// The connection can outlive the command that made it, and keep its output open.
	cmd.WaitDelay = time.Second
	return cmd
}

// LoginError is a machine on which no command can run as root.
type LoginError struct{ Host, What, Fix string }

func (e *LoginError) Error() string { return fmt.Sprintf("%s: %s; %s", e.Host, e.What, e.Fix) }

// Login opens the connection to a machine. ssh and sudo ask for what they need at the terminal, so
// there must be one login at a time. The address is for a name that neither ssh's configuration nor
// the resolver knows; it may be missing.
func (s *Shell) Login(ctx context.Context, name string, address netip.Addr) (*Host, error) {
	h := &Host{Name: name, shell: s}
	s.hosts = append(s.hosts, h)
	if address.IsValid() && !h.isKnown(ctx) {
		h.options = []string{"-o", "HostName=" + address.String(), "-o", "HostKeyAlias=" + name}
	}
	out, wrong, err := h.output(h.ssh(ctx, name, started+"; sh -c "+Quote("id -u; "+trySudo)))
	if out == "" {
		fix := "try: ssh " + name + " true"
		if os.Getenv("SUDO_USER") != "" {
			fix = "type the command without sudo, so that ssh uses your keys: it calls sudo itself"
		}
		return nil, &LoginError{name, "ssh cannot log in: " + lastLine(wrong, err), fix}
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
	case !strings.Contains(sudo, "password is required"):
		return &LoginError{h.Name, "this user is not root and cannot use sudo: " + lastLine(sudo, nil), "name another user: --ssh 'ssh -l USER'"}
	case h.shell.password == "" && !h.shell.std.CanAsk():
		return &LoginError{h.Name, "sudo wants a password, and there is no terminal to ask for it", "type the command at a terminal, or log in as root"}
	}
	h.sudo = "sudo -S -p '' "
	if h.shell.password == "" {
		password, err := h.shell.std.AskSecret(ctx, "Password of sudo on "+h.Name+": ")
		if err != nil {
			return err
		}
		h.shell.password = password
	}
	if _, err := h.Run(ctx, nil, "true"); err != nil {
		return &LoginError{h.Name, "sudo refuses: " + lastLine(err.Error(), nil), "try: ssh -t " + h.Name + " sudo true"}
	}
	return nil
}

// started is the first thing that a command prints: a shell may greet before it.
const started = "echo o2cb-output-begins"

const mark = "o2cb-output-begins\n"

// inputMark comes between the password of sudo and the input of the command.
const inputMark = "o2cb-input-begins"

// Program returns the name by which this very program is called there.
func (h *Host) Program() string {
	if path, err := os.Executable(); h.here && err == nil {
		return Quote(path)
	}
	return "o2cb_ctl"
}

// Run runs a command of the shell as root and returns what it printed.
func (h *Host) Run(ctx context.Context, in []byte, command string) ([]byte, error) {
	command = `PATH="$PATH:/usr/sbin:/sbin:/usr/local/sbin"; ` + command
	if strings.Contains(h.sudo, "-S") {
		// sudo remembers a password for some minutes, and then leaves it to the command.
		command = "while IFS= read -r line && [ \"$line\" != " + inputMark + " ]\ndo :\ndone\n" + command
		in = append([]byte(h.shell.password+"\n"+inputMark+"\n"), in...)
	}
	line := started + "; " + h.sudo + "sh -c " + Quote(command)
	var cmd *exec.Cmd
	if h.here {
		cmd = exec.CommandContext(ctx, "sh", "-c", line)
	} else {
		cmd = h.ssh(ctx, "-o", "BatchMode=yes", h.Name, line)
	}
	cmd.Stdin = bytes.NewReader(in)
	out, wrong, err := h.output(cmd)
	wrong = strings.TrimSpace(wrong)
	switch {
	case err != nil && wrong == "":
		return []byte(out), &CommandError{err.Error(), err}
	case err != nil:
		return []byte(out), &CommandError{wrong, err}
	case wrong != "" && h.shell.Notice != nil:
		h.shell.Notice(h.Name, wrong)
	}
	return []byte(out), nil
}

// CommandError is a command that failed on a machine.
type CommandError struct {
	Message string // what it wrote to standard error, or how it ended
	err     error
}

func (e *CommandError) Error() string { return e.Message }
func (e *CommandError) Unwrap() error { return e.err }

// output runs a command and returns what it printed after the mark, and its messages.
func (h *Host) output(cmd *exec.Cmd) (out, wrong string, err error) {
	var text, messages bytes.Buffer
	cmd.Stdout, cmd.Stderr = &text, &messages
	err = cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	_, out, _ = strings.Cut(text.String(), mark)
	return out, messages.String(), err
}

// Quote writes a word for the shell.
func Quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// lastLine returns the last line of the messages of a program, or what its end says.
func lastLine(text string, err error) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if last := strings.TrimSpace(lines[len(lines)-1]); last != "" || err == nil {
		return last
	}
	return err.Error()
}
