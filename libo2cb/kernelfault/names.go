// SPDX-License-Identifier: Apache-2.0

package kernelfault

import (
	"runtime"
	"slices"
)

// The index of a folder stores a hash of each name. For names that are not ASCII, that hash depends on whether C's char
// is signed. Linux 6.2 has made it unsigned on all processors. Older kernels and ocfs2-tools use the processor's default.

// indexedFolders is the concern of that fault.
const indexedFolders Concern = "indexed-folders"

// FindsBothNameHashes reports whether the kernel certainly finds a name in a folder's index under either hash. It is
// false before Linux 6.2 too: such a kernel misses the names that a newer one has written, and will be upgraded itself.
func (k Kernel) FindsBothNameHashes() bool {
	all, err := table()
	if err != nil {
		panic(err) // the table is part of the program, and tested
	}
	i := slices.IndexFunc(all, func(f Fault) bool { return f.concern == indexedFolders })
	return k.hasFix(all[i].fixed) == yes
}

// HasOneNameHash reports whether all kernels and tools for this program's processor use the same hash in a folder's index.
func (Kernel) HasOneNameHash() bool {
	return slices.Contains([]string{"arm", "arm64", "ppc64", "ppc64le", "riscv64", "s390x"}, runtime.GOARCH)
}
