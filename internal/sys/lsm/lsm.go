// SPDX-License-Identifier: Apache-2.0

// Package lsm deals with the Linux security modules SELinux and AppArmor. It changes no policy and no profile.
package lsm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Enforcing reports whether SELinux enforces its policy on the system below root.
func Enforcing(root string) bool { return read(root, "sys/fs/selinux/enforce") == "1" }

// EnforcedProfiles returns the names of the AppArmor profiles that are enforced. Only root can list them.
func EnforcedProfiles(root string) (names []string) {
	for line := range strings.SplitSeq(read(root, "sys/kernel/security/apparmor/profiles"), "\n") {
		if name, enforced := enforcedProfile(line); enforced {
			names = append(names, name)
		}
	}
	return names
}

// enforcedProfile parses a label of AppArmor, which has the form "NAME (MODE)".
func enforcedProfile(label string) (name string, enforced bool) {
	name, enforced = strings.CutSuffix(label, " (enforce)")
	if enforced {
		return name, true
	}
	return strings.CutSuffix(label, " (kill)")
}

// selinuxType returns the type in a label of SELinux, which has the form USER:ROLE:TYPE[:LEVEL]. It returns "" for any other text.
func selinuxType(label string) string {
	if parts := strings.Split(label, ":"); len(parts) >= 3 && !strings.ContainsAny(label, " /") {
		return parts[2]
	}
	return ""
}

const ownLabel = "proc/self/attr/current"

// Confined reports whether SELinux or AppArmor can deny this process access.
func Confined(root string) bool {
	label := read(root, ownLabel)
	_, enforced := enforcedProfile(label)
	return enforced || selinuxType(label) != ""
}

// deniedError is an error to which Explain has added its advice.
type deniedError struct{ error }

func (e deniedError) Unwrap() error { return e.error }

// Explain adds [Advice] to err if root was denied access. It returns any other error unchanged.
func Explain(err error) error {
	if !errors.Is(err, unix.EACCES) || errors.As(err, new(deniedError)) || !IsRoot() {
		return err
	}
	return deniedError{fmt.Errorf("%w; %s", err, Advice("/"))}
}

// IsRoot reports whether this process is the machine's root. For the root of a user namespace, the modes of files still apply.
func IsRoot() bool {
	if os.Geteuid() != 0 {
		return false
	}
	// The second field is the ID that the namespace's first user has outside it. A kernel without user namespaces
	// has no map.
	firstRange := strings.Fields(read("/", "proc/self/uid_map"))
	return len(firstRange) < 2 || firstRange[1] == "0"
}

// Advice names the security module that confines this process, and says how to find its denials.
func Advice(root string) string {
	label := read(root, ownLabel)
	if profile, enforced := enforcedProfile(label); enforced {
		return "AppArmor confines this process with the profile " + profile + "; to see its denials, type: journalctl -b -g DENIED"
	}
	switch domain := selinuxType(label); domain {
	case "":
		return "this process is root, so look for a denial by SELinux or AppArmor, or for a missing CAP_DAC_OVERRIDE"
	case "container_t":
		return "SELinux confines this container; start it with --security-opt label=disable"
	default:
		return "SELinux runs this process as " + domain + "; to see its denials, type: journalctl -b -g avc:"
	}
}

// read returns the text of a kernel file, or "" if it cannot be read. SELinux ends a label with a null byte.
func read(root, path string) string {
	text, _ := os.ReadFile(filepath.Join(root, path))
	return strings.TrimRight(string(text), "\x00\n")
}

// transact writes a request to a file of the kernel, and reads the answer from the same descriptor.
func transact(path, request string) (string, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if _, err := f.WriteString(request); err != nil {
		return "", err
	}
	answer := make([]byte, 4096)
	n, err := f.Read(answer)
	return strings.TrimRight(string(answer[:n]), "\x00"), err
}
