// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"os/exec"
	"strings"
)

// Systemctl returns the command that runs systemctl with the given arguments.
func Systemctl(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "systemctl", args...)
}

// Query returns the output of systemctl without the space around it. That is empty if systemd does not answer.
// Query ignores the exit status, because systemctl also fails in order to report a state such as "inactive".
func Query(ctx context.Context, args ...string) string {
	out, _ := Systemctl(ctx, args...).Output()
	return strings.TrimSpace(string(out))
}

// SystemState returns the state of the whole machine, such as "starting", "running" or "stopping".
func SystemState(ctx context.Context) string { return Query(ctx, "is-system-running") }

// ParseProperties returns the values in the output of systemctl show, by their names.
func ParseProperties(text string) map[string]string {
	properties := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		properties[name] = value
	}
	return properties
}
