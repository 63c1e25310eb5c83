// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
)

// An NFS package is an NFS service that hanfs runs. Each has one file, /etc/hanfs/NAME.conf. This file reads,
// compares and writes these files.

const nfsDir = "/etc/hanfs"

// nfsFiles is the type of Config.NFS.
type nfsFiles = map[string]struct {
	Text   []byte
	Access Access
}

func nfsPath(name string) string { return nfsDir + "/" + name + ".conf" }

// nfsName returns the package that a path belongs to, and whether the path is the file of a package.
func nfsName(path string) (string, bool) {
	name := strings.TrimSuffix(filepath.Base(path), ".conf")
	return name, name != "" && name[0] != '.' && path == nfsPath(name)
}

// nfsNames returns the packages that have a file on the machine below root.
func nfsNames(root string) (names []string) {
	entries, _ := os.ReadDir(rootpath.Join(root, nfsDir)) // it need not exist
	for _, e := range entries {
		name, is := nfsName(nfsDir + "/" + e.Name())
		if info, err := os.Stat(rootpath.Join(root, nfsPath(name))); is && err == nil && info.Mode().IsRegular() {
			names = append(names, name)
		}
	}
	return names
}

// ReadPackages sets c.NFS to the files of the machine below root.
func (c *Config) ReadPackages(root string) error {
	c.NFS = &nfsFiles{}
	for _, name := range nfsNames(root) {
		path := rootpath.Join(root, nfsPath(name))
		src, err := read(path)
		if err != nil {
			return err
		}
		c.SetPackage(name, src.Text, accessOf(root, path))
	}
	return nil
}

// SetPackage adds the file of an NFS package to c.NFS, or replaces it.
func (c *Config) SetPackage(name, text string, access Access) {
	if c.NFS == nil {
		c.NFS = &nfsFiles{}
	}
	f := (*c.NFS)[name]
	f.Text, f.Access = []byte(text), access
	(*c.NFS)[name] = f
}

// Packages returns the texts in c.NFS by the names of the packages, or nil if there are none.
func (c Config) Packages() map[string]string {
	if c.NFS == nil || len(*c.NFS) == 0 {
		return nil
	}
	texts := make(map[string]string)
	for name, f := range *c.NFS {
		texts[name] = string(f.Text)
	}
	return texts
}

// nfsPairs returns the files of c with their counterparts in other.
func (c Config) nfsPairs(other Config) (all []filePair) {
	if c.NFS == nil || other.NFS == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(*c.NFS)) {
		here, there := (*c.NFS)[name], (*other.NFS)[name]
		all = append(all, filePair{
			name:         nfsPath(name),
			local:        string(here.Text),
			remote:       string(there.Text),
			localAccess:  here.Access,
			remoteAccess: there.Access,
		})
	}
	return all
}

// writeNFS writes the NFS files that differ from current. It removes none: hanfs needs the file to stop a package.
func (c Config) writeNFS(ctx context.Context, root string, current Config) (err error) {
	for _, f := range c.nfsPairs(current) {
		if _, valid := nfsName(f.name); !valid {
			return fmt.Errorf("%q is not the file of an NFS package", f.name)
		}
		err = errors.Join(err, replace(ctx, root, f.name, f.local, f.localAccess))
	}
	return err
}
