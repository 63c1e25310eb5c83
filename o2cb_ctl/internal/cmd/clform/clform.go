// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// form is one call of clform.
type form struct {
	*call
	noapps, all bool
	timeout     time.Duration
}

func newForm(std cli.Streams) *form {
	f := &form{}
	f.call = newCall(std, &cobra.Command{
		Use:  Clform,
		Long: "clform brings this node into its cluster, waits for the other nodes and starts the groups.",
		Annotations: map[string]string{
			cli.Forms: "clform  form the cluster",
			cli.Statuses: `
0  the cluster is formed
1  a service has not started, or a node was not reached
2  wrong command line`,
		},
	}, f.run)
	f.cmd.Flags().BoolVar(&f.noapps, "noapps", false, "run no cluster group until clform is called without this flag")
	f.cmd.Flags().BoolVar(&f.all, "all", false, "do it on all nodes, over ssh")
	f.cmd.Flags().DurationVar(&f.timeout, "timeout", time.Minute, "`TIME` how long to wait for the other nodes")
	return f
}

// Form is the program clform. It returns the exit status.
func Form(ctx context.Context, args []string, std cli.Streams) int {
	return newForm(std).execute(ctx, args)
}

// run forms the cluster on this node or, with --all, on all nodes at the same time, because each waits for
// the others.
func (f *form) run(ctx context.Context) (int, error) {
	if err := needCluster(); err != nil {
		return 0, err
	}
	if !f.all {
		return cli.StatusDone, f.here(ctx)
	}
	nodes, err := f.connectAll(ctx)
	if err != nil {
		return 0, err
	}
	command := fmt.Sprintf("%s --timeout=%s", Clform, f.timeout)
	if f.noapps {
		command += " --noapps"
	}
	own := make(chan error, 1)
	go func() {
		if f.sudo != nil {
			own <- f.showWithSudo(ctx, command)
		} else {
			own <- f.here(ctx)
		}
	}()
	failed := f.each(nodes, func(_ int, n cluster.Node) error {
		_, err := f.remote(ctx, n, nil, command)
		return err
	})
	if err := <-own; err != nil {
		return 0, err
	}
	if failed > 0 {
		return cli.StatusRefused, nil
	}
	return cli.StatusDone, nil
}

// here forms the cluster on this node.
func (f *form) here(ctx context.Context) error {
	for _, name := range services() {
		if err := f.service(ctx, name, "start"); err != nil {
			return err
		}
	}
	m, err := f.awaitMembers(ctx)
	if err != nil {
		return err
	}
	if status, err := libo2cb.New(libo2cb.Options{}).Status(ctx); err == nil {
		warnOfVolumes(f.Err, status.Volumes)
	}
	if m == nil {
		return nil
	}
	if f.noapps {
		err = f.client.Halt(ctx)
	} else {
		err = f.client.Form(ctx)
	}
	if err != nil {
		return err
	}
	text := "the cluster is formed: " + strings.Join(m.Here, ", ")
	if len(m.Missing) > 0 {
		text += "; without " + strings.Join(m.Missing, ", ")
	}
	if f.noapps {
		text += "; no group runs until you type clform"
	}
	_, err = fmt.Fprintln(f.Out, text)
	return err
}

// warnOfVolumes names the volumes that cannot be used although their service has started. That is no
// failure, because a cluster group may still have to serve their disk.
func warnOfVolumes(w io.Writer, volumes []libo2cb.VolumeStatus) {
	for _, v := range volumes {
		if v.State != libo2cb.VolumeOK {
			cli.Printf(w, "warning: the volume %s has the state %s; to see why: o2cb_ctl doctor\n", v.Target, v.State)
		}
	}
}

// awaitMembers waits until all nodes have joined or the timeout has passed, and returns the members at that time.
// It returns nil if the table has no cluster group, because there is nothing to wait for then.
func (f *form) awaitMembers(ctx context.Context) (*clinit.Membership, error) {
	const pause = 200 * time.Millisecond
	end := time.Now().Add(f.timeout)
	var known []string // the nodes that have been announced
	for {
		r, err := f.client.Poll(ctx)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(r.Groups, func(g clinit.GroupReport) bool { return g.Cluster != nil }) {
			if st, err := libo2cb.New(libo2cb.Options{}).Status(ctx); err != nil || !st.Online {
				return nil, cmp.Or(err, errors.New("the services have started, but the cluster is not online; to see why: o2cb_ctl service start"))
			}
			_, err := fmt.Fprintln(f.Out, "this node is up; its table has no cluster group")
			return nil, err
		}
		if m := r.Cluster; m != nil {
			for _, node := range m.Here {
				if !slices.Contains(known, node) {
					fmt.Fprintln(f.Err, node, "is there")
				}
			}
			known = m.Here
			if len(m.Missing) == 0 || time.Now().After(end) {
				return m, nil
			}
		} else if time.Now().After(end) {
			return nil, errors.New("this node has not joined the cluster; to see why, type: o2cb_ctl status")
		}
		if patience.Sleep(ctx, pause) != nil {
			return nil, context.Cause(ctx)
		}
	}
}
