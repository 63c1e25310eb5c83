// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"
)

// defaultPath is where glibc looks for a command if the variable PATH is not set.
const defaultPath = "/bin:/usr/bin"

// Execvp finds a command by the rules of execvp(3), which flock(1) uses, and calls start for it. Unlike with os/exec,
// PATH may be unset or name the current directory, and /bin/sh runs a file that has no "#!" line.
func Execvp(argv []string, start func(path string, argv []string) error) error {
	startFile := func(path string) error {
		err := start(path, argv)
		if errors.Is(err, unix.ENOEXEC) {
			return start("/bin/sh", append([]string{"/bin/sh", path}, argv[1:]...))
		}
		return err
	}
	name := argv[0]
	if strings.Contains(name, "/") {
		return startFile(name)
	}
	directories, isSet := os.LookupEnv("PATH")
	if !isSet {
		directories = defaultPath
	}
	failure := exec.ErrNotFound
	for directory := range strings.SplitSeq(directories, ":") {
		path := cmp.Or(directory, ".") + "/" + name
		if info, err := os.Stat(path); err != nil || info.IsDir() {
			continue
		}
		err := startFile(path)
		if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		failure = err // a later directory may have a file that can run
	}
	return failure
}
