// SPDX-License-Identifier: Apache-2.0

package service

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
)

// Commands returns the shell commands in the lines of a service. It leaves out systemd units and the programs that
// are built into clinit.
func Commands(lines []string) (all []tablecmd.Command) {
	table, _ := cltab.Parse(cltab.DefaultPath, strings.Join(lines, "\n")) // the check of the whole table reports errors
	for _, l := range table.Lines {
		if levels := l.Levels.Names(); l.Own() == nil && l.Unit() == "" && l.Mode != cltab.Off && len(levels) > 0 {
			all = append(all, tablecmd.Command{Text: l.Command, Group: l.Group, Tag: l.Tag, Level: levels[0]})
		}
	}
	return all
}

// Scripts returns the commands of the option "test" or "stop", with the variables that the daemon will give them.
// lines is the result of Lines.
func (s Spec) Scripts(lines []string, option string) (scripts []string) {
	for _, c := range Commands(lines) {
		if c.Level == option && slices.Contains(s.Values(option), c.Text) {
			scripts = append(scripts, c.Export())
		}
	}
	return scripts
}

func checkSyntax(lines []string) error {
	for _, c := range Commands(lines) {
		if err := c.CheckSyntax(); err != nil {
			return fmt.Errorf("the shell cannot read the command %s: %w", c.Text, err)
		}
	}
	return nil
}
