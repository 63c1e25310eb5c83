// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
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
		config, err := readAll()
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

// errDifferent is that somebody does not want the nodes to be the same.
var errDifferent = errors.New("nothing was copied; clbuild --force does not ask")

// spread compares the nodes, and copies what differs.
func (b *builder) spread(ctx context.Context) (int, error) {
	if err := needCluster(); err != nil {
		return 0, err
	}
	config, err := readAll()
	if err != nil {
		return 0, err
	}
	findings := config.Check()
	for _, f := range findings {
		fmt.Fprintln(b.Err, f)
	}
	if len(findings.Errors()) > 0 {
		return 0, errors.New("the configuration of this node has errors, and is copied nowhere")
	}
	if err := checkFence(config); err != nil {
		return 0, err
	}
	nodes, err := b.others(ctx, config)
	if err != nil {
		return 0, err
	}
	different, manual, older := make([]bool, len(nodes)), make([]bool, len(nodes)), make([]bool, len(nodes))
	text := make([]bytes.Buffer, len(nodes))
	failed := b.each(nodes, func(i int, n cluster.Node) error {
		there, err := b.fetch(ctx, n)
		if older[i] = there.TableAccess == ""; older[i] && err == nil {
			there, err = b.withAccess(ctx, n, config, there)
		}
		if err != nil {
			return err
		}
		manual[i] = there.Manual
		if config.StorageFencing == "true" && there.StorageFencing == "" {
			fmt.Fprintf(&text[i], "%s: its older o2cb has no storage fencing, so %s is not copied; upgrade it, and run clbuild again\n", n.Name, settings.StorageFencing)
		}
		for _, d := range config.Differences(there, n.Name) {
			different[i] = true
			fmt.Fprintf(&text[i], "%s: %s differs\n", n.Name, d.Name)
			if slices.Contains(privateFiles(config), d.Name) {
				fmt.Fprintf(&text[i], "%s: %s is private here, so the copy will be private too\n", n.Name, d.Name)
			}
			if b.verbose {
				text[i].WriteString(d.Diff)
			}
		}
		explainFence(&text[i], n.Name, config, there)
		explainNFS(&text[i], n.Name, config, there)
		return nil
	})
	for i := range text {
		_, _ = text[i].WriteTo(b.Out)
	}
	if slices.Contains(different, true) {
		if err := b.agree(ctx, "copy the configuration of this node there?"); err != nil {
			return 0, err
		}
		failed += b.copy(ctx, config, nodes, different, older)
	}
	if failed > 0 {
		return cli.StatusRefused, nil
	}
	child.Republish(ctx, libo2cb.New(libo2cb.Options{}))
	fmt.Fprintln(b.Out, "all nodes have the same configuration")
	for i, n := range nodes {
		if manual[i] && !config.Manual {
			fmt.Fprintf(b.Out, "%s does not start the cluster at boot; to change that, type there: o2cb_ctl configure --no-start --enabled=true\n", n.Name)
		}
	}
	return cli.StatusDone, nil
}

// agree asks, unless --force has answered.
func (b *builder) agree(ctx context.Context, question string) error {
	switch {
	case b.force:
		return nil
	case !b.CanAsk():
		return errDifferent
	}
	return b.Ask(ctx, question, errDifferent)
}

func (b *builder) fetch(ctx context.Context, n cluster.Node) (build.Config, error) {
	var there build.Config
	text, err := b.remote(ctx, n, nil, Clbuild+" --print")
	if err == nil {
		err = json.Unmarshal(text, &there)
	}
	return there, err
}

// copy gives the configuration to those nodes that have another one.
func (b *builder) copy(ctx context.Context, config build.Config, nodes []cluster.Node, different, older []bool) (failed int) {
	text, err := json.Marshal(config)
	if err != nil {
		fmt.Fprintln(b.Err, err)
		return 1
	}
	return b.each(nodes, func(i int, n cluster.Node) error {
		if !different[i] {
			return nil
		}
		if older[i] {
			if err := b.restrict(ctx, n, config); err != nil {
				return err
			}
		}
		if _, err := b.remote(ctx, n, text, Clbuild+" --take"); err != nil {
			return err
		}
		there, err := b.fetch(ctx, n)
		if err != nil {
			return err
		}
		return checkCopied(config, there)
	})
}

// checkCopied returns an error if a node does not have the files that it was sent.
func checkCopied(sent, there build.Config) error {
	for _, d := range sent.Differences(there, "") {
		// An older node ignores the settings that it does not know.
		if d.Name != build.SettingsName {
			return fmt.Errorf("%s still differs after the copy; to see how: clbuild --verbose", d.Name)
		}
	}
	return nil
}

// readAll returns this node's configuration with its fence files and NFS packages.
func readAll() (build.Config, error) {
	config, err := build.Read("/")
	if err == nil {
		config.Fence, err = fencefile.Read("/")
	}
	if err == nil {
		err = config.ReadPackages("/")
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

// explainFence says which fence files of a node will be removed, or why they will stay different.
func explainFence(out io.Writer, node string, here, there build.Config) {
	switch {
	case there.Fence == nil && len(here.Fence.Files) > 0:
		fmt.Fprintf(out, "%s: its older o2cb cannot switch nodes off, so %s is not copied; upgrade it, and run clbuild again\n", node, fencefile.Dir)
	case there.Fence != nil && len(there.Fence.Files) > 0 && !here.Fence.Exists:
		fmt.Fprintf(out, "%s: it has %s, which this node lacks; to get the files, run clbuild there\n", node, fencefile.Dir)
	}
	for _, name := range here.Fence.Changes(there.Fence) {
		if _, found := here.Fence.Files[name]; !found {
			fmt.Fprintf(out, "%s: %s does not exist here, so it will be removed there\n", node, path.Join(fencefile.Dir, name))
		}
	}
}

// explainNFS says why the NFS packages of a node will stay different.
func explainNFS(out io.Writer, node string, here, there build.Config) {
	if there.NFS == nil && len(here.Packages()) > 0 {
		fmt.Fprintf(out, "%s: its older o2cb does not take the files in /etc/hanfs; copy them with scp -p, or upgrade it and run clbuild again\n", node)
	}
	for _, name := range slices.Sorted(maps.Keys(there.Packages())) {
		if _, found := (*here.NFS)[name]; !found {
			fmt.Fprintf(out, "%s: /etc/hanfs/%s.conf does not exist here, and stays there; copy it to this node, or remove it there when the package has stopped\n", node, name)
		}
	}
}
