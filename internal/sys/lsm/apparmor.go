// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// The kernel sends a lock request in the name of the program that needs the lock. If that program's AppArmor profile
// denies TCP, the node crashes. See fault 22 in docs/kernel-faults.md. This file finds such profiles.

const (
	// SendRule lets the kernel send lock requests in the name of a program. It needs AppArmor 4.1.
	SendRule = "network (send) inet stream,"
	// TCPRule also lets the program open its own connections.
	TCPRule = "network inet stream,"

	// RuleFile is a part of each profile that includes abstractions/base.
	RuleFile = "/etc/apparmor.d/abstractions/base.d/o2cb"
)

// Parser returns the path of apparmor_parser(8), which the PATH of cron does not have. It returns "" if there is none.
func Parser(root string) string {
	for _, dir := range []string{"usr/sbin", "sbin"} {
		path := filepath.Join(root, dir, "apparmor_parser")
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// NarrowestRule returns SendRule if all tools of AppArmor accept it, and otherwise TCPRule. It fails if the parser accepts neither.
func NarrowestRule(ctx context.Context, parser string) (rule string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	var out []byte
	// The parser of AppArmor 4.0 accepts SendRule, but aa-enforce and the other tools of that version then fail for every
	// profile. They have learned the rule in 4.1, when the parser has learned priorities.
	const needsVersion41 = "priority=0 "
	for _, line := range []string{needsVersion41 + SendRule, TCPRule} {
		// With these options the parser loads nothing, and writes no cache.
		probe := exec.CommandContext(ctx, parser, "--skip-kernel-load", "--skip-cache", "--quiet")
		probe.Stdin = strings.NewReader("profile o2cb {\n" + line + "\n}\n")
		if out, err = probe.CombinedOutput(); err == nil {
			return strings.TrimPrefix(line, needsVersion41), nil
		}
	}
	return "", fmt.Errorf("%s: %w: %s", parser, err, strings.Join(strings.Fields(string(out)), " "))
}

// Denial describes the loaded profiles that deny lock requests.
type Denial struct {
	Profiles []string
	// MissingRule is the rule that RuleFile needs. It is "" if that file has one, or if the parser does not work.
	MissingRule string `json:",omitempty"`
}

// CheckAppArmor returns nil if no loaded profile denies lock requests. Only root can see the profiles.
func CheckAppArmor(ctx context.Context, root string) *Denial {
	profiles := slices.DeleteFunc(EnforcedProfiles(root), func(name string) bool { return !deniesSend(root, name) })
	if len(profiles) == 0 {
		return nil
	}
	slices.Sort(profiles)
	d := &Denial{Profiles: profiles}
	rule, err := NarrowestRule(ctx, Parser(root))
	if err == nil && !strings.Contains(read(root, RuleFile), rule) {
		d.MissingRule = rule
	}
	return d
}

// deniesSend asks the kernel, because the files may differ from what it has loaded. The query logs no denial.
// See query_label in security/apparmor/apparmorfs.c, and aa_profile_af_perm in net.c.
func deniesSend(root, profile string) bool {
	const maySend = 0x2
	// A policy has its network rules in one of these classes, and allows everything in a class that it does not use.
	const classNet, classNetV9 = 14, 15
	for _, class := range []byte{classNet, classNetV9} {
		request := []byte{class, 0, unix.AF_INET, 0, unix.SOCK_STREAM} // two numbers of 16 bits, big-endian
		allowed, err := queryProfile(root, profile, request)
		if err == nil && allowed&maySend == 0 { // after an error, the profile has been removed
			return true
		}
	}
	return false
}

// queryProfile returns the permissions that a loaded profile grants for a request.
func queryProfile(root, profile string, request []byte) (allowed uint32, err error) {
	answer, err := transact(filepath.Join(root, "sys/kernel/security/apparmor/.access"), "label\x00"+profile+"\x00"+string(request))
	if err != nil {
		return 0, err
	}
	var denied uint32
	_, err = fmt.Sscanf(answer, "allow 0x%x\ndeny 0x%x", &allowed, &denied)
	return allowed &^ denied, err
}

// Problem describes the denial, and names each profile.
func (d Denial) Problem() string {
	return "a program can crash this node by using a volume, because its AppArmor profile denies TCP: " + strings.Join(d.Profiles, ", ")
}

// Advice says what Command does, as the beginning of a sentence.
func (d Denial) Advice() string {
	switch d.MissingRule {
	case SendRule:
		return "to allow lock requests in all profiles"
	case TCPRule:
		return "to allow TCP in all profiles, which also lets their programs open connections"
	}
	return "see AppArmor in security.md if the profiles need a rule of their own; to load them again"
}

// Command returns the shell command that adds the missing rule, and loads the profiles.
func (d Denial) Command() string {
	const load = "service apparmor restart" // unlike a reload, this also works after a failed start
	if d.MissingRule == "" {
		return load
	}
	return fmt.Sprintf("mkdir -p %s && echo '%s' >%s && %s", filepath.Dir(RuleFile), d.MissingRule, RuleFile, load)
}

// Fix says how to end the problem.
func (d Denial) Fix() string { return d.Advice() + ", type as root: " + d.Command() }
