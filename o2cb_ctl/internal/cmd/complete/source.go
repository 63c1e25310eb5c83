// SPDX-License-Identifier: Apache-2.0

package complete

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// completionTime limits how long Tab waits, for example for a configuration on a dead file server.
const completionTime = time.Second

// inventory has the facts from which sources make their candidates. What cannot be read is left empty,
// because a user who presses Tab does not want to see an error.
type inventory struct {
	root         string
	file, kernel []*cluster.Cluster         // the clusters of cluster.conf and of the kernel
	args         []string                   // the arguments before the one to complete
	locks        func() map[string][]string // reads the names of locks by domain, only when a source needs them
}

// source returns the candidates for a word. A candidate may be followed by a tab and its description.
type source func(inventory) []cobra.Completion

// inventoryOf reads the clusters of the file and of the kernel at the same time. It needs no privileges. A
// result that does not arrive within completionTime is left out.
func inventoryOf(ctx context.Context, env *front.Env) inventory {
	ctx, cancel := context.WithTimeout(ctx, completionTime)
	defer cancel()
	kernel, file := make(chan []*cluster.Cluster, 1), make(chan []*cluster.Cluster, 1)
	go func() { kernel <- registered(env) }()
	go func() { file <- configured(ctx, env) }()
	inv := inventory{root: env.Root, locks: func() map[string][]string { return lockNames(env) }}
	for range 2 {
		select {
		case inv.kernel = <-kernel:
		case inv.file = <-file:
		case <-ctx.Done():
			return inv
		}
	}
	return inv
}

// registered returns the kernel's cluster, if there is one to be read.
func registered(env *front.Env) []*cluster.Cluster {
	c, err := env.Manager(true).Registered()
	if err != nil || c == nil {
		return nil
	}
	return []*cluster.Cluster{c}
}

// configured returns the clusters of the file, as far as it can be read.
func configured(ctx context.Context, env *front.Env) []*cluster.Cluster {
	name := env.Path(env.Config)
	text, err := front.ReadUntil(ctx, func() (io.ReadCloser, error) { return os.Open(name) })
	if err != nil {
		return nil
	}
	f, _ := conf.Parse(name, text)
	return f.Clusters()
}

// offer collects candidates. It drops names that are not safe, and keeps only the first of equal names.
type offer struct {
	seen map[string]bool
	list []cobra.Completion
}

func (o *offer) add(name, what string) {
	if o.seen == nil {
		o.seen = map[string]bool{}
	}
	if o.seen[name] || !isShellSafe(name) {
		return
	}
	o.seen[name] = true
	o.list = append(o.list, cobra.CompletionWithDesc(name, what))
}

// isShellSafe reports whether a name has no character that is special to a shell. A name in a file can be any
// text, and completion scripts have been known to expand their candidates.
func isShellSafe(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool {
		isLower, isUpper := 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z'
		return !isLower && !isUpper && !strings.ContainsRune("-_./+=0123456789", r)
	})
}

// clusters are the names of the clusters.
func clusters(inv inventory) []cobra.Completion {
	var o offer
	for _, c := range inv.kernel {
		o.add(c.Name, "cluster in the kernel")
	}
	for _, c := range inv.file {
		o.add(c.Name, "cluster with "+cli.Plural(len(c.Nodes), "node"))
	}
	return o.list
}

// nodes are the names of the nodes of all clusters.
func nodes(inv inventory) []cobra.Completion {
	var o offer
	for _, c := range slices.Concat(inv.file, inv.kernel) {
		for _, n := range c.Nodes {
			o.add(n.Name, fmt.Sprintf("node %d of cluster %s, %s", n.Number, c.Name, n.Address))
		}
	}
	return o.list
}

// inCluster limits a source to one cluster.
func inCluster(name string, from source) source {
	other := func(c *cluster.Cluster) bool { return c.Name != name }
	return func(inv inventory) []cobra.Completion {
		inv.file = slices.DeleteFunc(slices.Clone(inv.file), other)
		inv.kernel = slices.DeleteFunc(slices.Clone(inv.kernel), other)
		return from(inv)
	}
}

// lockNames returns the locks that this node knows, by domain. It gives up soon, because the user has pressed Tab.
func lockNames(env *front.Env) map[string][]string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	all, err := env.Manager(true).LockNames(ctx)
	if err != nil {
		return nil
	}
	return all
}

// lockDomains are the lock domains that this node has joined.
func lockDomains(inv inventory) []cobra.Completion {
	var o offer
	for _, name := range slices.Sorted(maps.Keys(inv.locks())) {
		if name != peers.DomainName {
			o.add(name, "lock domain")
		}
	}
	return o.list
}

// lockResources are the locks of the domain that the first argument names.
func lockResources(inv inventory) []cobra.Completion {
	var o offer
	if len(inv.args) > 0 {
		for _, name := range inv.locks()[inv.args[0]] {
			o.add(name, "lock of domain "+inv.args[0])
		}
	}
	return o.list
}

// regions are the UUIDs of the heartbeat regions: those that run and those that the
// file names.
func regions(inv inventory) []cobra.Completion {
	var o offer
	for _, r := range inv.running() {
		o.add(r.Name, "region on "+r.Device)
	}
	for _, c := range inv.file {
		for _, r := range c.Regions {
			o.add(r.Name, "region of cluster "+c.Name)
		}
	}
	return o.list
}

// runningRegions are the UUIDs and the devices of the heartbeat regions that run.
func runningRegions(inv inventory) []cobra.Completion {
	var o offer
	for _, r := range inv.running() {
		o.add(r.Name, "region on "+r.Device)
		if r.Device != "" {
			o.add("/dev/"+r.Device, "region "+r.Name)
		}
	}
	return o.list
}

func (inv inventory) running() []cluster.Region {
	var all []cluster.Region
	for _, c := range inv.kernel {
		all = append(all, c.Regions...)
	}
	return all
}

// devices are the block devices that have a medium, by the name that people use.
// No disk is read for them: that needs root, and a disk may not answer.
func devices(inv inventory) []cobra.Completion {
	var o offer
	all, _ := blockdev.List(inv.root)
	for _, d := range all {
		if d.Attribute("size") == "0" {
			continue
		}
		if mapped := d.MapperName(); mapped != "" {
			o.add("/dev/mapper/"+mapped, "block device "+d.Name())
			continue
		}
		// sysfs writes "!" for the "/" of names like cciss/c0d0.
		o.add("/dev/"+strings.ReplaceAll(d.Name(), "!", "/"), "block device")
	}
	return o.list
}

// combine returns a source that combines several sources.
func combine(sources ...source) source {
	return func(inv inventory) []cobra.Completion {
		var all []cobra.Completion
		for _, s := range sources {
			all = append(all, s(inv)...)
		}
		return all
	}
}

// words returns a source of fixed candidates.
func words(list ...cobra.Completion) source {
	return func(inventory) []cobra.Completion { return list }
}

// operandSource returns the source for a word of a form. A word in capitals is a placeholder. Any other is a
// verb, or several with | between them, and gets the description help.
func operandSource(word, help string, operands []string, flags *pflag.FlagSet) source {
	switch word {
	case "GROUP":
		return withTimeLimit(func() []cobra.Completion { return groupNames(flags) })
	case "LEVEL":
		group, _ := os.Hostname()
		if len(operands) > 0 {
			group = operands[len(operands)-1]
		}
		return withTimeLimit(func() []cobra.Completion { return levels(flags, group) })
	case "NODE":
		return nodes
	case "PACKAGE":
		return withTimeLimit(packageNames)
	case "DISK", "ID":
		return withTimeLimit(func() []cobra.Completion { return diskNames(flags, word == "ID") })
	}
	if word == strings.ToUpper(word) {
		return words()
	}
	var verbs []cobra.Completion
	for verb := range strings.SplitSeq(word, "|") {
		verbs = append(verbs, cobra.CompletionWithDesc(verb, help))
	}
	return words(verbs...)
}

// withTimeLimit returns a source that calls read. It offers nothing if read takes longer than completionTime.
func withTimeLimit(read func() []cobra.Completion) source {
	return func(inventory) []cobra.Completion {
		list, _ := patience.AbandonAfter(context.Background(), completionTime, context.DeadlineExceeded,
			func() ([]cobra.Completion, error) { return read(), nil })
		return list
	}
}

// packageNames are the packages of hanfs that have settings.
func packageNames() []cobra.Completion {
	files, _ := filepath.Glob("/etc/hanfs/[^.]*.conf")
	for i, file := range files {
		files[i] = strings.TrimSuffix(filepath.Base(file), ".conf")
	}
	return files
}

// valueOf returns the value of a flag, or otherwise if the flag is empty or the program has no such flag.
func valueOf(flags *pflag.FlagSet, name, otherwise string) string {
	if f := flags.Lookup(name); f != nil && f.Value.String() != "" {
		return f.Value.String()
	}
	return otherwise
}

// groupNames are the groups of the table, and those that the daemon has.
func groupNames(flags *pflag.FlagSet) []cobra.Completion {
	var o offer
	if report, err := clinit.ReadReport(clinit.Config{Dir: valueOf(flags, "dir", "")}); err == nil {
		for _, g := range report.Groups {
			o.add(g.Name, strings.TrimSpace("group, "+g.Level+" "+string(g.State)))
		}
	}
	if table, _, err := cltab.Load(valueOf(flags, "cltab", cltab.DefaultPath)); err == nil {
		for _, name := range table.Groups() {
			o.add(name, "group")
		}
	}
	return o.list
}

// levels are the levels that the lines of a group name in clinit's table.
func levels(flags *pflag.FlagSet, group string) []cobra.Completion {
	table, _, err := cltab.Load(valueOf(flags, "cltab", cltab.DefaultPath))
	if err != nil || len(table.Group(group)) == 0 {
		return nil
	}
	var o offer
	for _, line := range table.Group(group) {
		names := line.Levels.Names()
		if !strings.Contains(string(line.Levels), ",") && strings.ContainsFunc(string(line.Levels), unicode.IsLetter) {
			names = names[:min(1, len(names))] // a word, and not a level for each of its letters
		}
		for _, name := range names {
			o.add(name, "level of group "+group)
		}
	}
	return o.list
}

// diskNames are the disks in clnbd's configuration and, with servers, its servers too.
func diskNames(flags *pflag.FlagSet, servers bool) []cobra.Completion {
	file, _, err := config.Load(valueOf(flags, "config", config.DefaultPath))
	if err != nil {
		return nil
	}
	var o offer
	for _, c := range file.Clients {
		o.add(c.ID, "disk "+c.Path()+" of "+strings.Join(c.Routes, ", "))
	}
	for _, s := range file.Servers {
		if servers {
			o.add(s.ID, "server of "+s.Resource)
		}
	}
	return o.list
}
