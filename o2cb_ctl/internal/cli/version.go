// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// sourceVersion is in a file so that the packages and a plain go install agree, with or without a tag.
//
//go:embed VERSION
var sourceVersion string

// version is set by the linker in make build. Between releases it includes the commit.
var version string

// Version returns the version that the command prints.
func Version() string {
	return cmp.Or(version, strings.TrimSpace(sourceVersion))
}

// VersionError means that another node has another version of this program. A command that changes several nodes then
// changes none, so the requests between the nodes need not stay compatible.
type VersionError struct {
	Node    string
	Version string // of that node; empty if it is too old to send one
}

// CheckVersion returns a *VersionError unless the version of another node is that of this program.
func CheckVersion(node, version string) error {
	if version == Version() {
		return nil
	}
	return &VersionError{Node: node, Version: version}
}

func (e *VersionError) Error() string { return e.Node + " " + e.Found() + "; " + e.Fix() }

// Found describes the other node, without its name.
func (e *VersionError) Found() string {
	return fmt.Sprintf("has o2cb %s, and this machine has %s", cmp.Or(e.Version, "0.7.0 or older"), Version())
}

// Fix names the machine with the older version.
func (e *VersionError) Fix() string {
	if compareVersions(e.Version, Version()) > 0 {
		return "upgrade this machine to " + e.Version
	}
	return "upgrade " + e.Node + " to " + Version()
}

// compareVersions orders versions as dpkg and rpm do. A version with a tilde comes before the same one without.
func compareVersions(a, b string) int {
	releaseA, buildA, isBuildA := strings.Cut(a, "~")
	releaseB, buildB, isBuildB := strings.Cut(b, "~")
	compareNumbers := func(a, b string) int {
		x, _ := strconv.Atoi(a) // anything else counts as 0
		y, _ := strconv.Atoi(b)
		return cmp.Compare(x, y)
	}
	if order := slices.CompareFunc(strings.Split(releaseA, "."), strings.Split(releaseB, "."), compareNumbers); order != 0 {
		return order
	}
	if isBuildA && isBuildB {
		return strings.Compare(buildA, buildB) // both begin with the time of their commit
	}
	return cmp.Compare(len(buildB), len(buildA)) // a release has no build suffix, and sorts last
}
