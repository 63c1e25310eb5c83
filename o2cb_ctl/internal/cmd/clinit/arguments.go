// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"path/filepath"
	"strings"
	"unsafe"
)

// cloneArguments returns a copy that hideArguments does not erase.
func cloneArguments(args []string) []string {
	clones := make([]string, len(args))
	for i, arg := range args {
		clones[i] = strings.Clone(arg)
	}
	return clones
}

// hideArguments erases the arguments of this process from the output of ps(1). They name a service or its
// commands, so the service's own pgrep -f or pkill -f would find this process. The strings of os.Args point
// to the memory from which the kernel reads the command line, so it is enough to overwrite them.
func hideArguments() {
	if filepath.Base(os.Args[0]) != Clinit { // another program has called Run
		return
	}
	originals := os.Args[1:]
	os.Args = cloneArguments(os.Args)
	for _, arg := range originals {
		clear(unsafe.Slice(unsafe.StringData(arg), len(arg)))
	}
}
