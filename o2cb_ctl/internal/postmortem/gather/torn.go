// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
)

// This file reads torn journal files. A file is torn if a power cut has lost its last entries, while its header and
// indexes still point to them. These are the files that have the last messages before a reset.

// tornFiles returns the journal files whose indexes point to entries that a power cut has lost. journalctl gives no
// warning for such a file. It skips entries when it reads backwards, and the whole file if one match meets the damage.
func tornFiles(root string) []string {
	id, _ := os.ReadFile(filepath.Join(root, "etc/machine-id")) // without it there is no journal
	files, _ := filepath.Glob(filepath.Join(root, "var/log/journal", strings.TrimSpace(string(id)), "*.journal*"))
	return slices.DeleteFunc(files, func(path string) bool { return !isTorn(path) })
}

// isTorn reports whether the last object of a journal file was never written.
func isTorn(path string) bool {
	const tailObjectOffset = 136 // in the header; see https://systemd.io/JOURNAL_FILE_FORMAT
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	var field [8]byte
	if _, err := file.ReadAt(field[:], tailObjectOffset); err != nil {
		return false
	}
	// field has the offset of the last object now. An object that was never written begins with zeros.
	_, err = file.ReadAt(field[:], int64(binary.LittleEndian.Uint64(field[:])))
	return err == nil && field == [8]byte{}
}

// readTorn returns the messages of torn files, and the last entry of the kernel or of root.
// It asks for each source alone: with alternatives, journalctl stops when the first of them meets the damage.
func readTorn(ctx context.Context, files []string, gaps *[]string, matches ...string) (entries []string, last string) {
	for _, file := range files {
		for _, source := range []string{"_TRANSPORT=kernel", "_UID=0"} {
			_, err := journalctl(ctx, "/", append([]string{"--file=" + file, source}, matches...), func(entry string) bool {
				if compareTimes(entry, last) >= 0 {
					last = entry
				}
				if hasKnownSender(entry) {
					entries = append(entries, entry)
				}
				return true
			})
			if err != nil {
				*gaps = append(*gaps, file+": "+err.Error())
			}
		}
	}
	slices.SortStableFunc(entries, compareTimes)
	return entries, last
}

// compareTimes orders entries by their times, which journalctl prints with equal width.
func compareTimes(a, b string) int {
	a, _, _ = strings.Cut(a, " ")
	b, _, _ = strings.Cut(b, " ")
	return strings.Compare(a, b)
}

// hasKnownSender reports whether an entry is from the kernel or from one of the programs.
func hasKnownSender(entry string) bool {
	// An entry has the form "TIME HOST SENDER[PID]: MESSAGE".
	words := strings.SplitN(entry, " ", 4)
	if len(words) < 4 {
		return false
	}
	sender, _, _ := strings.Cut(strings.TrimSuffix(words[2], ":"), "[")
	return words[2] == "kernel:" || slices.Contains(programs, sender)
}

// readTornBoot returns the messages of a boot that are in torn files, and its last entry there. boot is an option of journalctl.
func readTornBoot(ctx context.Context, root, boot string, gaps *[]string) (entries []string, last string) {
	files := tornFiles(root)
	if len(files) == 0 {
		return nil, ""
	}
	var match []string
	_, err := journalctl(ctx, root, []string{boot, "--output=export"}, func(field string) bool {
		if strings.HasPrefix(field, "_BOOT_ID=") {
			match = []string{strings.TrimSpace(field)}
		}
		return match == nil
	})
	if err != nil || match == nil {
		return nil, ""
	}
	return readTorn(ctx, files, gaps, match...)
}

// tornQuery selects messages of torn files.
type tornQuery struct {
	from   time.Time // older messages are left out
	wanted func(entry string, at time.Time) bool
}

// addTorn adds the selected messages of torn files to a log, in the order of time.
func addTorn(ctx context.Context, root, log string, gaps *[]string, q tornQuery) string {
	now := time.Now()
	files := slices.DeleteFunc(tornFiles(root), func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || info.ModTime().Add(time.Hour).Before(q.from) // the cut has also lost the last updates of this time
	})
	entries, _ := readTorn(ctx, files, gaps)
	entries = slices.DeleteFunc(entries, func(entry string) bool {
		at := postmortem.LoggedAt(entry, now)
		return at.Before(q.from.Truncate(time.Second)) || !q.wanted(entry, at)
	})
	if len(entries) == 0 {
		return log
	}
	entries = joinEntries(log, entries)
	slices.SortStableFunc(entries, compareTimes)
	return strings.Join(entries, "")
}

// joinEntries returns the entries of log that are not in newer, followed by all entries of newer.
func joinEntries(log string, newer []string) []string {
	repeated := make(map[string]bool, len(newer))
	for _, entry := range newer {
		repeated[entry] = true
	}
	earlier := slices.DeleteFunc(slices.Collect(strings.Lines(log)), func(entry string) bool { return repeated[entry] })
	return append(earlier, newer...)
}
