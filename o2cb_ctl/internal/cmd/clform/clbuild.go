// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// builder is one call of clbuild.
type builder struct {
	*call
	verbose, undo, print, take bool
	imported                   string
}

func newBuilder(std cli.Streams) *builder {
	b := &builder{}
	b.call = newCall(std, &cobra.Command{
		Use:  Clbuild,
		Long: "clbuild compares cluster.conf, cltab, the fence files and the settings of all nodes with the files of this node, and copies them there.",
		Annotations: map[string]string{
			cli.Forms: "clbuild  compare, ask, and copy",
			cli.Statuses: `
0  all nodes have the same
1  they do not, or a node was not reached
2  wrong command line`,
		},
	}, b.run)
	f := b.cmd.Flags()
	f.BoolVarP(&b.verbose, "verbose", "v", false, "show the differences line by line")
	f.BoolVar(&b.force, "force", false, "copy without asking")
	f.BoolVar(&b.undo, "undo", false, "restore on this node what was replaced last")
	f.StringVar(&b.imported, "import", "", "`FILE` take what clinit can use from another cluster manager's file")
	// For the other nodes:
	f.BoolVar(&b.print, "print", false, "")
	f.BoolVar(&b.take, "take", false, "")
	_, _ = f.MarkHidden("print"), f.MarkHidden("take")
	return b
}

// Build is the program clbuild. It returns the exit status.
func Build(ctx context.Context, args []string, std cli.Streams) int {
	return newBuilder(std).execute(ctx, args)
}

func (b *builder) run(ctx context.Context) (int, error) {
	switch {
	case b.print:
		config, err := readWithFence()
		if err != nil {
			return 0, err
		}
		return cli.StatusDone, json.NewEncoder(b.Out).Encode(config)
	case b.take:
		return cli.StatusDone, b.receive(ctx)
	case b.undo:
		return cli.StatusDone, b.putBack(ctx)
	case b.cmd.Flags().Changed("import"):
		return cli.StatusDone, b.adopt(ctx)
	}
	return b.spread(ctx)
}

// putBack restores what was replaced last.
func (b *builder) putBack(ctx context.Context) error {
	archive, err := build.Undo(ctx, "/")
	if err != nil {
		return err
	}
	fmt.Fprintln(b.Out, "put back:", archive)
	added, err := build.Added("/", archive)
	for _, file := range added {
		fmt.Fprintf(b.Err, "%s: %s did not exist before, and stays; to remove it: rm %[2]s\n", Clbuild, file)
	}
	return errors.Join(err, b.reread(ctx))
}

// maxConfig is how many bytes a configuration may have on its way.
const maxConfig = 8 << 20

// receive makes the configuration on standard input that of this node.
func (b *builder) receive(ctx context.Context) error {
	var config build.Config
	if err := json.NewDecoder(io.LimitReader(b.In, maxConfig)).Decode(&config); err != nil {
		return fmt.Errorf("no configuration on standard input: %w", err)
	}
	if _, err := config.Write(ctx, "/"); err != nil {
		return err
	}
	return b.reread(ctx)
}

// reread publishes the new files, and has the daemon of this node apply the table, if one runs.
func (b *builder) reread(ctx context.Context) error {
	child.Republish(ctx, libo2cb.New(libo2cb.Options{}))
	err := b.client.Reread(ctx)
	if errors.Is(err, clinit.ErrNoDaemon) {
		return nil
	}
	return err
}
