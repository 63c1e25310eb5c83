// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/guest"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// CheckGuests compares the settings "guest" of a table with the definitions that they name, and with this machine.
func CheckGuests(table *cltab.Table) conf.Findings {
	node := member.NodeName()
	return append(guest.Check("/", node, table), guest.Losses("/", node, table)...)
}

// startsGuest reports whether a line is the generated line that starts a guest.
func startsGuest(l cltab.Line) bool { return l.GuestAction() == cltab.GuestStart }

// droppedGuests returns an error for each running guest that a new table lacks. A misspelt name, or an old copy of
// the file, would otherwise shut the guest down. runs reports whether the guest of a group is running.
func droppedGuests(old, next *cltab.Table, runs func(name string) bool) (errs conf.Findings) {
	for _, l := range old.Lines {
		if startsGuest(l) && !slices.ContainsFunc(next.Group(l.Group), startsGuest) && runs(l.Group) {
			errs = append(errs, conf.Finding{
				Pos:      conf.Pos{File: l.Pos.File, Line: 1, Column: 1},
				Severity: "error",
				Code:     cltab.CodeGuest,
				Found:    "no setting for the guest " + l.Group + ", which runs",
				Expected: ":::guest:" + l.Group + "=" + l.Guest.File,
				Mend: "restore the setting, or shut the guest down with clinit --wait stop " + l.Group +
					", and then type clinit again",
			})
		}
	}
	return errs
}
