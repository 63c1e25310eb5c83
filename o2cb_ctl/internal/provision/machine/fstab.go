// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// Line is a line of fstab(5).
type Line = fstab.Line

// uuidSource returns the first field of a line for a volume: "UUID=", and the 32 digits of uuid with the usual
// dashes.
func uuidSource(uuid string) string {
	id := strings.ToLower(uuid)
	return fmt.Sprintf("UUID=%s-%s-%s-%s-%s", id[:8], id[8:12], id[12:16], id[16:20], id[20:])
}

func (m *Machine) fstab() ([]Line, error) {
	text, err := fstab.Read(m.path("/"))
	return fstab.Parse(text), err
}

// lineOf returns the first line that mounts on a folder, or nil.
func (m *Machine) lineOf(lines []Line, folder string) *Line {
	folder = m.real(folder)
	if i := slices.IndexFunc(lines, func(l Line) bool { return m.real(l.Target) == folder }); i >= 0 {
		return &lines[i]
	}
	return nil
}

// device returns the disk that mount(8) would use for a line, or "" if it would find none.
func (m *Machine) device(ctx context.Context, l Line) string {
	path := l.Source
	if !filepath.IsAbs(path) {
		if !strings.Contains(path, "=") {
			return ""
		}
		found, _ := m.output(ctx, "findfs", l.Source) // it fails if no disk matches
		path = strings.TrimSpace(found)
	}
	if m.number(path) == "" {
		return ""
	}
	return path
}

// addToFstab appends a line, unless there is one for its mount point.
func (m *Machine) addToFstab(ctx context.Context, add Line) error {
	return m.editFstab(ctx, func(text string) string {
		if m.lineOf(fstab.Parse(text), add.Target) != nil {
			return text
		}
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		return text + add.String() + "\n"
	})
}

// removeFromFstab removes lines. All others stay as they are written.
func (m *Machine) removeFromFstab(ctx context.Context, remove []Line) error {
	return m.editFstab(ctx, func(text string) string {
		var kept strings.Builder
		for text := range strings.Lines(text) {
			if line := fstab.Parse(text); line == nil || !slices.Contains(remove, line[0]) {
				kept.WriteString(text)
			}
		}
		return kept.String()
	})
}

// editFstab replaces the file as a whole, and has systemd read it again.
func (m *Machine) editFstab(ctx context.Context, edit func(string) string) error {
	_, err := textfile.Edit(ctx, m.path(fstab.Path), fstab.MaxSize, func(was textfile.Snapshot) (string, error) {
		return edit(was.Text), nil
	})
	if err != nil || !m.hasSystemd() {
		return err
	}
	return m.run(ctx, "systemctl", "daemon-reload")
}

// holder returns the line with the longest mount point that contains a folder, and the rest of the folder's path. It
// returns nil if there is no such line.
func (m *Machine) holder(lines []Line, folder string) (holder *Line, rest string) {
	folder = m.real(folder) + "/"
	longest := 0
	for i, l := range lines {
		prefix := m.real(l.Target) + "/"
		if strings.HasPrefix(folder, prefix) && len(prefix) > longest {
			holder = &lines[i]
			rest = folder[len(prefix):]
			longest = len(prefix)
		}
	}
	return holder, rest
}

// binds returns the bind mounts among lines whose source is inside one of the mounts in parents, directly or through
// another bind mount. Each comes after the line that it needs.
func (m *Machine) binds(lines, parents []Line) (found []Line) {
	// Repeat until a pass finds nothing new, because a bind mount may precede the one that it needs.
	for more := true; more; {
		more = false
		for i, l := range lines {
			if !l.IsBind() || slices.Contains(found, l) {
				continue
			}
			// Leave out the line itself, because a folder can be bound onto itself.
			holder, _ := m.holder(slices.Delete(slices.Clone(lines), i, i+1), l.Source)
			if holder != nil && (slices.Contains(parents, *holder) || slices.Contains(found, *holder)) {
				found, more = append(found, l), true
			}
		}
	}
	return found
}
