// SPDX-License-Identifier: Apache-2.0

package build

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// Before Write replaces a configuration, it saves the old files in a tar archive, from which Undo restores them. The
// names in an archive are paths without their leading slash, which is what [1:] removes in this file.

// ArchiveFolder is the directory of replaced configurations. Each is a tar file named after its time.
const ArchiveFolder = "/var/lib/clinit/replaced"

// maxArchives is the number of archives that are kept.
const maxArchives = 20

// settingsFile returns the path of the machine's settings file, relative to root.
func settingsFile(root string) (string, error) {
	path, err := settings.Path(root)
	if err != nil {
		return "", err
	}
	return filepath.Rel(root, path)
}

// configFiles returns the paths of the machine's configuration files, relative to root. They include the
// definitions of the guests in its current table and in nextTable.
func configFiles(root, nextTable string) ([]string, error) {
	settingsName, err := settingsFile(root)
	if err != nil {
		return nil, err
	}
	names := []string{ClusterFile[1:], TableFile[1:], settingsName, recipient.WebhookFile[1:]}
	for _, name := range nfsNames(root) {
		names = append(names, nfsPath(name)[1:])
	}
	own, _ := read(rootpath.Join(root, TableFile)) // archiveFile reports the error
	for _, c := range []Config{{Table: own.Text}, {Table: nextTable}} {
		err = errors.Join(err, c.ReadDefinitions(root))
		for _, path := range slices.Sorted(maps.Keys(*c.Guests)) {
			if name := filepath.Clean(path)[1:]; !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	// An error is ignored here. If Write is going to change the fence files, it has already read them successfully.
	if folder, unreadable := fencefile.Read(root); unreadable == nil {
		for _, name := range slices.Sorted(maps.Keys(folder.Files)) {
			names = append(names, fencefile.Dir[1:]+"/"+name)
		}
	}
	return names, err
}

// saveArchive archives the current configuration files, deletes the oldest archives, and returns the path of the
// new one.
func saveArchive(root, nextTable string) (string, error) {
	names, err := configFiles(root, nextTable)
	if err != nil {
		return "", err
	}
	folder := rootpath.Join(root, ArchiveFolder)

	// Create the parent separately, because it has public files.
	if err := smallfile.MakeDirectories(filepath.Dir(folder)); err != nil {
		return "", err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return "", err
	}
	old, err := listArchives(root)
	if err != nil {
		return "", err
	}
	const layout = "2006-01-02T15-04-05.000.tar"
	path := filepath.Join(folder, time.Now().Format(layout))
	for _, earlier := range old { // the new name must sort last, even if the clock was set back
		if at, err := time.Parse(layout, filepath.Base(earlier)); err == nil && earlier >= path {
			path = filepath.Join(folder, at.Add(time.Millisecond).Format(layout))
		}
	}
	out, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	archive := tar.NewWriter(out)
	for _, name := range names {
		err = errors.Join(err, archiveFile(archive, root, name))
	}
	err = errors.Join(err, archive.Close(), out.Sync(), out.Close())
	if err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	for _, path := range old[:max(0, len(old)+1-maxArchives)] { // +1 counts the new archive
		err = errors.Join(err, os.Remove(path))
	}
	return path, err
}

// archiveFile adds a file to an archive, unless it is missing.
func archiveFile(archive *tar.Writer, root, name string) error {
	src, err := read(rootpath.Join(root, name))
	if err != nil || !src.There {
		return err
	}
	mode := int64(0o644)
	if accessOf(root, rootpath.Join(root, name)) == Private {
		mode = 0o600
	}
	header := &tar.Header{Name: name, Mode: mode, Size: int64(len(src.Text)), ModTime: time.Now()}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.WriteString(archive, src.Text)
	return err
}

// listArchives returns the paths of all archives, oldest first.
func listArchives(root string) ([]string, error) {
	all, err := filepath.Glob(rootpath.Join(root, ArchiveFolder, "*.tar"))
	slices.Sort(all)
	return all, err
}

// Undo restores the most recently replaced configuration, and returns the path of its archive. It
// archives the current configuration first, so a second Undo reverts the first.
func Undo(ctx context.Context, root string) (string, error) {
	all, err := listArchives(root)
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", fmt.Errorf("nothing was replaced: no archive in %s", ArchiveFolder)
	}
	last := all[len(all)-1]
	texts, err := unpack(last)
	if err != nil {
		return "", fmt.Errorf("%s: %w", last, err)
	}
	names, err := configFiles(root, "")
	if err == nil {
		_, err = saveArchive(root, texts[TableFile[1:]].text)
	}
	if err != nil {
		return "", err
	}
	return last, restore(ctx, root, last, texts, names)
}

// restore writes the files of an archive. current has the names of the machine's configuration files.
func restore(ctx context.Context, root, archive string, texts map[string]archivedFile, current []string) error {
	settingsName, err := settingsFile(root)
	if err != nil {
		return err
	}
	// The settings come before the fence files. The table comes last, because its groups need the other files.
	rank := map[string]int{settingsName: -1, TableFile[1:]: 1}
	names := slices.Sorted(maps.Keys(texts))
	slices.SortStableFunc(names, func(a, b string) int { return rank[a] - rank[b] })

	var errs []error
	settingsFailed := false
	for _, name := range names {
		file := texts[name]
		path := "/" + name
		node, isFence := strings.CutPrefix(path, fencefile.Dir+"/")
		_, isNFS := nfsName(path)
		var err error
		switch {
		case isFence && settingsFailed:
			// With the current O2CB_FENCE_AFTER, a restored file could switch a node off.
			err = fmt.Errorf("%s was not restored, because the settings were not", path)
		case isFence:
			err = fencefile.Write(root, node, []byte(file.text))
		case cltab.Guest{File: path}.Copied():
			err = restoreDefinition(ctx, root, path, file.text)
		case isNFS || slices.Contains(current, name):
			err = replace(ctx, root, path, file.text, file.access)
		default:
			err = fmt.Errorf("%s: %s is not a configuration file", archive, name)
		}
		if err != nil && name == settingsName {
			settingsFailed = true
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Added returns the configuration files that exist on the machine but not in an archive. Undo does
// not remove them.
func Added(root, archive string) ([]string, error) {
	texts, err := unpack(archive)
	if err != nil {
		return nil, err
	}
	names, err := configFiles(root, "")
	var added []string
	for _, name := range names {
		_, kept := texts[name]
		if _, missing := os.Stat(rootpath.Join(root, name)); !kept && missing == nil {
			added = append(added, rootpath.Join(root, name))
		}
	}
	return added, err
}

// archivedFile is a file in an archive. Its access is Private or unknown, but never Public, because stored archives
// of early releases have every file with mode 0644.
type archivedFile struct {
	text   string
	access Access
}

// unpack returns the files of an archive by name.
func unpack(path string) (map[string]archivedFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	texts := make(map[string]archivedFile)
	for archive := tar.NewReader(f); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return texts, nil
		}
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(io.LimitReader(archive, maxSize))
		if err != nil {
			return nil, err
		}
		file := archivedFile{text: string(text)}
		if header.Mode&0o004 == 0 { // other users cannot read it
			file.access = Private
		}
		texts[header.Name] = file
	}
}
