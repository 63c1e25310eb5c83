// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
)

// o2cb is one call of the program under the name o2cb.
type o2cb struct {
	front.Env
	program string // the prefix of messages
	verb    Command
	args    []string // the arguments after the verb

	options, verbOptions []string // as typed before and after the verb, for suggested commands
}

// Command is one command of the C program o2cb.
type Command struct {
	Name  string
	Usage string
	Help  string
	run   func(*o2cb, context.Context) error

	// operands is the exact number of operands. 0 allows any number: the listing commands ignore
	// extra operands, as in the C program.
	operands int
}

// Commands returns all commands, in the order of the C program's usage.
func Commands() []Command {
	return []Command{
		{"add-cluster", "<clustername>",
			"Add a cluster to the config file.", (*o2cb).addCluster, 1},
		{"remove-cluster", "<clustername>",
			"Remove a cluster and its nodes from the config file.", (*o2cb).removeCluster, 1},
		{"add-node", "[--ip <ip>] [--port <port>] [--number <num>] <clustername> <nodename>",
			"Add a node to a cluster in the config file.", (*o2cb).addNode, 2},
		{"remove-node", "<clustername> <nodename>",
			"Remove a node from a cluster in the config file.", (*o2cb).removeNode, 2},
		{"add-heartbeat", "<clustername> <uuid>|<device>",
			"Add a heartbeat region to a cluster in the config file.", (*o2cb).addHeartbeat, 2},
		{"remove-heartbeat", "<clustername> <uuid>|<device>",
			"Remove a heartbeat region from the config file.", (*o2cb).removeHeartbeat, 2},
		{"heartbeat-mode", "<clustername> global|local",
			"Set the heartbeat mode of a cluster in the config file.", (*o2cb).heartbeatMode, 2},
		{"list-clusters", "",
			"List the clusters of the config file.", (*o2cb).listClusters, 0},
		{"list-cluster", "[--oneline] <clustername>",
			"List a cluster, its nodes and its regions.", (*o2cb).listObjects, 0},
		{"list-nodes", "[--oneline] <clustername>",
			"List the nodes of a cluster in the config file.", (*o2cb).listObjects, 0},
		{"list-heartbeats", "[--oneline] <clustername>",
			"List the heartbeat regions of a cluster.", (*o2cb).listObjects, 0},
		{"register-cluster", "<clustername>",
			"Register the cluster of the config file with the kernel.", (*o2cb).registerCluster, 1},
		{"unregister-cluster", "<clustername>",
			"Remove the cluster from the kernel.", (*o2cb).unregisterCluster, 1},
		{"start-heartbeat", "<clustername>",
			"Start the global heartbeat.", (*o2cb).startHeartbeat, 1},
		{"stop-heartbeat", "<clustername>",
			"Stop the global heartbeat.", (*o2cb).stopHeartbeat, 1},
		{"cluster-status", "[<clustername>]",
			"Exit with 0 when the cluster is online, otherwise with 1.", (*o2cb).clusterStatus, 0},
	}
}

// errO2CBUsage means that the arguments of a verb are missing or wrong.
var errO2CBUsage = errors.New("wrong usage")

// RunO2CB runs the program o2cb, and returns the exit status, 0 or 1.
func RunO2CB(ctx context.Context, args []string, std cli.Streams) int {
	o := &o2cb{
		program: filepath.Base(args[0]),
		Env:     front.Env{Std: std, Root: "/", Config: libo2cb.DefaultConfig, LocalNode: os.Getenv("O2CB_NODE")},
	}
	done, err := o.parse(args[1:])
	if err != nil {
		return cli.Refuse(std.Err, o.program, err.Error(), 1)
	}
	if done {
		return 0
	}
	if o.verb.Name != "add-node" { // add-node parses its own options first
		err = o.setOperands(o.args)
	}
	if err == nil {
		err = o.AdviseForImage(o.verb.run(o, ctx), runOnMachine)
	}
	var silent cli.SilentError
	switch {
	case err == nil:
		o.Finish(ctx)
		return 0
	case errors.As(err, &silent):
		return silent.Status
	case o.swapped() != "":
		return cli.Refuse(std.Err, o.program, "the cluster's name comes first; type: "+o.swapped(), 1)
	case errors.Is(err, errO2CBUsage):
		if err != errO2CBUsage {
			cli.Refuse(std.Err, o.program, err.Error(), 1)
		}
		return cli.Refuse(std.Err, o.program, strings.TrimSpace("usage: "+o.verb.Name+" "+o.verb.Usage), 1)
	}
	return cli.Refuse(std.Err, o.program, err.Error(), 1)
}

// parse parses the options before the verb, and looks up the verb. done is true after --help and
// --version.
func (o *o2cb) parse(args []string) (done bool, err error) {
	options, operands, err := getopt.Parse(args, "+hvV", map[string]bool{
		"config-file": true, "help": false, "verbose": false, "version": false, "root": true, "local-node": true,
	})
	if err != nil {
		return false, fmt.Errorf("%w; see %s --help", err, o.program)
	}
	var help, showVersion bool
	for _, each := range options {
		switch each.Name {
		case "h", "help":
			help = true
		case "V", "version":
			showVersion = true
		case "v", "verbose":
			o.Verbose = true
		case "config-file":
			o.Config = each.Value
		case "root":
			o.Root = each.Value
		case "local-node":
			o.LocalNode = each.Value
		}
	}
	switch {
	case showVersion:
		_, err := fmt.Fprintf(o.Std.Out, "%s %s\n", o.program, cli.Version())
		return true, err
	case help:
		o.printUsage(o.Std.Out)
		return true, nil
	case len(operands) == 0:
		return false, fmt.Errorf("no command given; see %s --help", o.program)
	}
	o.args, o.options = operands[1:], args[:len(args)-len(operands)]
	var known []string
	for _, verb := range Commands() {
		if verb.Name == operands[0] {
			o.verb = verb
			o.say("Using config file '%s'", o.file())
			return false, nil
		}
		known = append(known, verb.Name)
	}
	if line := otherProgram(operands); line != "" {
		return false, fmt.Errorf("unknown command '%s'; type: %s", operands[0], line)
	}
	if says := cli.Meant(o.program, operands, known); cli.CanSuggest(operands, known) {
		return false, fmt.Errorf("unknown command '%s'; %s", operands[0], says)
	}
	return false, fmt.Errorf("unknown command '%s'; see %s --help", operands[0], o.program)
}

func (o *o2cb) printUsage(w io.Writer) {
	fmt.Fprintf(w, "usage: %s [--config-file=path] [-h|--help] [-v|--verbose] [-V|--version]\n"+
		"       COMMAND [ARGS]\n\nThe commands are:\n", o.program)
	var rows [][2]string
	for _, verb := range Commands() {
		rows = append(rows, [2]string{verb.Name, verb.Help})
	}
	fmt.Fprintf(w, "%s\nThese commands edit cluster.conf. To start and watch a cluster: o2cb_ctl --help\n",
		cli.Table(rows))
}

// say prints a message on standard error if -v was given.
func (o *o2cb) say(format string, args ...any) {
	if o.Verbose {
		fmt.Fprintf(o.Std.Err, format+"\n", args...)
	}
}

func (o *o2cb) file() string { return o.Path(o.Config) }

// setOperands stores the operands of the verb, trimmed as in the C program. It refuses extra
// operands: "remove-cluster web b" must not remove the cluster when the user meant node b.
func (o *o2cb) setOperands(operands []string) error {
	o.args = operands
	switch takes := o.verb.operands; {
	case takes == 0:
		return nil
	case len(operands) < takes:
		return errO2CBUsage
	case len(operands) > takes:
		return fmt.Errorf("%w: %s does not take '%s'", errO2CBUsage, o.verb.Name, operands[takes])
	}
	for i, text := range operands {
		o.args[i] = strings.TrimSpace(text)
	}
	return nil
}

// load reads the configuration; see [loadLikeC].
func (o *o2cb) load() (*conf.File, error) {
	f, err := loadLikeC(o.file())
	if err != nil {
		return nil, fmt.Errorf("%w, while loading cluster configuration file '%s'", err, o.file())
	}
	return f, nil
}

// loadCluster returns a cluster that the configuration must have.
func (o *o2cb) loadCluster(name string) (*cluster.Cluster, error) {
	f, err := o.load()
	if err != nil {
		return nil, err
	}
	if c := f.Cluster(name); c != nil {
		return c, nil
	}
	return nil, o.unknownCluster(name)
}

// edit changes the configuration atomically, with the file locked.
func (o *o2cb) edit(ctx context.Context, change func(*conf.File) error) error {
	if _, err := o.load(); err != nil {
		return err
	}
	return o.explain(editFile(ctx, &o.Env, o.program, change))
}

// explain rewords a refused edit to match the message of the C program.
func (o *o2cb) explain(err error) error {
	var e *conf.EditError
	if !errors.As(err, &e) {
		return err
	}
	switch {
	case errors.Is(err, conf.ErrUnknownCluster):
		return o.unknownCluster(o.args[0])
	case errors.Is(err, conf.ErrUnknownNode):
		return fmt.Errorf("unknown node '%s'", e.Object)
	case errors.Is(err, conf.ErrUnknownRegion):
		return fmt.Errorf("unknown heartbeat region '%s'", e.Object)
	case errors.Is(err, conf.ErrClusterExists):
		return fmt.Errorf("cluster '%s' already exists", e.Object)
	case errors.Is(err, conf.ErrNodeExists):
		return fmt.Errorf("node '%s' already exists; to change it type: o2cb_ctl%s -H -t node -n %s -a ip_address=ADDRESS",
			e.Object, fileFlags(&o.Env, "--config"), e.Object)
	case errors.Is(err, conf.ErrRegionExists):
		return fmt.Errorf("heartbeat region '%s' already exists", e.Object)
	}
	return err
}

// unknownCluster returns the error for a cluster that is not in the file, with a suggestion.
func (o *o2cb) unknownCluster(name string) error {
	known, _ := o.Clusters()
	if near := textfile.Nearest(name, known); near != "" {
		return fmt.Errorf("unknown cluster '%s'; did you mean '%s'?", name, near)
	}
	if len(known) == 0 {
		return fmt.Errorf("unknown cluster '%s'; to add it type: o2cb%s add-cluster %s",
			name, fileFlags(&o.Env, "--config-file"), name)
	}
	return fmt.Errorf("unknown cluster '%s'; %s has %s", name, o.file(), strings.Join(known, ", "))
}
