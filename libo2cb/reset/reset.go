// SPDX-License-Identifier: Apache-2.0

// Package reset restarts this machine at once, so that another node can take over, and
// saves the reason in a file that survives the restart:
//
//	if err := reset.Keep(reset.DefaultFile, why); err != nil {
//		log.Print(err)
//	}
//	reset.Now(why)
//
// This package exists for the product itself. Other programs should start at package libo2cb.
//
// After the restart, Read returns the reasons, and [Unchecked] lists the volumes that need a check.
//
// If the restart can wait until programs have ended and data is written, use systemctl reboot.
package reset

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// Now resets this machine without stopping programs or writing data. It only writes the reason to
// the kernel's log, which pstore may preserve. Now returns only if the kernel refuses.
func Now(why string) {
	// The prefix <10> is the syslog priority: the facility user (8) plus the
	// level crit (2).
	if log, err := os.OpenFile("/dev/kmsg", os.O_WRONLY, 0); err == nil {
		_, _ = log.WriteString("<10>o2cb: " + logtext.Resets.With(short(why)) + "\n") // the reset matters more
		_ = log.Close()
	}
	// reboot(2) waits until each driver has shut down its device: a disk that hangs would keep this
	// machine alive. The kernel's own fencing does not wait either (emergency_restart).
	if trigger, err := os.OpenFile("/proc/sysrq-trigger", os.O_WRONLY, 0); err == nil {
		// The SysRq key b reboots immediately.
		_, _ = trigger.WriteString("b")
		_ = trigger.Close()
	}
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART) // for a kernel without sysrq
}

// DefaultFile is the file in which this machine's services record their reasons.
const DefaultFile = "/var/lib/clinit/verdict"

// Reason records why a program reset this machine.
type Reason struct {
	Time   time.Time `json:"time"`
	Why    string    `json:"why"`
	Logged bool      `json:"logged,omitempty"` // by a program that started after the reset
}

// The file has one reason per line, oldest first. The oldest ones are dropped when it is full.
const (
	maxReasons = 10
	maxWhy     = 800      // bytes
	maxSize    = 64 << 10 // of the file, in bytes
)

// writeTimeout is how long a reset waits for the disk of the file.
const writeTimeout = 500 * time.Millisecond

// Keep appends a reason to a file. It waits at most half a second for the disk.
func Keep(file, why string) error {
	r := Reason{Time: time.Now().Round(time.Millisecond), Why: short(why)}
	errTimeout := fmt.Errorf("write %s: the disk does not answer", file)
	_, err := patience.AbandonAfter(context.Background(), writeTimeout, errTimeout, func() (struct{}, error) {
		return struct{}{}, update(file, func(all []Reason) []Reason { return append(all, r) })
	})
	return err
}

// short returns a reason as one line that the kernel's log does not cut.
func short(why string) string {
	why = strings.Join(strings.Fields(why), " ")
	return strings.ToValidUTF8(why[:min(len(why), maxWhy)], "")
}

// Read returns the reasons in a file, oldest first. A missing file has none.
func Read(file string) ([]Reason, error) {
	src, err := textfile.Read(file, maxSize)
	if err != nil {
		return nil, err
	}
	return parse(src.Text), nil
}

// News returns the reasons that no program has logged yet, and marks them as logged.
func News(file string) ([]Reason, error) {
	all, err := Read(file)
	if err != nil || len(unlogged(all)) == 0 {
		return nil, err // without a change to the disk
	}
	var news []Reason
	err = update(file, func(all []Reason) []Reason {
		news = unlogged(all)
		for i := range all {
			all[i].Logged = true
		}
		return all
	})
	return news, err
}

func unlogged(all []Reason) []Reason {
	return slices.DeleteFunc(slices.Clone(all), func(r Reason) bool { return r.Logged })
}

// update locks the file, and replaces its reasons with the result of change.
func update(file string, change func([]Reason) []Reason) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	lock, err := textfile.Acquire(ctx, file)
	if err != nil {
		return err
	}
	defer lock.Release()
	was, err := textfile.Read(file, maxSize)
	if err != nil {
		return err
	}
	all := change(parse(was.Text))
	all = all[max(0, len(all)-maxReasons):]
	var b strings.Builder
	for _, r := range all {
		if err := json.NewEncoder(&b).Encode(r); err != nil {
			return err
		}
	}
	return lock.Replace(was, b.String())
}

// parse reads the lines of a file. The first release wrote "2026-12-24 04:14:15: why", in local
// time, and the file keeps such lines. Damaged lines are skipped.
func parse(text string) []Reason {
	var all []Reason
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		var r Reason
		if json.Unmarshal([]byte(line), &r) == nil {
			all = append(all, r)
			continue
		}
		if at, why, found := strings.Cut(line, ": "); found {
			if t, err := time.ParseInLocation(time.DateTime, at, time.Local); err == nil {
				all = append(all, Reason{Time: t, Why: why})
			}
		}
	}
	return all
}
