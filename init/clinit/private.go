// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/access"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// The commands of a table may contain passwords, and may print them. So the system's table is always private, and
// the log, the public report and the other nodes get neither its text nor the output of its commands.
//
// The output of a failed command is replaced with a "reference" as soon as it arrives, so that no other code can leak
// it. Only the answers on the socket and the private report, which are for root, get the output back.

// restrictTable makes the system's table private, because an editor may have created it. Another path is the
// caller's choice.
func (d *daemon) restrictTable() {
	if d.Table != cltab.DefaultPath {
		return
	}
	if err := access.Restrict(d.Table); err != nil {
		d.Log.Warnf("other users can read the table: %v", err)
	}
}

// private reports whether the text of the table must be hidden.
func (d *daemon) private() bool { return d.lastRead.Load().private }

func (c Config) privateDir() string { return filepath.Join(c.Dir, "private") }

func (c Config) privateReportPath() string { return filepath.Join(c.privateDir(), "report.json") }

// writePrivate writes a file in privateDir.
func writePrivate(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return smallfile.Write(path, text, 0o600)
}

// saveOutput saves the output of a group's failed "check", "line" or "hook", and returns the file's path. It logs the
// path when it creates the file. Any goroutine may call it.
func saveOutput(c Config, group, kind, text string) string {
	path := filepath.Join(c.privateDir(), url.PathEscape(group)+"."+kind)
	_, missing := os.Stat(path) // not nil if the file is new
	if err := writePrivate(path, []byte(text)); err != nil {
		c.Log.Warnf("save the output of the %s of group %s: %v", kind, group, err)
	} else if missing != nil {
		c.Log.Infof("the table is private, so the output of a failed %s of group %s is in %s", kind, group, path)
	}
	return path
}

// hideOutput implements engine.Options.HideOutput.
func (d *daemon) hideOutput(group, kind, tag, text string) string {
	return d.outputs.hide(saveOutput(d.Config, group, kind, tag+": "+text+"\n"), text, time.Now())
}

// maxOutputs is how many outputs the daemon remembers for each file of saveOutput. For an older one, and after a
// restart of the daemon, root sees the reference too.
const maxOutputs = 32

type hiddenOutput struct{ reference, text string }

// hiddenOutputs remembers the text behind each reference. The zero value is ready for use.
type hiddenOutputs struct {
	mu     sync.Mutex
	byFile map[string][]hiddenOutput // the most recent one is last
	lastAt time.Time                 // the time in the newest reference
}

// hide returns the reference to a text that was saved in a file. The same text keeps its reference, so a check that
// fails repeatedly does not change the report each time.
func (h *hiddenOutputs) hide(file, text string, now time.Time) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byFile == nil {
		h.byFile = map[string][]hiddenOutput{}
	}
	all := h.byFile[file]
	var output hiddenOutput
	if i := slices.IndexFunc(all, func(o hiddenOutput) bool { return o.text == text }); i >= 0 {
		output = all[i]
		all = slices.Delete(all, i, i+1)
	} else {
		// The time tells a reference from the others, including those of other nodes and of earlier daemons.
		now = now.Truncate(time.Millisecond)
		if now.Equal(h.lastAt) || now.Before(h.lastAt) && h.lastAt.Sub(now) < time.Second {
			now = h.lastAt.Add(time.Millisecond)
		}
		h.lastAt = now
		output = hiddenOutput{fmt.Sprintf("see %s (%s)", file, now.Format("15:04:05.000")), text}
	}
	h.byFile[file] = append(all[max(0, len(all)+1-maxOutputs):], output)
	return output.reference
}

// reveal replaces the references in a JSON document with their texts.
func (h *hiddenOutputs) reveal(document []byte) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, all := range h.byFile {
		for _, o := range all {
			if reference := escapeJSON(o.reference); bytes.Contains(document, reference) {
				document = bytes.ReplaceAll(document, reference, escapeJSON(o.text))
			}
		}
	}
	return document
}

// escapeJSON returns a text as it appears within a JSON string.
func escapeJSON(text string) []byte {
	quoted, _ := json.Marshal(text) // it cannot fail for a string
	return quoted[1 : len(quoted)-1]
}

// publishPrivate writes the report for root, or removes it if the public report says the same. After a failure,
// ReadReport sees that the file is older than the public report, and ignores it.
func (d *daemon) publishPrivate(r Report, public []byte) {
	text, err := json.Marshal(savedReport{r, procfs.PIDNamespace()})
	text = d.outputs.reveal(text)
	if err != nil || bytes.Equal(text, public) {
		_ = os.Remove(d.privateReportPath())
		return
	}
	_ = writePrivate(d.privateReportPath(), text)
}

// withPrivate returns the private form of a public report, if there is one and this user can read it.
func (c Config) withPrivate(public Report) Report {
	var private savedReport
	text, err := os.ReadFile(c.privateReportPath())
	if err != nil || json.Unmarshal(text, &private) != nil || private.Pid != public.Pid || private.Time.Before(public.Time) {
		return public
	}
	private.Full = public.Full
	private.Silent = public.Silent
	return private.Report
}

// withoutText returns the report for a private table, in which no finding quotes that table.
func (r Report) withoutText() Report {
	r.Wrong, r.Warnings = slices.Clone(r.Wrong), slices.Clone(r.Warnings)
	for what, findings := range map[string]conf.Findings{"an error": r.Wrong, "a probable error": r.Warnings} {
		for i := range findings {
			f := &findings[i]
			f.Found = what
			f.Expected = "a valid line"
			f.Mend = "clinit check"
			if f.Code == trust.Code {
				f.Found = "a file that other users can change"
			}
		}
	}
	return r
}
