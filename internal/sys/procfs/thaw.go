// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// containerIDLength is the number of hexadecimal digits in the ID of a container.
const containerIDLength = 64

// thawCommand returns the command that thaws a cgroup. file is the path of its cgroup.freeze. A container must be
// thawed by its manager, which would otherwise still consider it paused, and fail to stop it.
func thawCommand(file string) string {
	for prefix, manager := range map[string]string{"/libpod-": "podman", "/docker-": "docker", "/docker/": "docker"} {
		_, rest, _ := strings.Cut(file, prefix)
		if digits := len(rest) - len(strings.TrimLeft(rest, "0123456789abcdef")); digits == containerIDLength {
			return manager + " unpause " + rest[:digits]
		}
	}
	return "echo 0 >" + shellword.Quote(file)
}
