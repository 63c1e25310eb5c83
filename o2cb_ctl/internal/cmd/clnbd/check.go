// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// findings is what clnbd check --json prints. The findings are those of o2cb_ctl check.
type findings struct {
	Errors   int           `json:"errors"`
	Warnings int           `json:"warnings"`
	Findings conf.Findings `json:"findings"`
	Clients  []string      `json:"clients"`
	Servers  []string      `json:"servers"`
}

// file returns the path of the configuration.
func (c *call) file() string { return cmp.Or(c.config.File, config.DefaultPath) }

// check prints all mistakes of a configuration.
func (c *call) check(files []string) (int, error) {
	if len(files) > 1 {
		return 0, cli.BadUsage(errors.New("check takes one file"))
	}
	name := c.file()
	if len(files) == 1 {
		name = files[0]
	}
	file, found, err := cli.Load(c.Streams, name, config.MaxSize, config.Load, config.Parse)
	if err != nil {
		return 0, err
	}
	if v := new(trust.Violation); name == config.DefaultPath && errors.As(trust.Check(name), &v) {
		found = append(found, conf.Finding{Pos: conf.Pos{File: name}, Severity: cluster.SeverityWarning, Code: config.CodeResource,
			Found: v.Problem(), Expected: trust.Rule, Mend: v.Fix()})
	}
	found = append(found, clnbd.CheckKeys(file)...)
	found = append(found, clnbd.CheckImages(file)...)
	if table, _, err := cltab.Load(cltab.DefaultPath); err == nil || errors.Is(err, fs.ErrNotExist) {
		if table == nil {
			table = &cltab.Table{}
		}
		found = append(found, checkGroups(file.Servers, table)...)
	}
	slices.SortStableFunc(found, func(a, b conf.Finding) int { return max(a.Line, a.Pos.Line) - max(b.Line, b.Pos.Line) })
	r := findings{len(found.Errors()), len(found.Warnings()), append(conf.Findings{}, found...), []string{}, []string{}}
	for _, client := range file.Clients {
		r.Clients = append(r.Clients, client.ID)
	}
	for _, server := range file.Servers {
		r.Servers = append(r.Servers, server.ID)
	}
	err = cli.Show(c.Out, c.json, r, func(w io.Writer, r findings) error {
		return cli.PrintChecked(w, name, found, r.Errors, r.Warnings, cli.Plural(len(r.Clients), "client"), cli.Plural(len(r.Servers), "server"))
	})
	if r.Errors > 0 {
		return cli.StatusRefused, err
	}
	return cli.StatusDone, err
}
