// SPDX-License-Identifier: Apache-2.0

// Package gather reads this machine's evidence for package postmortem: the journal or syslog, pstore, kdump,
// the reasons for earlier resets, and the heartbeat blocks of the other nodes. It changes nothing.
//
// pstore is the kernel's store for its last messages, which survives a reset. kdump saves the memory and the log of a
// kernel that has panicked. A gap is a sentence that tells the user which part of a log could not be read.
package gather

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
)

// Machine returns what the machine below root has saved about its last boots.
func Machine(ctx context.Context, root string) (postmortem.Machine, error) {
	m := postmortem.Machine{
		Now:     time.Now(),
		Records: pstoreRecords(root),
		Dumps:   kdumpLogs(root),
		Store:   pstoreBackend(root),
		Labels:  volumeLabels(root),
	}
	var err error
	if m.Name, err = os.Hostname(); err != nil {
		return m, err
	}
	m.Name, _, _ = strings.Cut(m.Name, ".")
	reasons, err := reset.Read(filepath.Join(root, reset.DefaultFile))
	if err != nil {
		return m, err
	}
	for _, r := range reasons {
		m.Reasons = append(m.Reasons, postmortem.Record{Time: r.Time, Text: r.Why})
	}
	if m.Fences, err = fence.Past(root); err != nil {
		return m, err
	}
	m.Witness = witnessMode(root)
	m.Journal, err = readBoots(ctx, root, &m.Gaps)
	return m, err
}

// witnessMode returns the mode of clinit's witness, or "" if the settings cannot be read.
func witnessMode(root string) postmortem.WitnessMode {
	s, _, _, err := settings.LoadMachine(root)
	if err != nil {
		return ""
	}
	switch known, dryRun := s.Known(); {
	case len(known) == 0:
		return postmortem.WitnessOff
	case dryRun:
		return postmortem.WitnessDryRun
	}
	return postmortem.WitnessOn
}

// Around returns what this machine has logged about other nodes around a time, and their last heartbeats.
func Around(ctx context.Context, root string, at time.Time) (postmortem.NodeLog, error) {
	v := postmortem.NodeLog{Now: time.Now()}
	var err error
	if v.Journal, err = readAround(ctx, root, at, &v.Gaps); err != nil || root != "/" {
		return v, err
	}
	running, err := libo2cb.Watched()
	if err != nil || running == nil {
		return v, nil // the log is enough
	}
	v.IdleMS = running.IdleTimeout.Milliseconds()
	v.DeadMS = running.DeadTime.Milliseconds()
	v.Heartbeats = readHeartbeats(ctx, running)
	return v, nil
}

// pstoreBackend returns where the kernel saves its last messages; see [libo2cb/internal/lastwords]. It returns ""
// if they cannot be read, because then the absence of a record proves nothing.
func pstoreBackend(root string) string {
	text, err := os.ReadFile(filepath.Join(root, "sys/module/pstore/parameters/backend"))
	name := strings.TrimSpace(string(text))
	if err != nil || name == "(null)" {
		return ""
	}
	if mounts, err := procfs.New(root).Here("pstore"); err != nil || len(mounts) == 0 {
		return ""
	}
	return name
}

// volumeLabels returns the names of the volumes that udev has found, by the UUID as O2CB writes it.
func volumeLabels(root string) map[string]string {
	const folder = "dev/disk/by-"
	devices := map[string]string{} // the label of each device
	named, _ := filepath.Glob(filepath.Join(root, folder+"label", "*"))
	for _, link := range named {
		if device, err := filepath.EvalSymlinks(link); err == nil {
			devices[device] = filepath.Base(link)
		}
	}
	found := map[string]string{}
	known, _ := filepath.Glob(filepath.Join(root, folder+"uuid", "*"))
	for _, link := range known {
		if device, err := filepath.EvalSymlinks(link); err == nil && devices[device] != "" {
			found[strings.ToUpper(strings.ReplaceAll(filepath.Base(link), "-", ""))] = devices[device]
		}
	}
	return found
}

// readHeartbeats reads the heartbeat blocks of the running regions. A child process reads each disk, because a read
// can hang. All disks share one timeout.
func readHeartbeats(ctx context.Context, running *beat.Running) []postmortem.Heartbeat {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var all []postmortem.Heartbeat
	for _, r := range running.Regions {
		if r.Device == "" {
			continue
		}
		cmd, err := child.Reader(r.Device, r.Name)
		if err != nil {
			continue
		}
		reader, err := beat.StartBlockReader(cmd)
		if err != nil {
			continue
		}
		reading, err := reader.Read(ctx)
		reader.Close()
		if err != nil {
			continue
		}
		for _, s := range reading.Slots {
			if s.Valid && s.Number != running.Node {
				all = append(all, heartbeatOf(s, r.Device, running.Names))
			}
		}
	}
	return all
}

// heartbeatOf returns what a heartbeat block says. names are those of the nodes, by number.
func heartbeatOf(s volume.Slot, device string, names map[int]string) postmortem.Heartbeat {
	// The sequence number of a heartbeat is its time in seconds. A node that leaves cleanly writes the generation 0.
	b := postmortem.Heartbeat{
		Number: s.Number,
		Device: "/dev/" + device,
		Time:   time.Unix(int64(s.Sequence), 0),
		Left:   s.Generation == 0 && !s.Cleared(),
	}
	if s.Fence != (volume.Fence{}) {
		e := fence.EventOf(nil, s)
		e.Node, e.By = cmp.Or(names[s.Number], e.Node), cmp.Or(names[s.Fence.By], e.By)
		b.Left, b.Fenced = false, &e
	}
	return b
}

// pstoreDirs are where the kernel keeps its records, and where systemd-pstore moves them to.
var pstoreDirs = []string{"sys/fs/pstore", "var/lib/systemd/pstore"}

// These limits bound the memory.
const (
	maxFiles    = 500
	maxFileSize = 1 << 20
)

// pstorePart is a file of pstore. A long record is split into several.
type pstorePart struct {
	folder string
	id     string // Panic#1: the same for all parts of a record
	number int    // 1 is the newest part of the kernel's log
	time   time.Time
	text   string
}

// pstoreRecords returns the records in pstore, the oldest first.
func pstoreRecords(root string) []postmortem.Record {
	var parts []pstorePart
	for _, store := range pstoreDirs {
		count := 0
		// What cannot be read is missing: there may be other evidence.
		_ = filepath.WalkDir(filepath.Join(root, store), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() || !strings.HasPrefix(entry.Name(), "dmesg") {
				return nil
			}
			if count++; count > maxFiles {
				return fs.SkipAll
			}
			if p, ok := readPart(path, entry); ok {
				parts = append(parts, p)
			}
			return nil
		})
	}
	return joinParts(parts)
}

// maxPartGap is how far apart in time the parts of a record can be.
const maxPartGap = 10 * time.Second

// joinParts puts the parts of each record together. The kernel counts its records from 1 at each boot, so the records of two
// resets have the same id. They differ in time, and each has its own part 1.
func joinParts(parts []pstorePart) []postmortem.Record {
	slices.SortStableFunc(parts, func(a, b pstorePart) int {
		return cmp.Or(cmp.Compare(a.folder, b.folder), strings.Compare(a.id, b.id), a.time.Compare(b.time))
	})
	var all []postmortem.Record
	for len(parts) > 0 {
		// The first n parts form one record.
		n := 1
		for n < len(parts) && parts[n].continues(parts[:n]) {
			n++
		}
		record := postmortem.Record{Time: parts[0].time}
		// The last part is the oldest: the kernel writes its log from the end.
		slices.SortFunc(parts[:n], func(a, b pstorePart) int { return cmp.Compare(b.number, a.number) })
		for _, p := range parts[:n] {
			record.Text += p.text
		}
		all, parts = append(all, record), parts[n:]
	}
	slices.SortStableFunc(all, func(a, b postmortem.Record) int { return a.Time.Compare(b.Time) })
	return all
}

// continues reports whether a part belongs to the same record as the parts before it.
func (p pstorePart) continues(before []pstorePart) bool {
	last := before[len(before)-1]
	sameDump := p.folder == last.folder && p.id == last.id && p.time.Sub(last.time) <= maxPartGap
	return sameDump && !slices.ContainsFunc(before, func(b pstorePart) bool { return b.number == p.number })
}

// readPart reads a file whose first line is "Panic#1 Part1".
func readPart(path string, entry fs.DirEntry) (p pstorePart, ok bool) {
	info, err := entry.Info()
	if err != nil || info.Size() > maxFileSize {
		return p, false
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return p, false
	}
	p = pstorePart{folder: filepath.Dir(path), time: info.ModTime(), text: string(raw)}
	if !strings.HasSuffix(p.text, "\n") {
		p.text += "\n"
	}
	head, _, _ := strings.Cut(p.text, "\n")
	id, number, found := strings.Cut(head, " Part")
	if !found {
		return p, false // a compressed one that this kernel cannot read
	}
	p.id = id
	p.number, _ = strconv.Atoi(number)
	for _, name := range []string{entry.Name(), filepath.Base(p.folder), filepath.Base(filepath.Dir(p.folder))} {
		if at, found := timeOf(name); found {
			p.time = at
			break
		}
	}
	return p, true
}

// timeOf reads the time in the name of a record. The modification time can be wrong, because systemd copies the files.
// A UEFI record appends five digits for the part and the count to the seconds. An ACPI record has the seconds in
// the upper 32 bits. A result counts if it is between the years 2001 and 2286.
func timeOf(name string) (time.Time, bool) {
	number, err := strconv.ParseInt(name[strings.LastIndexAny(name, "-_")+1:], 10, 64)
	if err != nil {
		return time.Time{}, false
	}
	for _, seconds := range []int64{number, number / 100_000, number >> 32} {
		if seconds > 1_000_000_000 && seconds < 10_000_000_000 {
			return time.Unix(seconds, 0), true
		}
	}
	return time.Time{}, false
}

// kdumpLogs returns the logs that kdump saves beside a copy of the memory, where Debian and Red Hat have them.
func kdumpLogs(root string) []postmortem.Record {
	var all []postmortem.Record
	for _, name := range []string{"dmesg.*", "vmcore-dmesg.txt"} {
		found, _ := filepath.Glob(filepath.Join(root, "var/crash/*", name)) // the pattern has no error
		for _, path := range found {
			info, err := os.Stat(path)
			if err != nil || !info.Mode().IsRegular() {
				continue
			}
			if text, err := readEnd(path, maxFileSize); err == nil { // there may be other evidence
				all = append(all, postmortem.Record{Time: info.ModTime(), Text: text})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b postmortem.Record) int { return a.Time.Compare(b.Time) })
	return all[max(0, len(all)-maxBoots):]
}
