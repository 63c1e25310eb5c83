// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/message/serviceverb"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Verbs known from service managers. A table may also use them as the name of a group or a level.
const (
	wordHelp    = "help"
	wordVersion = "version"
	wordStart   = "start"
	wordStop    = "stop"
	wordRestart = "restart"
	wordStatus  = "status"
	wordLogs    = "logs"
	wordList    = "list"
)

var serviceVerbs = []string{wordStart, wordStop, wordRestart, wordStatus, wordLogs, wordList}

// groupCommand carries out VERB GROUP, or [GROUP] LEVEL, which is the form of Cluster::Init. verb is the first
// operand, or "" after "--".
func (c *call) groupCommand(ctx context.Context, verb string) (status int, err error) {
	c.groups = c.readGroups(ctx)
	isVerb, err := c.isServiceVerb(verb)
	switch {
	case err != nil:
		// The error is returned below.
	case isVerb:
		status, err = c.serviceVerb(ctx, verb, c.args[1:])
	case len(c.args) > 2:
		err = cli.Instead(errors.New("too many arguments: expected at most a group and a level"), c.adviceForWords())
	default:
		status, err = c.levelCommand(ctx)
	}
	if unknown, is := errors.AsType[*clinit.UnknownGroupError](err); is {
		switch {
		case isVerb:
			err = fmt.Errorf("%w; %s", err, c.adviceForName(verb, unknown.Group))
		case len(c.args) == 1:
			err = fmt.Errorf("%w (without a group, clinit uses the host's name); %s", err, c.adviceForWords())
		default:
			err = fmt.Errorf("%w; %s", err, c.adviceForWords())
		}
	}
	return status, err
}

// isServiceVerb reports whether word, the first operand, is a verb. The groups and levels of the table take
// precedence. It fails if the command could stop a group by mistake.
func (c *call) isServiceVerb(word string) (bool, error) {
	switch {
	case !slices.Contains(serviceVerbs, word):
		return false, nil
	case len(c.args) == 1:
		// A single word is a level of the group that has this host's name. Only list is a verb without an operand.
		host, _ := os.Hostname() // without it, no group has the name
		return word == wordList && !c.groups.hasLevel(host, word), nil
	case len(c.args) > 2 || !c.groups.has(word):
		return true, nil
	}
	// There are two operands, and the first is both a verb and a group.
	second := c.args[1]
	followsGroup := c.groups.hasLevel(word, second) ||
		slices.Contains([]string{wordStop, wordStatus, wordRestart}, second)
	if followsGroup || !c.groups.has(second) {
		return false, nil
	}
	// Both words are groups. As a level, the second would stop the first, which cannot be meant.
	instead := "clinit -- " + second + " " + word
	switch word {
	case wordStatus, wordLogs, wordList:
		return true, nil
	case wordStart:
		instead = "clinit start " + second + " " + cmp.Or(c.groups.defaultLevel(second), "LEVEL")
	}
	return false, fmt.Errorf("%s is also a group, and has no level %s; to %[1]s group %[2]s, type: %s",
		word, second, instead)
}

// serviceVerb carries out one of serviceVerbs. Only list can come without operands.
func (c *call) serviceVerb(ctx context.Context, verb string, operands []string) (int, error) {
	switch {
	case verb == wordList:
		if status := c.status(ctx, operands...); status > int(clinit.Down) {
			return status, nil
		}
		return cli.StatusDone, nil // unlike status, list succeeds whatever the health of the groups
	case verb == wordStart && len(operands) == 2:
		return c.startAt(ctx, operands[0], operands[1])
	case len(operands) > 1:
		return 0, cli.BadUsage(errors.New(verb + " takes one group"))
	}
	group := operands[0]
	switch verb {
	case wordStart:
		return c.start(ctx, group)
	case wordStop:
		return c.setLevel(ctx, group, wordStop)
	case wordLogs:
		return cli.StatusDone, c.logs(ctx, group)
	}
	return c.levelOrVerb(ctx, group, verb)
}

// adviceForName says what to type if the operand of a verb is not a group.
func (c *call) adviceForName(verb, name string) string {
	if c.groups.has(name) { // the daemon has refused the table
		return "to see the errors of the table, type: clinit check"
	}
	if group := c.groups.groupOfLine(name); group != "" {
		return fmt.Sprintf("it is a part of group %s; for the whole group, type: %s",
			group, serviceverb.ForGroup(verb, group))
	}
	if near := textfile.Nearest(name, c.groups.names()); near != "" {
		return "did you mean " + serviceverb.ForGroup(verb, near) + "?"
	}
	return "to see the groups, type: clinit list"
}

// adviceForWords says what to type if the operands begin with neither a verb nor a group and its level.
func (c *call) adviceForWords() string {
	first, second := c.args[0], cli.Optional(c.args[1:])
	command := serviceverb.Command(first, second)
	switch near := textfile.Nearest(first, cli.FormVerbs(c.cmd)); {
	case c.groups.has(first):
		command = serviceverb.ForGroup(cmp.Or(second, wordStatus), first)
	case command != "":
		// The first word is a verb of another service manager, and command is its equivalent.
	case c.groups.hasLevel(second, first):
		command = "clinit start " + second + " " + first
	case serviceverb.ForGroup(second, first) != "":
		return c.adviceForName(second, first)
	case near != "":
		command = cmp.Or(serviceverb.Command(near, second), "clinit "+near)
	}
	if command == "" {
		return "see clinit --help, and clinit list for the groups"
	}
	return "did you mean " + strings.Join(append([]string{command}, c.args[min(2, len(c.args)):]...), " ") + "?"
}
