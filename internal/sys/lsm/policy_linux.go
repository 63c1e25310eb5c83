// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// This file asks the loaded SELinux policy what it allows. The answers do not depend on the mode, and the questions log no
// denial. See sel_write_access and sel_write_create in security/selinux/selinuxfs.c.

// MissingRule is an access that the policy denies.
type MissingRule struct {
	Source, Target string // types
	Class          string
	Permissions    []string
}

func (r *MissingRule) Error() string {
	return fmt.Sprintf(`the SELinux policy lacks the rule "allow %s %s:%s { %s }"`,
		r.Source, r.Target, r.Class, strings.Join(r.Permissions, " "))
}

// DefaultFileLabel returns the label that restorecon(8) would give a regular file, or "" if that is unknown.
func DefaultFileLabel(path string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// With -N, it prints no names of mcstrans, which the kernel does not know.
	out, err := exec.CommandContext(ctx, "/usr/sbin/matchpathcon", "-N", "-n", "-m", "file", path).Output()
	label := strings.TrimSpace(string(out))
	if err != nil || selinuxType(label) == "" {
		return ""
	}
	return label
}

// CheckScript returns nil if daemons in some domains may run a shell script that has a label. It skips a domain that the
// policy does not know, but needs at least one. A denial is a [*MissingRule]. Any other error means that the answer is
// unknown.
func CheckScript(root, label string, domains ...string) error {
	p := policy{
		root:   root,
		kernel: KernelLabel(root),
		shell:  FileLabel(filepath.Join(root, "bin/sh")),
		ask: func(file, request string) (string, error) {
			return transact(filepath.Join(root, "sys/fs/selinux", file), request)
		},
	}
	return p.checkScript(label, domains)
}

// policy is the loaded policy.
type policy struct {
	root          string
	kernel, shell string // the labels of the kernel and of /bin/sh
	ask           func(file, request string) (string, error)
}

func (p policy) checkScript(label string, domains []string) error {
	if selinuxType(label) == "" || selinuxType(p.shell) == "" {
		return errors.New("the SELinux label of the script or of the shell is unknown")
	}
	known := false
	for _, domain := range domains {
		// A daemon has the user and the role of the kernel.
		daemon := strings.Replace(p.kernel, ":"+selinuxType(p.kernel), ":"+domain, 1)
		if _, err := p.ask("context", daemon); errors.Is(err, unix.EINVAL) {
			continue
		}
		known = true
		if err := p.checkExec(daemon, label); err != nil {
			return err
		}
	}
	if !known {
		return fmt.Errorf("the SELinux policy has none of the domains %s", strings.Join(domains, ", "))
	}
	return nil
}

// checkExec follows the checks of execve(2).
func (p policy) checkExec(daemon, script string) error {
	if err := p.require(daemon, script, "file", "open", "read", "execute"); err != nil {
		return err
	}
	if err := p.require(daemon, p.shell, "file", "open", "read", "execute"); err != nil {
		return err
	}
	child, err := p.askFor("create", daemon, script, "process")
	if err != nil {
		return err
	}
	if child == daemon {
		return p.require(daemon, script, "file", "execute_no_trans")
	}
	if err := p.require(daemon, child, "process", "transition"); err != nil {
		return err
	}
	return p.require(child, script, "file", "entrypoint")
}

// require returns nil if the policy allows all permissions.
func (p policy) require(source, target, class string, permissions ...string) error {
	answer, err := p.askFor("access", source, target, class)
	if err != nil {
		return err
	}
	var allowed uint32
	if _, err := fmt.Sscanf(answer, "%x", &allowed); err != nil {
		return fmt.Errorf("read the answer %q of SELinux: %w", answer, err)
	}
	var missing []string
	for _, name := range permissions {
		bit, err := strconv.Atoi(read(p.root, filepath.Join("sys/fs/selinux/class", class, "perms", name)))
		if err != nil || bit < 1 {
			return fmt.Errorf("the SELinux policy has no permission %s for the class %s", name, class)
		}
		if allowed&(1<<(bit-1)) == 0 {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &MissingRule{Source: selinuxType(source), Target: selinuxType(target), Class: class, Permissions: missing}
}

func (p policy) askFor(file, source, target, class string) (string, error) {
	index := read(p.root, filepath.Join("sys/fs/selinux/class", class, "index"))
	return p.ask(file, source+" "+target+" "+index)
}
