// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd/service"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

const (
	wordAdd    = "add"
	wordRemove = "remove"
)

// editFlags are the flags of add and remove.
type editFlags struct {
	provision.Options
	service []service.Option
}

// serviceFlags describe a service. All but --guest, --with and --prefer can be repeated.
var serviceFlags = [][2]string{
	{"unit", "`NAME` add: a systemd unit to run"},
	{"command", "`COMMAND` add: a server that stays in the foreground"},
	{"start", "`COMMAND` add: a command that starts the service and then exits"},
	{"stop", "`COMMAND` add: a command that stops it"},
	{"agent", "`AGENT` add: an OCF resource agent, with its parameters"},
	{"guest", "`FILE` add: the definition of a libvirt guest"},
	{"address", "`ADDRESS` add: an unused IP address that moves with the service"},
	{"check", "`CHECK` add: a URL, tcp:PORT or a command that shows that the service works"},
	{"test", "`COMMAND` add: a command that must succeed on a node before the service starts there"},
	{"volume", "`DIR` add: a mount point that it needs; default: all OCFS2 volumes of fstab"},
	{"disposable", "`DIR` add: a local folder whose data may be lost in a failover"},
	{"after", "`GROUP` add: start it after this group"},
	{"with", "`GROUP` add: run it on the node of this group"},
	{"only", "`NODES` add: the only nodes that may run it"},
	{"prefer", "`NODES` add: its preferred nodes"},
}

func (e *editFlags) add(f *pflag.FlagSet) {
	for _, flag := range serviceFlags {
		f.Func(flag[0], flag[1], func(value string) error {
			e.service = append(e.service, service.Option{Name: flag[0], Value: value})
			return nil
		})
	}
	f.BoolFunc("nfs", "add: the NFS package /etc/hanfs/NAME.conf", func(value string) error {
		if value != "true" {
			return errors.New("it takes no value")
		}
		e.service = append(e.service, service.Option{Name: "nfs", Value: value})
		return nil
	})
	f.BoolVar(&e.DryRun, "dry-run", false, "add, remove: print the plan with its lines, and do nothing")
	f.BoolVarP(&e.Yes, "yes", "y", false, "add, remove, drain: do not ask")
	f.StringVar(&e.SSH, "ssh", "ssh", "`COMMAND` add, remove: how to reach the other nodes")
}

// isEdit reports whether the call is an add or a remove, which edit the table. Both words can also name a
// group of an older table, or a level of the group that has this host's name. If such a group exists, only a
// flag of add or remove makes the word a verb.
func (c *call) isEdit(verb string) (bool, error) {
	confirmsEdit := c.edit.Yes && verb != "drain"
	hasEditFlags := len(c.edit.service) > 0 ||
		slices.ContainsFunc([]string{"dry-run", "ssh"}, c.cmd.Flags().Changed) ||
		confirmsEdit
	controlsDaemon := c.daemon || c.kill
	isVerb := (verb == wordAdd || verb == wordRemove) && !controlsDaemon
	otherDaemon := c.config.Table != "" || c.config.Socket != "" || c.config.Dir != ""
	switch {
	case hasEditFlags && !isVerb:
		return false, cli.BadUsage(errors.New("these flags are for add and remove: clinit add NAME --unit UNIT"))
	case hasEditFlags && otherDaemon:
		return false, cli.BadUsage(errors.New(verb + " changes /etc/cltab on all nodes: omit --cltab, --socket and --dir"))
	case hasEditFlags || !isVerb || otherDaemon:
		return hasEditFlags, nil
	}
	// No flag decides. The word is a verb unless "clinit [GROUP] LEVEL" would name an existing group.
	group := verb
	if len(c.args) == 1 {
		group, _ = os.Hostname() // without it, no group has the name
	}
	report, _ := clinit.ReadReport(c.config) // the daemon may use an earlier table
	_, known := machine.GroupOf(&report, group)
	return !known && len(c.lines(group)) == 0, nil
}

// editTable carries out add or remove.
func (c *call) editTable(ctx context.Context, verb string) error {
	if len(c.args) != 2 {
		return cli.BadUsage(fmt.Errorf("%s takes one name; put a command with spaces in quotes, as in: clinit add site --command 'server --port 80'", verb))
	}
	ctx, stop := cli.CatchSignals(ctx)
	defer stop()
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	name, manager := c.args[1], libo2cb.New(libo2cb.Options{SkipLocks: true})
	c.edit.Std, c.edit.JSON = c.Streams, c.json
	var err error
	switch {
	case verb == wordRemove && len(c.edit.service) > 0:
		return cli.BadUsage(errors.New("remove takes the whole group: omit --" + c.edit.service[0].Name))
	case verb == wordRemove:
		err = clinitadd.Remove(ctx, c.edit.Options, manager, name)
	case isReservedName(name):
		return cli.BadUsage(errors.New(name + " is a verb of clinit: give the service another name"))
	default:
		err = clinitadd.Add(ctx, c.edit.Options, manager, service.Spec{Name: name, Options: c.edit.service})
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%s was interrupted (%w); to complete it, type the same command again", verb, ctx.Err())
	}
	return err
}

// isReservedName reports whether name is one of the verbs that a new group must not have as its name.
func isReservedName(name string) bool {
	_, isClusterVerb := clusterVerbs[name]
	return isClusterVerb || slices.Contains([]string{wordAdd, wordRemove, wordStatus, wordRestart, "check"}, name)
}

// checkReport is what clinit check --json prints. The findings are those of o2cb_ctl check.
type checkReport struct {
	Errors   int           `json:"errors"`
	Warnings int           `json:"warnings"`
	Findings conf.Findings `json:"findings"`
	Groups   []string      `json:"groups"`
}

// check prints all findings in a table.
func (c *call) check(ctx context.Context, files []string) (int, error) {
	if len(files) > 1 {
		return 0, cli.BadUsage(errors.New("check takes one file"))
	}
	name := cmp.Or(c.config.Table, cltab.DefaultPath)
	if len(files) == 1 {
		name = files[0]
	}
	table, findings, err := cli.Load(c.Streams, name, cltab.MaxSize, cltab.Load, cltab.Parse)
	if errors.Is(err, fs.ErrNotExist) && name == cltab.DefaultPath {
		return 0, fmt.Errorf("%w; clinit add creates it with your first service", err)
	}
	if err != nil {
		return 0, err
	}
	findings = append(findings, clinit.Check(ctx, table)...)
	r := checkReport{len(findings.Errors()), len(findings.Warnings()),
		append(conf.Findings{}, findings...), append([]string{}, table.Groups()...)}
	err = cli.Show(c.Out, c.json, r, func(w io.Writer, r checkReport) error {
		return cli.PrintChecked(w, name, findings, r.Errors, r.Warnings,
			cli.Plural(len(r.Groups), "group"), cli.Plural(countLines(table), "line"))
	})
	if r.Errors > 0 {
		return cli.StatusRefused, err
	}
	return cli.StatusDone, err
}

// countLines counts a resource agent or a guest once, although it has several lines.
func countLines(table *cltab.Table) (n int) {
	for _, l := range table.Lines {
		if l.Agent() == "" && l.GuestAction() == "" || !l.Generated() {
			n++
		}
	}
	return n
}
