// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// report is what clinit check --json prints. The findings are those of o2cb_ctl check.
type report struct {
	Errors   int           `json:"errors"`
	Warnings int           `json:"warnings"`
	Findings conf.Findings `json:"findings"`
	Groups   []string      `json:"groups"`
}

// check prints all mistakes of a table.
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
	r := report{len(findings.Errors()), len(findings.Warnings()), append(conf.Findings{}, findings...), append([]string{}, table.Groups()...)}
	err = cli.Show(c.Out, c.json, r, func(w io.Writer, r report) error {
		return cli.PrintChecked(w, name, findings, r.Errors, r.Warnings, cli.Plural(len(r.Groups), "group"), cli.Plural(countLines(table), "line"))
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
