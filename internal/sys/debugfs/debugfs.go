// SPDX-License-Identifier: Apache-2.0

// Package debugfs reads O2CB's files in debugfs: which nodes are live and connected, and the age of
// the last heartbeat. It needs root.
//
// Do not rely on it: a kernel may be built without debugfs, and the files depend on its version.
package debugfs

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Nodes returns the node numbers in a file of debugfs. It returns nil if the file is unavailable:
// without debugfs or privilege, or on an older kernel. The information is always optional.
func Nodes(mount, rel string) []int {
	if mount == "" {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(mount, rel))
	if err != nil {
		return nil
	}
	return parseNodes(string(text))
}

// parseNodes parses a line of node numbers such as "0 3 17 ". It returns nil for any other text.
// See o2hb_debug_open in fs/ocfs2/cluster/heartbeat.c, and o2net_fill_bitmap in netdebug.c.
func parseNodes(text string) []int {
	numbers := []int{}
	for field := range strings.FieldsSeq(text) {
		n, err := strconv.Atoi(field)
		if err != nil {
			return nil
		}
		numbers = append(numbers, n)
	}
	return numbers
}

// Elapsed returns how long ago the kernel finished its last write to a region, to the millisecond,
// according to the debugfs on mount. It fails with ENOENT if debugfs or the region is missing, and
// with EACCES without root.
//
// elapsed_time_in_ms: o2hb_debug_open in fs/ocfs2/cluster/heartbeat.c, Linux 2.6.37.
func Elapsed(mount, region string) (time.Duration, error) {
	if mount == "" || !filepath.IsLocal(region) || strings.Contains(region, "/") {
		return 0, os.ErrNotExist
	}
	path := filepath.Join(mount, "o2hb", region, "elapsed_time_in_ms")
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	ms, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return time.Duration(ms) * time.Millisecond, nil
}
