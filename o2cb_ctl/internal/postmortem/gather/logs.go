// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
)

// This file reads the system log: from the journal if there is one, and otherwise from the files of syslog. A power
// cut can damage the journal, so several functions have a second way to read it; see also torn.go. Functions with a
// parameter gaps append to it what they could not read.

const (
	maxBoots = 6    // how many boots are read
	maxLines = 3000 // how many of the last messages of a boot are kept, and how many earlier ones about the cluster

	// searchTime limits the search for the earlier ones: a firewall can log millions of lines.
	searchTime = 3 * time.Second
)

// programs are those whose messages can say why a node ended.
var programs = []string{"o2hbmonitor", "clinit", "clnbd", "o2cb", "o2cb_ctl", "o2cb-fence", "systemd-shutdown", "systemd-journald",
	"watchdog-mux", "sbd", "pacemaker-fenced", "stonith-ng", "corosync", "watchdog"}

// journalMatches returns the matches of journalctl for the kernel and those programs. Any user can log under the name of a
// program, but journald itself sets the fields that begin with an underscore.
func journalMatches(options ...string) []string {
	args := append(slices.Clip(options), "_TRANSPORT=kernel", "+", "_UID=0")
	for _, name := range programs {
		args = append(args, "SYSLOG_IDENTIFIER="+name)
	}
	return args
}

// readBoots returns the messages of the last boots, the oldest first.
func readBoots(ctx context.Context, root string, gaps *[]string) (string, error) {
	if _, err := exec.LookPath("journalctl"); err != nil {
		return readSyslog(root, gaps)
	}
	var all strings.Builder
	// journalctl numbers the present boot 0, and the earlier ones -1, -2 and so on.
	for boot := 1 - maxBoots; boot <= 0; boot++ {
		at := "--boot=" + strconv.Itoa(boot)
		text, err := readNewest(ctx, root, gaps, at)
		torn, last := readTornBoot(ctx, root, at, gaps)
		if len(torn) > 0 {
			text, err = strings.Join(joinEntries(text, torn), ""), nil
		}
		if text == "" {
			if ctx.Err() != nil {
				return "", ctx.Err()
			}
			if boot == 0 && all.Len() == 0 {
				return readSyslog(root, gaps) // no journal is kept here
			}
			continue // journalctl fails for a boot that it does not have
		}
		if err != nil {
			return "", err
		}
		if boot == 0 && all.Len() == 0 {
			all.WriteString(readUnnumberedBoots(ctx, root, gaps))
		}
		fmt.Fprintf(&all, "-- Boot %d --\n%s", boot, text)
		// The last entry of any user shows how long the machine ran. Only its time and host can be trusted.
		if last == "" {
			if _, err := journalctl(ctx, root, []string{at, "--lines=1"},
				func(entry string) bool { last = entry; return true }); err != nil {
				return "", err
			}
		}
		if words := strings.Fields(last); len(words) > 2 && !strings.HasSuffix(text, last) {
			fmt.Fprintf(&all, "%s %s journal[1]: the last entry of this boot\n", words[0], words[1])
		}
	}
	return all.String(), nil
}

// readUnnumberedBoots returns the messages from before this boot, by their time. A power cut can leave a last entry without
// a boot ID, and journalctl then finds no earlier boot by its number.
func readUnnumberedBoots(ctx context.Context, root string, gaps *[]string) string {
	var began time.Time
	_, err := journalctl(ctx, root, []string{"--boot=0"}, func(entry string) bool {
		began = postmortem.LoggedAt(entry, time.Now())
		return began.IsZero()
	})
	if err != nil || began.IsZero() {
		return ""
	}
	until := fmt.Sprintf("--until=@%d", began.Unix()-1)
	text, _ := readNewest(ctx, root, gaps, until) // usually there are none
	if text == "" {
		text = readForward(ctx, root, gaps, until)
	}
	text = addTorn(ctx, root, text, gaps, tornQuery{
		wanted: func(_ string, at time.Time) bool { return at.Before(began) },
	})
	if text == "" {
		return ""
	}
	return "-- Boot -1 --\n" + text
}

// readForward returns the last messages of a damaged journal. If a power cut has left an index that points to
// unwritten entries, journalctl finds nothing from the end. From the beginning it reads up to the damage.
func readForward(ctx context.Context, root string, gaps *[]string, options ...string) string {
	var kept excerpt
	warnings, err := journalctl(ctx, root, journalMatches(options...), func(entry string) bool {
		kept.add(entry)
		return true
	})
	log := kept.nodeLog()
	*gaps = slices.Concat(*gaps, log.Gaps, damagedFiles(warnings))
	if err != nil {
		*gaps = append(*gaps, err.Error())
	}
	return log.Journal
}

// damagedFiles turns the warnings of journalctl into gaps.
func damagedFiles(warnings string) (gaps []string) {
	for warning := range strings.Lines(warnings) {
		gaps = append(gaps, "journalctl: "+strings.TrimSpace(warning))
	}
	return gaps
}

// readNewest returns the last maxLines messages, preceded by earlier ones that are about the cluster. options are
// further options of journalctl. It adds to gaps if a limit ends the search.
func readNewest(ctx context.Context, root string, gaps *[]string, options ...string) (string, error) {
	var kept []string
	var deadline time.Time
	_, err := journalctl(ctx, root, journalMatches(append(options, "--reverse")...), func(entry string) bool {
		if len(kept) < maxLines {
			kept, deadline = append(kept, entry), time.Now().Add(searchTime)
			return true
		}
		if postmortem.InHistory(entry) {
			kept = append(kept, entry)
		}
		if len(kept) < 2*maxLines && time.Now().Before(deadline) {
			return true
		}
		*gaps = append(*gaps, "the search in one boot ended at "+formatTime(postmortem.LoggedAt(entry, time.Now()))+
			", because too many messages follow; to read all: "+
			strings.Join(append([]string{"journalctl"}, options...), " ")+" | o2cb_ctl why --log -")
		return false
	})
	slices.Reverse(kept)
	return strings.Join(kept, ""), err
}

// readAround returns the messages around a time, or the newest ones if at is the Unix time 0. The period must include
// what [postmortem.Verdict.AddPeerLogs] examines: 2 minutes before an end and 4 minutes after it.
func readAround(ctx context.Context, root string, at time.Time, gaps *[]string) (string, error) {
	begin, err := journalStart(ctx, root)
	if err != nil || begin.IsZero() {
		return readSyslog(root, gaps)
	}
	if at.Unix() == 0 {
		return readNewest(ctx, root, gaps)
	}
	var text strings.Builder
	from, until := at.Add(-3*time.Minute), at.Add(10*time.Minute)
	_, err = journalctl(ctx, root,
		journalMatches(fmt.Sprintf("--since=@%d", from.Unix()), fmt.Sprintf("--until=@%d", until.Unix())), func(entry string) bool {
			text.WriteString(entry)
			return true
		})
	log := addTorn(ctx, root, text.String(), gaps, tornQuery{
		from:   from,
		wanted: func(_ string, at time.Time) bool { return at.Before(until) },
	})
	if log == "" && begin.After(from) {
		return readSyslog(root, gaps) // the journal does not reach back that far
	}
	return log, err
}

// Since returns what this machine has logged about the cluster from a time on, and which parts are missing.
// It sets no limit with --lines: that would count irrelevant lines, and versions of systemd differ in which end they drop.
func Since(ctx context.Context, root string, from time.Time) (postmortem.NodeLog, error) {
	begin, err := journalStart(ctx, root)
	// This user can read no journal, so use the files of syslog if there are any.
	if begin.IsZero() {
		switch {
		case err == nil && syslogFile(root) == "" && os.Geteuid() != 0:
			return postmortem.NodeLog{}, fmt.Errorf("read the journal: %w", fs.ErrPermission)
		case err != nil && syslogFile(root) == "":
			return postmortem.NodeLog{}, err
		}
		log, failed := syslogSince(root, from)
		if err != nil {
			log.Gaps = append(log.Gaps, err.Error())
		}
		return log, failed
	}
	var kept excerpt
	warnings, err := journalctl(ctx, root, journalMatches(fmt.Sprintf("--since=@%d", max(from.Unix(), 0))), func(entry string) bool {
		if postmortem.InHistory(entry) {
			kept.add(entry)
		}
		return true
	})
	log := kept.nodeLog()
	log.Journal = addTorn(ctx, root, log.Journal, &log.Gaps, tornQuery{
		from:   from,
		wanted: func(entry string, _ time.Time) bool { return postmortem.InHistory(entry) },
	})
	if begin.After(from) {
		log.Gaps = append(log.Gaps, "its journal begins at "+formatTime(begin))
	}
	log.Gaps = append(log.Gaps, damagedFiles(warnings)...)
	return log, err
}

// journalStart returns the time of the first entry of the kernel or of root. It is zero if this user can read none.
func journalStart(ctx context.Context, root string) (first time.Time, err error) {
	_, err = journalctl(ctx, root, []string{"_TRANSPORT=kernel", "+", "_UID=0"}, func(entry string) bool {
		first = postmortem.LoggedAt(entry, time.Now())
		return first.IsZero()
	})
	if errors.Is(err, exec.ErrNotFound) {
		err = nil
	}
	return first, err
}

// journalctl passes each entry that journalctl prints to yield, until that returns false. It returns the warnings of journalctl.
func journalctl(ctx context.Context, root string, args []string, yield func(entry string) bool) (warnings string, err error) {
	options := []string{"--quiet", "--no-pager", "--output=short-unix"}
	if root != "/" {
		options = append(options, "--root="+root)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, "journalctl", append(options, args...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "LC_ALL=C", "SYSTEMD_COLORS=0"), &messages
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return "", err
	}
	more := true
	err = scanEntries(out, func(entry string) bool {
		more = yield(entry)
		return more
	})
	if !more || err != nil {
		cancel()
		_ = cmd.Wait() // it was killed
		return "", err
	}
	err = cmd.Wait()
	warnings = strings.TrimSpace(messages.String())
	switch {
	case err == nil:
		return warnings, nil
	case strings.Contains(warnings, "insufficient permissions"):
		return "", fmt.Errorf("read the journal: %w", fs.ErrPermission)
	}
	return "", fmt.Errorf("journalctl: %w: %s", err, warnings)
}

// maxSyslogBytes is how much of the end of a file of syslog is read.
const maxSyslogBytes = 8 << 20

// syslogFile returns the name of the system log of a machine without a journal, or "" if it has none.
func syslogFile(root string) string {
	// Where Debian's rsyslog writes all three, messages lacks the errors and the lines of daemons.
	// A syslog that is older than messages was left behind by another log daemon.
	written := func(name string) time.Time {
		info, err := os.Stat(filepath.Join(root, "var/log", name))
		if err != nil {
			return time.Time{}
		}
		return info.ModTime()
	}
	if !written("kern.log").IsZero() && written("syslog").After(written("messages").Add(-time.Minute)) && !written("syslog").IsZero() {
		return "/var/log/syslog"
	}
	for _, name := range []string{"/var/log/messages", "/var/log/syslog", "/var/log/kern.log"} {
		if _, err := os.Stat(filepath.Join(root, name)); !errors.Is(err, os.ErrNotExist) {
			return name
		}
	}
	return ""
}

// readSyslog returns the end of the system log of a machine without a journal.
func readSyslog(root string, gaps *[]string) (string, error) {
	name := syslogFile(root)
	if name == "" {
		return "", nil
	}
	if info, err := os.Stat(filepath.Join(root, name)); err == nil && info.Size() > maxSyslogBytes {
		*gaps = append(*gaps, fmt.Sprintf("only the last %d MiB of %s were read; to read all: o2cb_ctl why --log %[2]s",
			maxSyslogBytes>>20, name))
	}
	return readEnd(filepath.Join(root, name), maxSyslogBytes)
}

// syslogSince returns the history in the system log and in its last rotated file.
func syslogSince(root string, from time.Time) (postmortem.NodeLog, error) {
	name := syslogFile(root)
	if name == "" {
		return postmortem.NodeLog{}, errors.New("found no journal and no system log in /var/log")
	}
	var kept excerpt
	var first time.Time
	now := time.Now()
	for _, name := range []string{name + ".1", name} {
		file, err := os.Open(filepath.Join(root, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return postmortem.NodeLog{}, err
		}
		err = scanEntries(file, func(entry string) bool {
			if first.IsZero() {
				first = postmortem.LoggedAt(entry, now)
			}
			if postmortem.InHistory(entry) && !postmortem.LoggedAt(entry, now).Before(from.Truncate(time.Second)) {
				kept.add(entry)
			}
			return true
		})
		if err = errors.Join(err, file.Close()); err != nil {
			return postmortem.NodeLog{}, err
		}
	}
	log := kept.nodeLog()
	switch {
	case first.IsZero():
		log.Gaps = append(log.Gaps, name+" has no line with a date")
	case first.After(from):
		log.Gaps = append(log.Gaps, fmt.Sprintf("%s begins at %s", name, formatTime(first)))
	}
	log.Gaps = append(log.Gaps, name+" does not record who wrote a line, so any user may have added events")
	return log, nil
}

// readEnd returns the last bytes of a file.
func readEnd(path string, most int64) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > most {
		if _, err := file.Seek(-most, io.SeekEnd); err != nil {
			return "", err
		}
	}
	text, err := io.ReadAll(io.LimitReader(file, most))
	return string(text), err
}

// maxEvents is how many lines of its history a node returns.
const maxEvents = 20_000

// excerpt keeps the newest entries of a log, and counts the others.
type excerpt struct {
	entries []string
	dropped int
}

func (e *excerpt) add(entry string) {
	e.entries = append(e.entries, entry)
	if len(e.entries) > maxEvents {
		e.entries = e.entries[1:]
		e.dropped++
	}
}

func (e *excerpt) nodeLog() postmortem.NodeLog {
	log := postmortem.NodeLog{Now: time.Now(), Journal: strings.Join(e.entries, "")}
	if e.dropped > 0 {
		log.Gaps = []string{fmt.Sprintf("%d events before %s are left out, because the limit is %d; journalctl or the system log has them",
			e.dropped, formatTime(postmortem.LoggedAt(e.entries[0], log.Now)), maxEvents)}
	}
	return log
}

// formatTime includes the zone, because the reader may be on another machine.
func formatTime(at time.Time) string { return at.Local().Format(time.DateTime + " MST") }

// scanEntries passes the first line of each entry of a log to yield, until that returns false. It skips the indented
// lines that continue a message: their text could pose as an entry of the kernel. It shortens very long lines.
func scanEntries(in io.Reader, yield func(entry string) bool) error {
	reader := bufio.NewReaderSize(in, 16<<10)
	// skip is true while the rest of an overlong line is read.
	for skip := false; ; {
		line, more, err := reader.ReadLine()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		startsMessage := !skip && len(line) > 0 && line[0] != ' '
		if startsMessage && !yield(string(line)+"\n") {
			return nil
		}
		skip = more
	}
}
