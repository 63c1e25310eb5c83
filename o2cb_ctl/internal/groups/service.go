// SPDX-License-Identifier: Apache-2.0

package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Words that people know from service managers. A group whose table has a level of that name is
// brought to the level instead.
const (
	wordHelp    = "help"
	wordVersion = "version"
	wordStatus  = "status"
	wordRestart = "restart"
)

// client returns a client that prints what a person should know.
func (c *call) client() *clinit.Client {
	return &clinit.Client{Config: c.config, Notice: func(text string) { cli.Refuse(c.Err, Clinit, text, 0) }}
}

// word carries out a word that is no level of the group. It reports whether it was one.
func (c *call) word(ctx context.Context, group, word string) (status int, done bool, err error) {
	if word != wordStatus && word != wordRestart {
		return 0, false, nil
	}
	if slices.ContainsFunc(c.lines(group), func(l cltab.Line) bool { return l.Own() == nil && l.Levels.Has(word) }) {
		return 0, false, nil
	}
	if word == wordStatus {
		return c.status(ctx, group), true, nil
	}
	status, err = c.restart(ctx, group)
	return status, true, err
}

// status is clstat, for all groups or for one.
func (c *call) status(ctx context.Context, groups ...string) int {
	args := append([]string{"--"}, groups...)
	if c.config.Dir != "" {
		args = append([]string{"--dir", c.config.Dir}, args...)
	}
	return Stat(ctx, args, c.Streams)
}

// startLimit is how long a restart that was interrupted tries to start its group again.
const startLimit = 10 * time.Second

// restart stops a group, waits for that, and brings it back to its level.
func (c *call) restart(ctx context.Context, group string) (int, error) {
	client := c.client()
	ctx, cancel := c.limited(ctx)
	defer cancel()
	report, err := client.Report(ctx)
	if err != nil {
		return 0, err
	}
	level, err := levelOf(report, group)
	if err != nil {
		return 0, err
	}
	if err := client.Tell(ctx, group, stopLevel); err != nil && !errors.As(err, new(*clinit.TableError)) {
		return 0, err
	}
	state, stopErr := client.Wait(ctx, group, stopLevel)
	if errors.As(stopErr, new(*clinit.SupersededError)) {
		return 0, stopErr
	}
	// The group must not stay down because somebody has pressed Ctrl-C, or the time is over.
	again, cancelAgain := context.WithTimeout(context.WithoutCancel(ctx), startLimit)
	defer cancelAgain()
	if err := client.Tell(again, group, level); err != nil {
		return 0, err
	}
	if stopErr != nil {
		return 0, stopErr
	}
	if state == clinit.Done && c.waits {
		state, err = client.Wait(ctx, group, level)
	}
	return c.verdict(group, state), err
}

const stopLevel = "stop"

// levelOf returns the level that a group is to have.
func levelOf(r clinit.Report, group string) (string, error) {
	for _, g := range r.Groups {
		if g.Name != group {
			continue
		}
		level := g.Wanted
		if g.Cluster != nil {
			level = g.Cluster.Wanted
		}
		if level == "" || level == stopLevel {
			return "", fmt.Errorf("group %s does not run, so there is nothing to restart. To start it: clinit %s LEVEL", group, group)
		}
		return level, nil
	}
	return "", &clinit.UnknownGroupError{Group: group}
}

// lines returns the lines of a group; none if the table cannot be read.
func (c *call) lines(group string) []cltab.Line {
	table, _, err := cltab.Load(cmp.Or(c.config.Table, cltab.DefaultPath))
	if err != nil {
		return nil
	}
	return table.Group(group)
}
