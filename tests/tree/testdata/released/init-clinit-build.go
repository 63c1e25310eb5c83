// SPDX-License-Identifier: Apache-2.0

// Code generated from c16a974 by make baseline; DO NOT EDIT.

package released

import (
	"context"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

var _ func(root string, archive string) ([]string, error) = build.Added

const _ ownstring = build.ArchiveFolder

var _ = map[bool]string{false: `another value`, build.ArchiveFolder == "/var/lib/clinit/replaced": `released`}

const _ ownstring = build.ClusterFile

var _ = map[bool]string{false: `another value`, build.ClusterFile == "/etc/ocfs2/cluster.conf": `released`}
var _ build.Config
var _ = func(v *build.Config) (*int, build.Config) { return &v.Version, build.Config{Version: v.Version} }
var _ = func(v *build.Config) (*string, build.Config) { return &v.Cluster, build.Config{Cluster: v.Cluster} }
var _ = func(v *build.Config) (*string, build.Config) { return &v.Table, build.Config{Table: v.Table} }
var _ = func(v *build.Config) (*string, build.Config) { return &v.Settings, build.Config{Settings: v.Settings} }
var _ = func(v *build.Config) (*bool, build.Config) { return &v.Manual, build.Config{Manual: v.Manual} }
var _ = func(v *build.Config) func(table []string, known []string) { return v.Add }
var _ = func(v build.Config) func() conf.Findings { return v.Check }
var _ = func(v build.Config) func(other build.Config, node string) []build.Difference { return v.Differences }
var _ = func(v build.Config) func() ([]cluster.Node, error) { return v.Nodes }
var _ = func(v build.Config) func(ctx context.Context, root string) (archive string, err error) {
	return v.Write
}
var _ build.Difference
var _ = func(v *build.Difference) (*string, build.Difference) { return &v.Name, build.Difference{Name: v.Name} }
var _ = func(v *build.Difference) (*string, build.Difference) { return &v.Diff, build.Difference{Diff: v.Diff} }
var _ func(root string) (build.Config, error) = build.Read

const _ ownstring = build.SettingsName

var _ = map[bool]string{false: `another value`, build.SettingsName == "settings": `released`}

const _ ownstring = build.TableFile

var _ = map[bool]string{false: `another value`, build.TableFile == "/etc/cltab": `released`}
var _ func(ctx context.Context, root string) (string, error) = build.Undo
