// SPDX-License-Identifier: Apache-2.0

// Package fenceagent switches a node off and on through a fence agent of ClusterLabs. [Load] reads the node's file, which
// names the agent and has its parameters. [Device.Check] compares them with the agent's metadata, and refuses agents
// and parameters with which "off" does not prove that the machine has stopped. o2cb-fence(5) describes the file.
//
// No error of this package contains a password.
//
// Do not use it to decide whether a node should be switched off, or to declare it dead: package fence does both.
package fenceagent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/internal/trust"
)

// Device is the fence device of one node, as its file describes it. Its methods are safe for concurrent use. Those that
// take a context kill the agent's process group when the context ends or the agent exceeds its time limit.
type Device struct {
	Path  string // of the file
	Agent string // as in the file: a name or an absolute path

	root       string
	parameters []parameter
	checked    atomic.Pointer[checked]
}

// String returns the agent and the file, so that printing a Device shows no password.
func (d *Device) String() string { return d.name() + " in " + d.Path }

func (d *Device) name() string { return filepath.Base(d.Agent) }

// Status asks the device about each outlet. The machine is on if any of them is.
func (d *Device) Status(ctx context.Context) (on bool, err error) {
	err = d.eachOutlet(func(c *checked, plug string, _ int) error {
		r, err := d.run(ctx, c, "status", c.input(plug, true), c.limit("status"))
		on = on || err == nil && !r.off
		return err
	})
	return on && err == nil, err
}

// Off switches the machine off. It returns nil only if the device has reported afterwards that each outlet is off.
// That includes a machine that was off before, so a wrong plug can look like success: see [Device.Status].
func (d *Device) Off(ctx context.Context) error { return d.set(ctx, "off") }

// On switches the machine on. It returns nil only if the device has reported afterwards that each outlet is on.
// If only some outlets are off, it switches those on.
func (d *Device) On(ctx context.Context) error { return d.set(ctx, "on") }

func (d *Device) set(ctx context.Context, action string) error {
	confirmed, state := false, strings.ToUpper(action)
	err := d.eachOutlet(func(c *checked, plug string, i int) error {
		r, err := d.run(ctx, c, action, c.input(plug, i == 0), c.limit(action))
		if err != nil {
			return err
		}
		// The agents' library prints this after it has read the state, and a second call would delay the failover.
		// Several outlets are read again, because they must be off at the same time.
		reported := r.stdout.hasLine("Success: Powered "+state) || r.stdout.hasLine("Success: Already "+state)
		confirmed = i == 0 && reported
		return nil
	})
	if err != nil || confirmed {
		return err
	}
	return d.eachOutlet(func(c *checked, plug string, _ int) error {
		r, err := d.run(ctx, c, "status", c.input(plug, true), c.limit("status"))
		if err == nil && r.off != (action == "off") {
			err = fmt.Errorf("%s reported success, but its device says that the machine is not %s", d.name(), action)
		}
		return err
	})
}

// eachOutlet calls do for one outlet after another, until it fails. Agents accept a list, but fence_apc_snmp and others
// then switch only its first outlet. Many power strips allow only one session at a time.
func (d *Device) eachOutlet(do func(c *checked, plug string, i int) error) error {
	c := d.checked.Load()
	if c == nil {
		return fmt.Errorf("%s has not passed its check", d.Path)
	}
	plugs := slices.DeleteFunc(splitPlugs(c.values), func(plug string) bool { return plug == "" })
	if len(plugs) < 2 {
		return do(c, c.values["plug"], 0)
	}
	for i, plug := range plugs {
		if err := do(c, plug, i); err != nil {
			return fmt.Errorf("plug %s: %w", plug, err)
		}
	}
	return nil
}

// splitPlugs returns the entries of the parameter plug. A machine with two power supplies has two.
func splitPlugs(values map[string]string) (plugs []string) {
	for plug := range strings.SplitSeq(values["plug"], cmp.Or(values["plug_separator"], ",")) {
		plugs = append(plugs, strings.TrimSpace(plug))
	}
	return plugs
}

// values returns the parameters by their keys.
func (d *Device) values() map[string]string {
	values := map[string]string{}
	for _, p := range d.parameters {
		values[p.key] = p.value
	}
	return values
}

// Same reports whether two files have the same agent and the same parameters, in any order. Either may be nil.
func (d *Device) Same(other *Device) bool {
	if d == nil || other == nil {
		return d == other
	}
	return d.Agent == other.Agent && maps.Equal(d.values(), other.values())
}

// SameTarget reports whether two files would switch the same machine, as after a file was copied and its plug was not
// changed. It ignores credentials, delays and timeouts. It cannot tell that a host name and an address are the same.
func (d *Device) SameTarget(other *Device) bool {
	if d == nil || other == nil {
		return false
	}
	device, plugs := d.target()
	otherDevice, otherPlugs := other.target()
	return maps.Equal(device, otherDevice) &&
		slices.ContainsFunc(plugs, func(plug string) bool { return slices.Contains(otherPlugs, plug) })
}

// target returns what identifies the device, and its plugs.
func (d *Device) target() (device map[string]string, plugs []string) {
	device = d.values()
	if isOn(device["port_as_ip"]) && device["plug"] != "" {
		device["ip"], device["plug"] = device["plug"], ""
	}
	plugs = splitPlugs(device)
	if device["ip"] == "" { // otherwise the address decides: many agents are one program with several names
		device["agent"] = filepath.Base(d.Agent)
	}
	device["ip"] = strings.ToLower(device["ip"])
	maps.DeleteFunc(device, func(key, _ string) bool {
		// The number of a virtual machine is unique in a Proxmox cluster, whichever host it is on.
		return isTuning(key) || isCredential(key) || oneOf(key, "plug plug_separator username ssh_options command_prompt pve_node vmtype")
	})
	return device, plugs
}

// Target returns a digest of what identifies the machine. It changes with the address and the plugs, and not with a password.
func (d *Device) Target() uint64 {
	device, plugs := d.target()
	slices.Sort(plugs)
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q", device, plugs))
	return binary.BigEndian.Uint64(digest[:])
}

// result is what an agent has answered.
type result struct {
	off            bool // the answer to the action status
	stdout, stderr output
}

// accept reports whether an exit status is a valid answer. For the action status, 2 means "off". A shell or an
// interpreter that cannot run the agent also exits with 2, but complains.
func (r *result) accept(action string, status int) bool {
	saysOff := action == "status" && r.stdout.hasLine("Status: OFF")
	uncontradicted := len(r.stderr.text) == 0 && !r.stdout.hasLine("Status: ON")
	exitsAsOff := action == "status" && status == 2
	r.off = exitsAsOff && (saysOff || uncontradicted)
	return r.off || status == 0 && !saysOff
}

const (
	// pipeGrace is how long to wait for the end of the output: a process that the agent has left may keep it open.
	pipeGrace = time.Second
	// killGrace is how long to wait for a killed agent, which may hang in the kernel.
	killGrace  = 2 * time.Second
	maxOutput  = 256 << 10 // of each stream; the largest metadata has 20 KiB
	maxMessage = 300       // characters of the output in an error
)

// run calls an agent. It fails unless the agent exits by itself, and its answer is valid.
func (d *Device) run(ctx context.Context, c *checked, action, input string, limit time.Duration) (*result, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %.0f s", limit.Seconds()))
	defer cancel()
	r := new(result)
	cmd := agentCommand(ctx, c.program)
	cmd.Stdout, cmd.Stderr = &r.stdout, &r.stderr
	done := make(chan error, 1)
	go func() { done <- d.execute(cmd, action, input) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		select {
		case err = <-done:
		case <-time.After(killGrace):
			return nil, fmt.Errorf("%s, action %s: %w; the agent cannot be killed",
				d.name(), action, context.Cause(ctx))
		}
	}
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case cmd.ProcessState != nil && r.accept(action, cmd.ProcessState.ExitCode()):
		return r, nil
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%s or the interpreter in its first line is missing", c.program)
	case errors.Is(err, syscall.ENOEXEC):
		err = fmt.Errorf("%s has no #! line at its beginning", c.program)
	}
	return nil, fmt.Errorf("%s, action %s: %w%s%s",
		d.name(), action, cmp.Or(err, errors.New("exit status 0")), d.errorDetail(r), c.hints(r))
}

// agentCommand returns the command for an agent. It passes no arguments, because every user can read a command line.
func agentCommand(ctx context.Context, program string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program)
	cmd.Dir = "/" // not on a volume, which blocks until the node is fenced
	// No proxy, no PYTHONPATH: a test in a shell must do what the service does. HOME has the keys of ssh and of clouds.
	cmd.Env = []string{
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin",
		"HOME=/root",
		"LC_ALL=C.UTF-8",
	}
	cmd.WaitDelay = pipeGrace
	// In its own session the agent has no terminal to ask at. It dies with us, so that it cannot switch a node later.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// execute starts an agent, writes its input, and waits for it. It checks the agent's owner each time, because the
// last Check may be ten minutes old.
func (d *Device) execute(cmd *exec.Cmd, action, input string) error {
	if v, is := errors.AsType[*trust.Violation](trust.CheckAlone(d.root, cmd.Path)); is {
		return v
	}
	runtime.LockOSThread() // the kernel sends Pdeathsig when the thread ends that has started the process
	defer runtime.UnlockOSThread()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	dropPriority(cmd.Process.Pid, action == "off")
	// The action comes first, because the default is reboot. An agent that has not read its input fails by itself.
	_, _ = io.WriteString(stdin, inputLine("action", action)+input)
	_ = stdin.Close()
	return cmd.Wait()
}

// dropPriority removes the privileges that an agent inherits from the service: protection from the OOM killer, and a
// raised priority unless the call is urgent. An agent works without this, so errors are ignored.
func dropPriority(pid int, urgent bool) {
	path := fmt.Sprintf("/proc/%d/oom_score_adj", pid)
	if score, _ := smallfile.Read(path); strings.HasPrefix(score, "-") {
		_ = smallfile.Set(path, "0")
	}
	const normal = 20 // the system call returns 20 minus the nice value
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, pid); err == nil && priority > normal && !urgent {
		_ = unix.Setpriority(unix.PRIO_PGRP, pid, 0)
	}
}

// output keeps the beginning of what an agent prints.
type output struct {
	text []byte
	full bool
}

// Write implements io.Writer. It drops a line that does not fit: half of a password would not be recognised.
func (o *output) Write(text []byte) (int, error) {
	if !o.full {
		o.text = append(o.text, text...)
	}
	if len(o.text) > maxOutput {
		o.text, o.full = o.text[:bytes.LastIndexByte(o.text[:maxOutput], '\n')+1], true
	}
	return len(text), nil
}

func (o *output) hasLine(want string) bool {
	return slices.ContainsFunc(strings.Split(string(o.text), "\n"), func(line string) bool {
		return strings.TrimSpace(line) == want
	})
}

// errorDetail returns a colon and the line of the output that most likely has the cause, without secrets, or "".
func (d *Device) errorDetail(r *result) string {
	for _, o := range []*output{&r.stderr, &r.stdout} {
		for _, line := range slices.Backward(strings.Split(d.scrub(string(o.text)), "\n")) {
			if _, message, found := strings.Cut(line, " ERROR: "); found { // after the time
				line = message
			}
			line = strings.Join(strings.FieldsFunc(line, func(r rune) bool {
				return r == ' ' || !unicode.IsPrint(r)
			}), " ")
			if line == "" || strings.HasPrefix(line, "Please use '-h'") {
				continue
			}
			if runes := []rune(line); len(runes) > maxMessage { // Python puts the cause at the end
				line = string(runes[:maxMessage/2]) + " ... " + string(runes[len(runes)-maxMessage/2:])
			}
			return ": " + line
		}
	}
	return ""
}
