// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// Write installs c on the machine whose root directory is root. It saves the previous configuration
// in an archive and returns the archive's path, or "" if nothing changed.
//
// If c has errors, nothing is written. A file that is empty in c is left unchanged. A file that is
// private in c becomes private on the machine.
func (c Config) Write(ctx context.Context, root string) (archive string, err error) {
	if c.Version != configVersion {
		return "", fmt.Errorf("a configuration of version %d, and this program knows %d: upgrade the older node", c.Version, configVersion)
	}
	now, err := Read(root)
	if err == nil && c.Fence != nil {
		now.Fence, err = fencefile.Read(root)
	}
	if err == nil && c.NFS != nil {
		err = now.ReadPackages(root)
	}
	if err != nil {
		return "", err
	}
	changes, err := c.changes(now)
	if err == nil {
		err = c.Check().Err()
	}
	if err != nil {
		return "", err
	}
	if len(c.Differences(now, "")) == 0 {
		return "", nil
	}
	if archive, err = keep(root); err != nil {
		return "", fmt.Errorf("keep the old configuration: %w", err)
	}
	if err := c.writeNFS(ctx, root, now); err != nil { // before the table, whose groups need them
		return archive, err
	}
	path, err := settings.Path(root)
	if err == nil && (c.settingsFor(now) != now.settingsFor(c) || c.notifyDiffers(now)) {
		_, err = settings.Edit(ctx, path, changes...)
	}
	if err == nil { // with the old O2CB_FENCE_AFTER, a new file could switch a node off
		err = c.writeFence(root, now)
	}
	return archive, errors.Join(err, replace(ctx, root, ClusterFile, c.Cluster, c.ClusterAccess), replace(ctx, root, TableFile, c.Table, c.TableAccess))
}

// replace writes a file of the machine below root. A new table is private unless it is known to be public.
func replace(ctx context.Context, root, name, text string, access Access) (err error) {
	if text == "" {
		return nil
	}
	path, err := textfile.Resolve(filepath.Join(root, name))
	if err == nil && filepath.Dir(name) == nfsFolder {
		err = os.MkdirAll(filepath.Join(root, nfsFolder), 0o755)
	}
	if err != nil {
		return &textfile.Error{Op: "write", Path: filepath.Join(root, name), Err: err}
	}
	lock, err := textfile.Acquire(ctx, path)
	if err != nil {
		return err
	}
	defer lock.Release()
	was, err := textfile.Read(path, maxSize)
	if err != nil {
		return err
	}
	if access == Private || access != Public && name == TableFile && !was.There {
		if err := restrict(path); err != nil {
			return &textfile.Error{Op: "restrict", Path: path, Err: err}
		}
		if !was.There {
			defer func() {
				if err != nil {
					_ = os.Remove(path) // it is empty
				}
			}()
		}
		was.There = true
	}
	if text == was.Text {
		return nil
	}
	return lock.Replace(was, text)
}
