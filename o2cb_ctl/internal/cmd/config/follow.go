// SPDX-License-Identifier: Apache-2.0

package config

import (
	"context"
	"fmt"
	"io"

	"github.com/o2cb-go/o2cb/internal/recipient"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
)

// follow does what the settings ask for now that they are written, and reports whether
// what starts at boot runs. The C init script would also stop: it takes a cluster
// down when the answer was not to load the driver at boot. Here nothing does.
func (c *configuration) follow(ctx context.Context, said io.Writer, path string) (started bool, err error) {
	if c.noStart {
		return false, nil
	}
	now, _, err := file.Load(path)
	if err != nil {
		return false, err
	}
	if c.answerFile == "" && c.answers.Notify != nil && c.answers == (file.Answers{Notify: c.answers.Notify}) {
		fmt.Fprintln(said, "The service o2cb-fence reads this within five seconds. Set it on every node: a dead node sends nothing.")
		if to, _ := recipient.Parse(now.Notify); to.URL != nil {
			fmt.Fprintf(said, "All users can read the URL in %s. To keep it secret, put it in a file of root, and use --notify file:PATH\n", path)
		}
		return false, nil
	}
	if c.onlyFencing() {
		fmt.Fprintln(said, "The service o2cb-fence reads this within five seconds; to see the result: o2cb_ctl fence")
		if c.answers.StorageFencing != nil && !now.StorageFencing {
			fmt.Fprintln(said, "A reserved disk stays reserved. When the setting is off on all nodes, type on one: o2cb_ctl fence --clear DEVICE")
		}
		return false, nil
	}
	st, err := c.running(ctx)
	if err != nil {
		return false, fmt.Errorf("the settings are written; %w", err)
	}
	switch {
	case now.Enabled && !st.Online:
		if err := c.start(ctx); err != nil {
			return false, fmt.Errorf("the settings are written, and will be used at the next boot; start now: %w", err)
		}
		return true, nil
	case now.Enabled && now.BootCluster != "" && now.BootCluster != st.Cluster.Name:
		fmt.Fprintf(said, "Cluster %s is online and was not changed; to start the other one: o2cb_ctl offline %[1]s && o2cb_ctl online %s\n", st.Cluster.Name, now.BootCluster)
	case now.Enabled:
		fmt.Fprintf(said, "Cluster %s is online and was not changed: \"o2cb_ctl plan\" shows what the settings change, \"o2cb_ctl apply\" changes it\n", st.Cluster.Name)
		return true, nil
	case st.Cluster != nil:
		state := "registered"
		if st.Online {
			state = "online"
		}
		fmt.Fprintf(said, "Cluster %s is still %s: \"o2cb_ctl offline %[1]s\" stops it\n", st.Cluster.Name, state)
	case st.Stack.HasNodes:
		fmt.Fprintln(said, "The driver stays loaded: \"o2cb_ctl unload\" removes it")
	}
	return false, nil
}

// onlyFencing reports whether the options set nothing but the fencing, which needs no start and no apply.
func (c *configuration) onlyFencing() bool {
	others := c.answers
	others.StorageFencing, others.IfDeclaredDead, others.FenceAfter, others.FenceRestart, others.Notify = nil, nil, nil, nil, nil
	return c.answered && c.answerFile == "" && others == file.Answers{}
}
