// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/gate"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/nbdserver"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/rootonly"
	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// This file checks a server's resource, the image or block device that it serves. clnbd serves only raw images, and
// refuses one with the header of another format, such as qcow2.

// formatAttribute is the extended attribute that labels an image as raw once it has been served. A client can write
// the header of any format to its disk, and that must not keep the server from starting again. The label survives a
// reboot, and every node that has the file sees it.
const formatAttribute = "user.clnbd.format"

// CheckResource returns an error if a server could not export the resource at path. If raw is true, it accepts an
// image with the header of another format.
func CheckResource(path string, raw bool) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s does not exist; to make an image of 10 GB, type (umask 077 && truncate -s 10G %s)",
			path, shellword.Quote(path))
	case err != nil:
		return err
	case !info.Mode().IsRegular() && info.Mode().Type() != fs.ModeDevice:
		return fmt.Errorf("%s is neither an image nor a block device", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if labelled, _ := hasRawLabel(path); !raw && !labelled {
		if err := foreignFormat(path); err != nil { // before the size: truncate would damage such an image
			return fmt.Errorf("%w; %s", err, rawAdvice(path))
		}
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if size == 0 {
		return fmt.Errorf("%s has 0 bytes; give an image its size with truncate -s", path)
	}
	if size%512 != 0 {
		return fmt.Errorf("%s has %d bytes, but the size of a disk must be a multiple of 512; to round it up, type truncate -s %%512 %s",
			path, size, shellword.Quote(path))
	}
	return nil
}

// foreignFormat returns an error for a readable image that has the header of another format.
func foreignFormat(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	// A PathError means that the image could not be read, which says nothing about its format.
	if err := nbdserver.Check(path); !errors.As(err, new(*fs.PathError)) {
		return err
	}
	return nil
}

func rawAdvice(path string) string {
	return fmt.Sprintf("if it is a raw disk to which a client wrote that header, type setfattr -n %s -v raw %s",
		formatAttribute, shellword.Quote(path))
}

// hasRawLabel reports whether an image has the label, and whether its file system can store one.
func hasRawLabel(path string) (labelled, possible bool) {
	value := make([]byte, 16)
	n, err := unix.Getxattr(path, formatAttribute, value)
	return err == nil && string(value[:n]) == "raw", !errors.Is(err, unix.ENOTSUP)
}

// labelRaw labels the image of a server whose clients can write.
func labelRaw(line config.Server) {
	if labelled, _ := hasRawLabel(line.Resource); !labelled && !line.ReadOnly {
		// It fails on a block device, which needs no label, and without extended attributes: see servedBefore.
		_ = unix.Setxattr(line.Resource, formatAttribute, []byte("raw"), 0)
	}
}

// makePrivate closes an image to other users, who could otherwise read every file of the volume.
func makePrivate(path string) error {
	if !lockfile.Public(path) {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.Chmod(path, info.Mode()&^0o077)
}

// syncResource writes a resource's dirty pages to the disk.
func syncResource(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// CheckImages implements clnbd.CheckImages.
func CheckImages(file *config.File) conf.Findings {
	var found conf.Findings
	for _, s := range file.Servers {
		found = append(found, rootonly.Findings(s.Pos, config.CodeResource, s.Resource, gate.File("/", s))...)
		err := foreignFormat(s.Resource)
		if err == nil {
			continue
		}
		f := conf.Finding{Pos: s.Pos, Severity: cluster.SeverityError,
			Code: config.CodeResource, Found: err.Error(), Expected: "a raw image",
			Mend: "convert it, and name the new file; " + rawAdvice(s.Resource)}
		if labelled, _ := hasRawLabel(s.Resource); labelled {
			f.Severity = cluster.SeverityWarning
			f.Mend = "nothing, if a client wrote that header: the image was raw before, so clnbd still serves it; otherwise convert it"
		}
		found = append(found, f)
	}
	return found
}

// dropPageCache drops the cached pages of a block device, because another node may have written to
// the device. No local program may be writing to it.
func dropPageCache(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeDevice == 0 {
		return err
	}
	if err := unix.IoctlSetInt(int(f.Fd()), unix.BLKFLSBUF, 0); err != nil {
		return fmt.Errorf("cannot drop the cached data of %s: %w", path, err)
	}
	return nil
}
