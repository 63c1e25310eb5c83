// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"cmp"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Names of the settings that can differ, in addition to the settings of cluster.Timing.
const (
	SettingName    = "cluster_name"
	SettingMode    = "heartbeat_mode"
	SettingNodes   = "nodes"
	SettingRegions = "regions" // the regions of a global heartbeat
	SettingFile    = "file"    // the configuration file, if it differs from the running cluster
)

// Difference is a setting that has another value on another node.
type Difference struct {
	Setting string `json:"setting"`
	Own     string `json:"own"`
	Theirs  string `json:"theirs"`
	Path    string `json:"path,omitempty"` // the mount point, for the settings volume and volume_disk
}

// String returns the difference as "dead_threshold is 31 there and 5 here".
func (d Difference) String() string {
	if d.Setting == SettingFile {
		return fmt.Sprintf("cluster.conf %s there, and %s here", describeFile(d.Theirs), describeFile(d.Own))
	}
	return fmt.Sprintf("%s is %s there and %s here", cmp.Or(d.Path, d.Setting), d.Theirs, d.Own)
}

// Compare returns the differences between two records. A configuration file is reported only if it
// differs from the running cluster on its node, because otherwise it would repeat the differences
// of the layouts.
func Compare(own, theirs Record) []Difference {
	var found []Difference
	add := func(setting, own, theirs string) {
		if own != theirs {
			found = append(found, Difference{Setting: setting, Own: own, Theirs: theirs})
		}
	}
	a, b := own.Layout, theirs.Layout
	add(SettingName, a.Name, b.Name)
	add(SettingMode, a.Describe(SettingMode), b.Describe(SettingMode))
	add(SettingNodes, a.Describe(SettingNodes), b.Describe(SettingNodes))
	if a.Mode == b.Mode {
		add(SettingRegions, a.Describe(SettingRegions), b.Describe(SettingRegions))
	}
	for _, s := range cluster.TimingSettings() {
		add(string(s), cmp.Or(own.Timing.Get(s), "unknown"), cmp.Or(theirs.Timing.Get(s), "unknown"))
	}
	if own.File != theirs.File {
		add(SettingFile, own.fileState(), theirs.fileState())
	}
	return found
}

// Values of SettingFile in a Difference.
const (
	fileUnreadable = "not readable"
	fileApplied    = "what runs"
)

func describeFile(value string) string {
	switch value {
	case fileUnreadable:
		return "cannot be read"
	case fileApplied:
		return "matches the running cluster"
	}
	return "has changes that are not applied"
}

// fileState says whether a node's configuration file matches its running cluster.
func (r Record) fileState() string {
	switch r.File {
	case Digest{}:
		return fileUnreadable
	case r.Layout.Digest():
		return fileApplied
	default:
		return fmt.Sprintf("not what runs (%s)", r.File)
	}
}
