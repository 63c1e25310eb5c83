// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// A definition is a cluster in TOML or JSON (package definition). This file imports definitions into cluster.conf, and
// exports them from that file or from the kernel.

// ImportOptions are the options of [Manager.Import].
type ImportOptions struct {
	// Replace allows changes to a cluster that is already in the configuration.
	Replace bool
	// DryRun prevents all writes.
	DryRun bool
}

// Import describes what an import did, or would do with DryRun.
type Import struct {
	Config   string   // the configuration file
	Before   []byte   // its text before the import
	After    []byte   // its text afterwards; equal to Before if there was nothing to do
	Clusters []string // the clusters that were added or changed
}

// Changed reports whether there was anything to do.
func (i Import) Changed() bool { return len(i.Clusters) > 0 }

// ClusterDiffersError reports that a definition would change a cluster that is already in the configuration.
type ClusterDiffersError struct {
	Config  string
	Cluster string
}

// Error returns one line that includes the fix.
func (e *ClusterDiffersError) Error() string {
	return fmt.Sprintf("%s already has a different cluster named %s: see what would change with --replace --dry-run, then change it with --replace",
		e.Config, e.Cluster)
}

// TimingElsewhereError reports that the timing of a definition differs from the settings. An import
// cannot store it, because timing belongs in the settings file and not in the configuration.
type TimingElsewhereError struct {
	Path    string   // the settings file
	Cluster string   // the cluster that has the timing
	Lines   []string // the lines to add to the settings
}

// Error returns one line that includes the fix.
func (e *TimingElsewhereError) Error() string {
	return fmt.Sprintf("the timing of cluster %s belongs in %s, so nothing was imported; first write these lines there: %s",
		e.Cluster, e.Path, strings.Join(e.Lines, " "))
}

// Import writes the clusters of a definition to the configuration. Like conf.Edit, it preserves the
// comments, order and layout of unchanged parts. A cluster that is already in the file is left
// alone if it is equal. If it differs, Import returns a [*ClusterDiffersError] unless o.Replace is
// set. Other clusters in the file are kept.
//
// The definition must be free of errors (see [definition.Read]). Its timing must already match the
// settings, or the kernel's defaults where the settings have no value. Otherwise Import returns a
// [*TimingElsewhereError] and writes nothing. It does not change the running cluster.
func (m *Manager) Import(ctx context.Context, d *definition.Definition, o ImportOptions) (_ Import, err error) {
	defer explain("import", &err)
	if err := m.checkTimings(d.Clusters); err != nil {
		return Import{}, err
	}
	i := Import{Config: m.configPath()}
	merge := func(f *conf.File) error {
		i.Before = f.Bytes()
		var added []*cluster.Cluster
		for _, c := range d.Clusters {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			if f.Cluster(c.Name) == nil {
				i.Clusters, added = append(i.Clusters, c.Name), append(added, c)
				continue
			}
			if err := i.merge(f, c, o.Replace); err != nil {
				return err
			}
		}
		if err := f.AddClusters(added...); err != nil {
			return err
		}
		i.After = f.Bytes()
		return nil
	}
	if err := m.editConfig(ctx, o.DryRun, merge); err != nil {
		return Import{}, err
	}
	return i, nil
}

// editConfig edits the configuration. In a dry run it does not save the result.
func (m *Manager) editConfig(ctx context.Context, dryRun bool, edit func(*conf.File) error) error {
	switch {
	case dryRun:
		_, _, err := conf.Preview(m.configPath(), edit)
		if e, is := errors.AsType[*conf.InvalidError](err); is && m.permissive {
			return e.Findings.ErrPermissive()
		}
		return err
	case m.permissive:
		return conf.EditPermissive(ctx, m.configPath(), edit)
	}
	return conf.Edit(ctx, m.configPath(), edit)
}

// checkTimings compares the timing of each cluster with the settings, or with the kernel's defaults
// where the settings have no value. It ignores values that a cluster does not set.
func (m *Manager) checkTimings(clusters []*cluster.Cluster) error {
	have, _, err := m.timing()
	if err != nil {
		return err
	}
	have = have.Or(cluster.DefaultTiming())
	for _, c := range clusters {
		// Every value that the cluster sets already matches.
		if c.Timing.Or(have) == have {
			continue
		}
		path, err := settings.Path(m.root)
		if err != nil {
			return err
		}
		e := &TimingElsewhereError{Path: path, Cluster: c.Name}
		for _, s := range cluster.TimingSettings() {
			if value := c.Timing.Get(s); value != "" && value != have.Get(s) {
				e.Lines = append(e.Lines, settings.Variable(s)+"="+value)
			}
		}
		return e
	}
	return nil
}

// merge makes an existing cluster of the file equal to c, with as few edits as possible.
// If that changes the file and replace is false, it fails, and the caller discards the edit.
func (i *Import) merge(f *conf.File, c *cluster.Cluster, replace bool) error {
	before := f.Bytes()
	err := f.Put(c)
	switch {
	case err == nil && bytes.Equal(before, f.Bytes()):
		return nil
	case !replace:
		return &ClusterDiffersError{Config: i.Config, Cluster: c.Name}
	}
	i.Clusters = append(i.Clusters, c.Name)
	return err
}

// Export returns the definition of the named cluster in the configuration, or of all clusters if
// name is empty. Each includes the timing from the settings. It needs no privilege.
//
// It refuses a file with errors ([*conf.InvalidError], [*settings.InvalidError]), because they
// would spread to other nodes. For an unknown name it returns an [*UnknownClusterError].
func (m *Manager) Export(name string) (_ *definition.Definition, err error) {
	defer explain("export", &err)
	file, findings, err := conf.Load(m.configPath())
	if err != nil {
		return nil, err
	}
	if err := m.checkFindings(findings); err != nil {
		return nil, err
	}
	timing, _, err := m.timing()
	if err != nil {
		return nil, err
	}
	clusters := file.Clusters()
	if name != "" || len(clusters) == 0 {
		one, err := m.choose(file, name)
		if err != nil {
			return nil, err
		}
		clusters = []*cluster.Cluster{one}
	}
	for _, c := range clusters {
		c.Timing = timing
	}
	return &definition.Definition{Clusters: clusters}, nil
}

// ExportRunning returns the definition of the kernel's cluster. If name is not empty and that
// cluster is not online, it returns a [*NotOnlineError]. If name is empty and no cluster is online,
// it returns [ErrNoCluster]. In local mode the running regions are omitted, because they belong to
// volumes. It needs no privilege.
func (m *Manager) ExportRunning(name string) (_ *definition.Definition, err error) {
	defer explain("export", &err)
	_, have, err := m.operations.Running()
	switch {
	case err != nil:
		return nil, err
	case have == nil && name == "":
		return nil, ErrNoCluster
	case have == nil, name != "" && have.Name != name:
		return nil, notOnline(name, have)
	}
	if have.Mode() != cluster.GlobalHeartbeat {
		have.Regions = nil
	}
	return &definition.Definition{Clusters: []*cluster.Cluster{have}}, nil
}
