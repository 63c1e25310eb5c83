// SPDX-License-Identifier: Apache-2.0

// Package kernelfault lists the known faults of O2CB and OCFS2 in Linux kernels, and finds the ones
// that affect the running kernel.
//
//	kernel, err := kernelfault.Running("/")
//	…
//	for _, fault := range kernel.Faults() {
//		fmt.Println(fault.Effect, fault.Advice)
//	}
//
// The table is faults.tsv. It has the version of mainline that fixes a fault, and the versions of
// the stable series that took the same commit.
//
// Do not use it to keep a node from starting: a distribution may have fixed a fault without a
// version that shows it.
package kernelfault

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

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

// Faults returns the faults that this kernel has or may have, in the order of the table: the most
// harmful first.
func (k Kernel) Faults() []Fault {
	all, err := table()
	if err != nil {
		panic(err) // the table is part of the program, and tested
	}
	return k.among(all)
}

// among returns those of the faults that the kernel has or may have.
func (k Kernel) among(all []Fault) []Fault {
	found := []Fault{}
	for _, f := range all {
		cause, fix := k.hasCause(f.from), k.hasFix(f.fixed)
		if cause == no || fix == yes {
			continue
		}
		f.Certain = cause == yes && fix == no
		found = append(found, f)
	}
	return found
}

// Concerning returns the faults of the running kernel that can hang or fence a cluster in the given
// circumstances. It adds the faults that harm every cluster if the kernel certainly has them. The
// list is empty if the system does not show a kernel version.
func Concerning(root string, concerns ...Concern) ([]Fault, error) {
	k, err := Running(root)
	switch {
	case errors.Is(err, fs.ErrNotExist), err != nil && len(concerns) == 0:
		return []Fault{}, nil
	case err != nil:
		return nil, err
	}
	others := func(f Fault) bool {
		return !slices.Contains(concerns, f.concern) && !(f.concern == everyCluster && f.Certain)
	}
	return slices.DeleteFunc(k.Faults(), others), nil
}

// Numbered returns NodeZero if a cluster has several nodes and one has the number 0.
func Numbered(c *cluster.Cluster) []Concern {
	zero := func(n cluster.Node) bool { return n.Number == 0 && !n.Address.IsUnspecified() }
	if len(c.Nodes) > 1 && slices.ContainsFunc(c.Nodes, zero) {
		return []Concern{NodeZero}
	}
	return nil
}

// answer is whether a kernel has something.
type answer int

const (
	no answer = iota
	perhaps
	yes
)

// hasCause reports whether the kernel has the commit that introduced a fault. If the commit was backported to an older
// series, this one may have it too.
func (k Kernel) hasCause(s span) answer {
	if a, listed := k.hasCommit(s); listed {
		return a
	}
	isOlder := func(v Version) bool { return k.Version.compareSeries(v) > 0 }
	if s.mainline != nil && slices.ContainsFunc(s.stable, isOlder) {
		return perhaps
	}
	return no
}

// hasFix reports whether the kernel has the commit that fixes a fault. The table does not list all backports, so a
// series that is missing there may have it.
func (k Kernel) hasFix(s span) answer {
	if a, listed := k.hasCommit(s); listed {
		return a
	}
	if s.never {
		return no
	}
	return perhaps
}

// hasCommit reports whether the kernel has the commit of a span. listed is false if the span does not cover its series.
func (k Kernel) hasCommit(s span) (a answer, listed bool) {
	if s.always || s.mainline != nil && k.Version.compareSeries(*s.mainline) >= 0 {
		return yes, true
	}
	for _, v := range s.stable {
		if k.Version.compareSeries(v) != 0 {
			continue
		}
		switch {
		case !k.Exact:
			return perhaps, true
		case k.Version.Patch >= v.Patch:
			return yes, true
		default:
			return no, true
		}
	}
	return no, false
}

// Concern is a circumstance in which a fault can hang or fence a cluster. Most faults have none,
// because they are rare or need an unusual action.
type Concern string

// The circumstances that a cluster can be in.
const (
	NodeZero    Concern = "node-zero"    // several nodes, one of them with the number 0
	HalfNode    Concern = "half-node"    // the kernel has a node without a number
	Locks       Concern = "locks"        // programs take locks through dlmfs
	FailedStart Concern = "failed-start" // the kernel has a heartbeat region without a device
)

// everyCluster marks a fault that needs no special circumstance.
const everyCluster Concern = "all"

// Fault is a known fault of a kernel. Its JSON form is stable.
type Fault struct {
	Subsystem string `json:"subsystem"`
	// Title is the subject of the commit that fixes the fault, as in a distribution's changelog.
	Title  string `json:"title"`
	Effect string `json:"effect"`
	Advice string `json:"advice"`
	// Certain is false if the version does not show whether the kernel has the fix.
	Certain bool `json:"certain"`

	concern Concern
	from    span
	fixed   span
}

// span lists the first versions that have a commit, in mainline and in the stable series.
type span struct {
	always   bool // from the oldest kernel on
	never    bool // in no version
	mainline *Version
	stable   []Version
}

//go:embed faults.tsv
var text string

// table parses the text when it is first needed.
var table = sync.OnceValues(func() ([]Fault, error) { return parseTable(text) })

// String returns what happens and what to do, in one line.
func (f Fault) String() string {
	if f.Certain {
		return fmt.Sprintf("this kernel has a fault: %s. %s", f.Effect, f.Advice)
	}
	return fmt.Sprintf("this kernel may have a fault, unless its changelog has %q: %s. %s", f.Title, f.Effect, f.Advice)
}

func parseTable(text string) ([]Fault, error) {
	var faults []Fault
	for i, line := range strings.Split(strings.TrimSpace(text), "\n")[1:] {
		cells := strings.Split(line, "\t")
		if len(cells) != 7 {
			return nil, fmt.Errorf("faults.tsv:%d: %d cells; expected 7", i+2, len(cells))
		}
		f := Fault{Subsystem: cells[2], concern: Concern(cells[3]), Title: cells[4], Effect: cells[5], Advice: cells[6]}
		var err error
		if f.from, err = parseSpan(cells[0]); err == nil {
			f.fixed, err = parseSpan(cells[1])
		}
		if err != nil {
			return nil, fmt.Errorf("faults.tsv:%d: %w", i+2, err)
		}
		faults = append(faults, f)
	}
	return faults, nil
}

// parseSpan parses a list of versions. A mainline version has two numbers, and a stable one has three. "any" means all
// versions, "none" no version, and "next" the next mainline release.
func parseSpan(text string) (span, error) {
	var s span
	for _, word := range strings.Fields(text) {
		switch word {
		case "any":
			s.always = true
			continue
		case "none":
			s.never = true
			continue
		case "next": // in no mainline version yet
			continue
		}
		v, numbers, err := parseVersion(word)
		if err != nil {
			return s, err
		}
		if numbers == 2 {
			s.mainline = &v
		} else {
			s.stable = append(s.stable, v)
		}
	}
	return s, nil
}
