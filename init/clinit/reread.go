// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/access"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/lint"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// source is the table that is used, and what was read last: that can have mistakes.
type source struct {
	*cltab.Table
	text     string        // of the table that is used
	read     string        // the text that was read last
	wrong    conf.Findings // the errors in it
	recheck  bool          // they are about agents, guests or frozen groups, and can end without a change of the text
	vetted   vetted
	warnings conf.Findings // what was probably not meant in the table that is used

	untrusted conf.Findings // its files that other users can change, and the state that its guests have only here
}

// files is what the loop needs from /etc. Other goroutines read it, because the disk may block.
type files struct {
	text      string // of the table
	err       error  // why it could not be read
	private   bool
	clustered bool          // this machine has a cluster.conf
	names     conf.Findings // of CheckNames
	lint      conf.Findings
}

// examine returns a text of the table with what the other files say about it.
func (d *daemon) examine(text string, err error) *files {
	table, _ := cltab.Parse(d.Table, text)
	return &files{text, err, access.Private(d.Table, d.Dir), exists(member.ClusterFile), CheckNames(table), lint.Check("/", table)}
}

// read reads the table for the next reread. The loop must not call it.
func (d *daemon) read() *files {
	d.reading.Lock()
	defer d.reading.Unlock()
	f := d.examine(textfile.Text(d.Table, cltab.MaxSize))
	d.files.Store(f)
	return f
}

// reread applies the table that was read last, if it has changed. With mistakes in it, the one from before
// is used on; they are returned each time.
func (d *daemon) reread() conf.Findings {
	start := conf.Pos{File: d.Table, Line: 1, Column: 1}
	f := d.files.Load()
	text, err := f.text, f.err
	if err != nil {
		return conf.Findings{{Pos: start, Severity: "error", Code: "file-unreadable",
			Found: err.Error(), Expected: "a table", Mend: "put it back; until then the last one is used"}}
	}
	t := &d.table
	if text == t.read && !t.recheck {
		return t.wrong
	}
	table, findings := cltab.Parse(d.Table, text)
	t.read, t.wrong, d.dirty = text, errorsOf(findings), true
	if t.recheck = false; len(t.wrong) == 0 {
		t.wrong = slices.Concat(d.wrongAgents(table, text), droppedGuests(t.Table, table, d.placement.GuestRuns), droppedFrozen(t.Table, table, d.report()))
		t.recheck, findings = len(t.wrong) > 0, append(findings, t.wrong...)
	}
	d.logFindings(findings, f.names)
	if len(t.wrong) > 0 {
		return t.wrong
	}
	if len(table.Lines) == 0 && slices.ContainsFunc(d.engine.Groups(), runs) {
		t.wrong = conf.Findings{{Pos: start, Severity: "error", Code: "cltab-no-lines",
			Found: "a table without lines, while groups run", Expected: "a table", Mend: "put it back; until then the last one is used. To stop all groups: clinit -k"}}
		return t.wrong
	}
	if text != t.text {
		d.Log.Infof("%s has changed", d.Table)
		t.Table, t.text = table, text
		d.follow(f.lint)
	}
	return nil
}

// errorsOf returns the findings that keep a table from replacing the one in use.
func errorsOf(findings conf.Findings) conf.Findings {
	return slices.DeleteFunc(findings.Errors(), func(f conf.Finding) bool { return f.Code == cltab.CodePlacement })
}

// warnings returns the probable errors of the table that is used, which lower the verdict. A cluster group needs no level
// at boot once a level was typed for it, because the cluster remembers that. A machine without a cluster shares nothing.
func (d *daemon) warnings() conf.Findings {
	return slices.DeleteFunc(slices.Concat(d.table.warnings, d.table.untrusted), func(f conf.Finding) bool {
		if f.Code == cltab.CodeLoneLevel || f.Code == cltab.CodeEverywhere && len(d.table.Cluster) == 0 && !d.files.Load().clustered {
			return true
		}
		return f.Code == cltab.CodeBoot && !slices.ContainsFunc(d.table.Lines, func(l cltab.Line) bool {
			if l.Pos.Line != f.Line {
				return false
			}
			g, _ := d.placement.Group(l.Group)
			return g.Known && g.Wish.Level == ""
		})
	})
}

// compare has the report say whether the file has changed since the last reread. An administrator may have forgotten to
// tell the daemon, or has told the one on another node only.
func (d *daemon) compare() {
	if !d.reading.TryLock() {
		return // the disk may be blocked
	}
	d.reading.Unlock()
	d.read()
	d.post(d.change)
}

// unread reports whether the file has changed since the last reread.
func (d *daemon) unread() bool {
	f := d.files.Load()
	return f.err == nil && f.text != d.table.read
}

// runs reports whether a group was brought to a level at which something can run.
func runs(g engine.Group) bool { return g.Level != "" && g.Level != group.StopLevel }

// follow gives all parts the table. found has its probable errors.
func (d *daemon) follow(found conf.Findings) {
	for _, f := range found {
		d.Log.Warn(cltab.Brief(f))
	}
	d.table.warnings = slices.Concat(d.table.Ignored, found)
	if d.placement.Follow(d.table.Table, d.table.text) && !d.joining {
		d.joining = true
		d.joined.Go(func() { d.member.Run(d.context) })
		d.watchStandby()
	}
	d.checkAgain()
}
