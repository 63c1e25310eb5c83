// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// builder is one call of clbuild.
type builder struct {
	*call
	verbose, yes, dryRun, undo bool
	print, examine, take       bool
	imported                   string
}

func newBuilder(std cli.Streams) *builder {
	b := &builder{}
	b.call = newCall(std, &cobra.Command{
		Use: Clbuild,
		Long: "clbuild checks this node's cluster.conf, cltab, guests, NFS packages, fence files and settings on all nodes. " +
			"It says which groups restart, and asks. Then it copies the files, and reloads them on all nodes.",
		Annotations: map[string]string{
			cli.Forms: "clbuild  check, ask, copy and reload",
			cli.Statuses: `
0  all nodes have the same
1  they do not, or a node has an error or was not reached
2  wrong command line`,
		},
	}, b.run)
	f := b.cmd.Flags()
	f.BoolVarP(&b.verbose, "verbose", "v", false, "show the differences line by line")
	f.BoolVar(&b.dryRun, "dry-run", false, "show what would happen, and change nothing")
	f.BoolVarP(&b.yes, "yes", "y", false, "do not ask")
	f.BoolVar(&b.force, "force", false, "do not ask, and continue if a node has errors")
	f.BoolVar(&b.undo, "undo", false, "restore on this node what was replaced last")
	f.StringVar(&b.imported, "import", "", "`FILE` take what clinit can use from another cluster manager's file")
	// For the other nodes:
	f.BoolVar(&b.print, "print", false, "")
	f.BoolVar(&b.take, "take", false, "")
	f.BoolVar(&b.examine, "examine", false, "")
	_, _, _ = f.MarkHidden("print"), f.MarkHidden("take"), f.MarkHidden("examine")
	return b
}

// Build is the program clbuild. It returns the exit status.
func Build(ctx context.Context, args []string, std cli.Streams) int {
	return newBuilder(std).execute(ctx, args)
}

func (b *builder) run(ctx context.Context) (int, error) {
	switch {
	case b.dryRun && (b.undo || b.take || b.cmd.Flags().Changed("import")):
		return 0, cli.BadUsage(errors.New("--dry-run does not go with --undo or --import"))
	case b.print:
		config, err := readAll()
		if err != nil {
			return 0, err
		}
		return cli.StatusDone, json.NewEncoder(b.Out).Encode(config)
	case b.take, b.examine:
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
	return errors.Join(err, b.reload(ctx))
}

// maxConfig is how many bytes a configuration may have on its way.
const maxConfig = 8 << 20

// receive checks the configuration on standard input, or makes it that of this node.
func (b *builder) receive(ctx context.Context) error {
	var config build.Config
	if err := json.NewDecoder(io.LimitReader(b.In, maxConfig)).Decode(&config); err != nil {
		return fmt.Errorf("no configuration on standard input: %w", err)
	}
	if b.examine {
		check, err := machine.Local().CheckConfig(ctx, config)
		if err != nil {
			return err
		}
		return json.NewEncoder(b.Out).Encode(check)
	}
	if _, err := config.Write(ctx, "/"); err != nil {
		return err
	}
	return b.reload(ctx)
}

// reload publishes the files of this node, and has systemd, clinit and the NFS servers use them.
func (b *builder) reload(ctx context.Context) error {
	child.Republish(ctx, libo2cb.New(libo2cb.Options{}))
	return machine.Local().UseTable(ctx, machine.Clinit{})
}

// errDifferent means that the user has not agreed.
var errDifferent = errors.New("nothing was changed; clbuild --yes does not ask")

// agree asks, unless --yes or --force has answered.
func (b *builder) agree(ctx context.Context, question string) error {
	switch {
	case b.force, b.yes:
		return nil
	case !b.CanAsk():
		return errDifferent
	}
	return b.Ask(ctx, question, errDifferent)
}

// readAll returns this node's configuration with its fence files, definitions and NFS packages.
func readAll() (build.Config, error) {
	config, err := build.Read("/")
	if err == nil {
		config.Fence, err = fencefile.Read("/")
	}
	if err == nil {
		err = errors.Join(config.ReadPackages("/"), config.ReadDefinitions("/"))
	}
	return config, err
}

// checkFence returns the errors in the nodes' fence files.
func checkFence(config build.Config) error {
	nodes, err := config.Nodes()
	if err != nil {
		return err
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return fencefile.Check("/", names)
}
