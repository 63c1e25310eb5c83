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
// The table is faults.tsv. It has the version of mainline that fixes a fault,
// and the versions of the stable series that took the same commit. Mainline
// versions, such as 6.1, each begin a stable series, such as 6.1.x. A kernel
// has a fault if it contains the commit that caused it and lacks the one that
// fixes it. If its version does not settle both questions, the fault is not
// certain.
//
// Do not use it to keep a node from starting: a distribution may have fixed a fault without changing the
// kernel's version.
package kernelfault

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/cpu"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Faults returns the faults that this kernel has or may have, in the order of the table: the most
// harmful first.
func (k Kernel) Faults() []Fault {
	all, err := table()
	if err != nil {
		panic(err) // the table is part of the program, and tested
	}
	return k.filterFaults(all)
}

// ProgramFaults returns the faults of this kernel that harm programs on a shared volume, but not the cluster.
// [Concerning] leaves them out, so they change no verdict and raise no alert.
func (k Kernel) ProgramFaults() []Fault {
	return slices.DeleteFunc(k.Faults(), func(f Fault) bool { return f.concern != openFiles || !f.Certain })
}

// filterFaults returns those of the faults that the kernel has or may have.
func (k Kernel) filterFaults(all []Fault) []Fault {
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
	// Keep a fault if the caller has named its concern, or if it is both
	// unavoidable and certain.
	irrelevant := func(f Fault) bool {
		unavoidable := f.concern == everyCluster || f.concern == bigEndian && cpu.IsBigEndian
		return !slices.Contains(concerns, f.concern) && !(unavoidable && f.Certain)
	}
	return slices.DeleteFunc(k.Faults(), irrelevant), nil
}

// Numbered returns NodeZero if a cluster has several nodes and one has the number 0.
func Numbered(c *cluster.Cluster) []Concern {
	zero := func(n cluster.Node) bool { return n.Number == 0 && !n.Address.IsUnspecified() }
	if len(c.Nodes) > 1 && slices.ContainsFunc(c.Nodes, zero) {
		return []Concern{NodeZero}
	}
	return nil
}

// presence says whether a kernel contains a commit.
type presence int

const (
	no presence = iota
	perhaps
	yes
)

// hasCause reports whether the kernel has the commit that introduced a fault. If the commit was backported to an older
// series, this kernel may have it too.
func (k Kernel) hasCause(s commitVersions) presence {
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
func (k Kernel) hasFix(s commitVersions) presence {
	if a, listed := k.hasCommit(s); listed {
		return a
	}
	if s.never {
		return no
	}
	return perhaps
}

// hasCommit reports whether the kernel has a commit. listed is false if s does not cover the kernel's series.
func (k Kernel) hasCommit(s commitVersions) (a presence, listed bool) {
	inheritedFromMainline := s.mainline != nil && k.Version.compareSeries(*s.mainline) >= 0
	if s.always || inheritedFromMainline {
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

const (
	everyCluster Concern = "all"        // the fault needs no special circumstance
	bigEndian    Concern = "big-endian" // it needs only such a processor
	openFiles    Concern = "open-files" // programs on several nodes use the same file
)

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
	from    commitVersions // of the commit that caused the fault
	fixed   commitVersions // of the commit that fixes it
}

// commitVersions lists the first versions that have a commit, in mainline and in the stable series.
type commitVersions struct {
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
	// The first line is a header, so i+2 is the line number. The columns are:
	// versions with the cause, versions with the fix, subsystem, concern,
	// title, effect and advice.
	for i, line := range strings.Split(strings.TrimSpace(text), "\n")[1:] {
		cells := strings.Split(line, "\t")
		if len(cells) != 7 {
			return nil, fmt.Errorf("faults.tsv:%d: %d cells; expected 7", i+2, len(cells))
		}
		f := Fault{Subsystem: cells[2], concern: Concern(cells[3]), Title: cells[4], Effect: cells[5], Advice: cells[6]}
		var err error
		if f.from, err = parseCommitVersions(cells[0]); err == nil {
			f.fixed, err = parseCommitVersions(cells[1])
		}
		if err != nil {
			return nil, fmt.Errorf("faults.tsv:%d: %w", i+2, err)
		}
		faults = append(faults, f)
	}
	return faults, nil
}

// parseCommitVersions parses a list of versions. A mainline version has two numbers, and a stable one has three.
// "any" means all versions, "none" no version, and "next" the next mainline release.
func parseCommitVersions(text string) (commitVersions, error) {
	var s commitVersions
	for word := range strings.FieldsSeq(text) {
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
