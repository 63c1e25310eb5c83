// SPDX-License-Identifier: Apache-2.0

package sysctl

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// The parameters that restart a node whose kernel fails, so that the other nodes get its locks. The values are those
// in o2cb(7) of ocfs2-tools.
const (
	Panic       = "kernel.panic" // the seconds from a panic to the restart; 0 means never
	PanicOnOops = "kernel.panic_on_oops"
)

func forRestart() map[string]string { return map[string]string{Panic: "30", PanicOnOops: "1"} }

// Missing returns the values that a node needs, and that the kernel lacks. It leaves out each parameter for which the
// administrator has configured another value. It leaves out Panic unless restart is true.
func Missing(root string, restart bool) map[string]string {
	missing := ForSendBuffer(root)
	for name, value := range forRestart() {
		if running, _ := smallfile.Read(Path(root, name)); running == "0" {
			missing[name] = value
		}
	}
	if !restart {
		delete(missing, Panic)
	}
	maps.DeleteFunc(missing, func(name, value string) bool {
		// A file that agrees is no obstacle. It may have been copied to this machine after the boot.
		file, configured := lookup(root, name)
		return file != "" && configured != value
	})
	return missing
}

// Pin writes the values that a node needs to a file in /run/sysctl.d. tuned applies that folder after each profile, so
// a profile cannot lower them. Pin leaves out what [Missing] does, and includes the values that the kernel has already.
func Pin(root string, restart bool) error {
	missing := Missing(root, restart)
	tooLow := ForSendBuffer(root)
	text := ""
	for _, name := range []string{Panic, PanicOnOops, BufferSizes, UnsentLimit} {
		value := missing[name]
		if value == "" {
			running, _ := smallfile.Read(Path(root, name))
			value = strings.Join(strings.Fields(running), " ")
			if value == "" || value == "0" || tooLow[name] != "" {
				continue
			}
		}
		file, configured := lookup(root, name)
		isOverridden := file != "" && configured != value
		if isOverridden || name == Panic && !restart {
			continue
		}
		// The kernel keeps the numbers that a write leaves out. So a profile can still raise the largest buffer.
		if sizes := strings.Fields(value); len(sizes) > 2 {
			value = sizes[0] + " " + sizes[1]
		}
		text += name + " = " + value + "\n"
	}
	path := filepath.Join(root, runtimeFile)
	if _, err := os.Lstat(path); text == "" && err != nil {
		return nil
	}
	if err := smallfile.MakeDirectories(filepath.Dir(path)); err != nil {
		return err
	}
	const header = "# Written at each start of o2cb, so that tuned keeps these values. A file in /etc/sysctl.d overrides them.\n"
	return smallfile.Write(path, []byte(header+text), 0o644)
}

// Persist writes File, so that a node keeps its parameters without this program. It never changes an existing file,
// and writes no parameter that another file sets. It reports whether it has written the file.
func Persist(root string, restart bool) (written bool, err error) {
	path := filepath.Join(root, File)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	values := Missing(root, restart)
	for _, name := range []string{Panic, PanicOnOops, BufferSizes} {
		running, _ := smallfile.Read(Path(root, name))
		if values[name] == "" && running != "" {
			values[name] = strings.Join(strings.Fields(running), " ")
		}
	}
	if !restart {
		delete(values, Panic)
	}
	maps.DeleteFunc(values, func(name, _ string) bool { return Source(root, name) != "" })
	if len(values) == 0 {
		return false, nil
	}
	text := "# Written at the removal of o2cb, so that the cluster still survives the failure of a node.\n"
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text += name + " = " + values[name] + "\n"
	}
	if err := smallfile.MakeDirectories(filepath.Dir(path)); err != nil {
		return false, err
	}
	err = smallfile.Commit(path, "", []byte(text), 0o644)
	return err == nil, err
}
