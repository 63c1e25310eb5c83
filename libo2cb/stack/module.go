// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// family returns the modules of O2CB and OCFS2, from the Makefiles below fs/ocfs2. The kernel shows
// which other modules they need.
func family() []string {
	return []string{
		"ocfs2", "ocfs2_dlmfs", "ocfs2_stack_o2cb", "ocfs2_stack_user",
		"ocfs2_dlm", "ocfs2_nodemanager", "ocfs2_stackglue",
	}
}

// crc32c is the prefix of the drivers for the checksum of OCFS2's journal. jbd2 gets it through the
// kernel's crypto layer, so /proc/modules does not show who uses the driver. An idle driver can be
// removed: the crypto layer loads it again when it is needed.
const crc32c = "crc32c"

// module is one line of /proc/modules.
type module struct {
	name string
	refs int      // the number of users, which can be other things than modules
	by   []string // the modules that use it
}

// modules returns the loaded modules, newest first. The list is empty if the kernel has no modules.
func (s *Stack) modules() ([]module, error) {
	path := s.path("proc/modules")
	text, err := smallfile.ReadIfThere(path)
	if err != nil {
		return nil, err
	}
	modules, err := parseModules(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return modules, nil
}

// parseModules parses /proc/modules:
//
//	ocfs2_stackglue 20480 2 ocfs2_dlmfs,ocfs2_stack_o2cb, Live 0x0000000000000000
//	(1)             (2)   (3) (4)                         (5)  (6)
//
// (1) name, (2) bytes, (3) references, (4) users or "-", (5) state, (6) address.
// A kernel that cannot unload modules shows (3) as "-". m_show in
// kernel/module/procfs.c.
func parseModules(text string) ([]module, error) {
	var modules []module
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			return nil, fmt.Errorf("%q is not a line about a module", strings.TrimSpace(line))
		}
		m := module{name: fields[0]}
		if fields[2] != "-" {
			refs, err := strconv.Atoi(fields[2])
			if err != nil {
				return nil, fmt.Errorf("%q is not a number of references", fields[2])
			}
			m.refs = refs
		}
		if fields[3] != "-" {
			m.by = strings.FieldsFunc(fields[3], func(r rune) bool { return r == ',' })
		}
		modules = append(modules, m)
	}
	return modules, nil
}

func moduleNames(modules []module) []string {
	names := make([]string, len(modules))
	for i, m := range modules {
		names[i] = m.name
	}
	return names
}

// loadedOf returns those of the names that are in modules.
func loadedOf(modules []module, names []string) []string {
	return slices.DeleteFunc(moduleNames(modules), func(name string) bool { return !slices.Contains(names, name) })
}

// stackModules returns the loaded modules of the stack, and all modules that were loaded for them.
func stackModules(modules []module) []string {
	names := closure(modules, family())
	for _, m := range modules {
		if strings.HasPrefix(m.name, crc32c) {
			names = append(names, m.name)
		}
	}
	return names
}

// closure returns those of the given modules that are loaded, and all modules that they need.
func closure(modules []module, names []string) []string {
	found := loadedOf(modules, names)
	for grown := true; grown; {
		grown = false
		for _, m := range modules {
			needed := slices.ContainsFunc(m.by, func(user string) bool { return slices.Contains(found, user) })
			if needed && !slices.Contains(found, m.name) {
				found = append(found, m.name)
				grown = true
			}
		}
	}
	return found
}
