// SPDX-License-Identifier: Apache-2.0

package kernelfault

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Distributions number their kernels in their own ways. This file finds the
// upstream stable version on which a kernel is based, because the table of
// faults lists those.

// Kernel identifies the version of a kernel.
type Kernel struct {
	Release string // as uname -r prints it
	Version Version
	// Exact reports that the kernel contains everything in the stable release Version. Some
	// distributions keep one version for years and backport individual fixes.
	Exact bool
}

// Running returns the running kernel. The root is "/", or a directory with another machine's files.
func Running(root string) (Kernel, error) {
	release, err := smallfile.Read(filepath.Join(root, "proc/sys/kernel/osrelease"))
	if err != nil {
		return Kernel{}, err
	}
	version, err := smallfile.Read(filepath.Join(root, "proc/version"))
	if err != nil {
		return Kernel{}, err
	}
	signature, err := smallfile.ReadIfThere(filepath.Join(root, "proc/version_signature")) // Ubuntu's
	if err != nil {
		return Kernel{}, err
	}
	return Identify(release, version, signature)
}

var (
	numbers = lazy.Regexp(`^\d+\.\d+(\.\d+)?`)
	// "#1 SMP PREEMPT_DYNAMIC Debian 6.1.194-1 (2026-11-30)". The space excludes the compiler's "(Debian 12.2.0-14)".
	debian = lazy.Regexp(` Debian (?:\d+:)?(\d+\.\d+\.\d+)[-+~]`)
	// "Ubuntu 5.15.0-91.101-generic 5.15.131"
	ubuntu = lazy.Regexp(`^Ubuntu \S+ (\d+\.\d+\.\d+)\s*$`)
	// "5.15.0-209.161.7.2.el9uek.x86_64" is 5.15.161: Oracle's UEK 7 and later.
	uek = lazy.Regexp(`^(\d+\.\d+)\.0-\d+\.(\d+)\..*el\d+uek`)
	// Distributions with versions of their own: older UEK, Red Hat, SUSE (openSUSE Tumbleweed, "6.9.7-1-default", is a stable kernel).
	ownNumbers = lazy.Regexp(`\.el\d|^[\d.]+-\d+\.\d[\d.]*-(default|azure|rt|preempt|64kb)$`)
	// In "6.1.0-58-amd64" and "5.15.0-91-generic" the third number is always 0, and the fourth counts builds.
	builds = lazy.Regexp(`^\d+\.\d+\.0-\d+(\.|-)`)
	fedora = lazy.Regexp(`\.fc\d+`)
)

// Identify identifies a kernel from the output of uname -r, the content of /proc/version, and the
// content of /proc/version_signature, which only Ubuntu has.
func Identify(release, version, signature string) (Kernel, error) {
	k := Kernel{Release: release, Exact: true}
	// By default the release begins with the upstream version. The first three
	// cases find it elsewhere, and must come first, because such releases can
	// match the last case too.
	text := numbers().FindString(release)
	switch {
	case ubuntu().MatchString(signature):
		text = ubuntu().FindStringSubmatch(signature)[1]
	case debian().MatchString(version):
		text = debian().FindStringSubmatch(version)[1]
	case uek().MatchString(release):
		m := uek().FindStringSubmatch(release)
		text = m[1] + "." + m[2]
	case ownNumbers().MatchString(release), builds().MatchString(release) && !fedora().MatchString(release):
		k.Exact = false
	}
	var err error
	if k.Version, _, err = parseVersion(text); err != nil {
		return Kernel{}, fmt.Errorf("release %q: %w", release, err)
	}
	return k, nil
}

// Version is the version of a mainline or stable kernel, such as 6.1.194.
type Version struct{ Major, Minor, Patch int }

// String returns the version; a mainline one has two numbers.
func (v Version) String() string {
	if v.Patch == 0 {
		return fmt.Sprintf("%d.%d", v.Major, v.Minor)
	}
	return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch)
}

// AtLeast reports whether the version belongs to the given series or a later one.
func (v Version) AtLeast(major, minor int) bool {
	return v.compareSeries(Version{major, minor, 0}) >= 0
}

// compareSeries compares the major and minor numbers of two versions.
func (v Version) compareSeries(w Version) int {
	return cmp.Or(cmp.Compare(v.Major, w.Major), cmp.Compare(v.Minor, w.Minor))
}

// parseVersion parses a version with two or three numbers, and also returns how many it has.
func parseVersion(text string) (v Version, numbers int, err error) {
	parts := strings.Split(text, ".")
	if len(parts) < 2 || len(parts) > 3 {
		return v, 0, fmt.Errorf("kernel version %q; expected one like 6.1.194", text)
	}
	for i, into := range []*int{&v.Major, &v.Minor, &v.Patch}[:len(parts)] {
		if *into, err = strconv.Atoi(parts[i]); err != nil || *into < 0 {
			return v, 0, fmt.Errorf("kernel version %q; expected one like 6.1.194", text)
		}
	}
	return v, len(parts), nil
}
