// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// status prints how each disk and server is.
func (c *call) status(ctx context.Context, ids []string) (int, error) {
	r, err := (&clnbd.Client{Config: c.config}).Status(ctx)
	if err != nil {
		return 0, err
	}
	if len(ids) > 0 {
		wanted := func(id string) bool { return !slices.Contains(ids, id) }
		for _, id := range ids {
			if !slices.ContainsFunc(r.Disks, func(d clnbd.Disk) bool { return d.ID == id }) &&
				!slices.ContainsFunc(r.Servers, func(s clnbd.Server) bool { return s.ID == id }) {
				return 0, &clnbd.UnknownError{ID: id, File: "clnbd status"}
			}
		}
		r.Disks = slices.DeleteFunc(r.Disks, func(d clnbd.Disk) bool { return wanted(d.ID) })
		r.Servers = slices.DeleteFunc(r.Servers, func(s clnbd.Server) bool { return wanted(s.ID) })
	}
	err = cli.Show(c.Out, c.json, r, printReport)
	if slices.ContainsFunc(r.Disks, func(d clnbd.Disk) bool { return d.State != clnbd.Attached }) ||
		slices.ContainsFunc(r.Servers, clnbd.Server.Unwell) {
		return statusMissing, err
	}
	return cli.StatusDone, err
}

// printReport prints a report as text: a line for each, and below it what stands against it.
func printReport(out io.Writer, r clnbd.Report) error {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 8, 2, ' ', 0)
	notes := make([]string, 0, len(r.Disks)+len(r.Servers))
	for _, d := range r.Disks {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", d.ID, d.Device, d.State, cli.Size(d.Size), d.Identity, route(d))
		notes = append(notes, disk(d))
	}
	for _, s := range r.Servers {
		fmt.Fprintf(t, "%s\t%s\t%s\tport %d\t\t\n", s.ID, s.Resource, s.State, s.Port)
		notes = append(notes, note(s.Why)+note(s.DiskError)+note(s.Warning)+note(s.Exposed)+note(s.Outdated)+note(s.Untrusted))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for i, line := range strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n") {
		if i < len(notes) {
			fmt.Fprintf(out, "%s\n%s", strings.TrimRight(line, " "), notes[i])
		}
	}
	_, err := io.WriteString(out, note(strings.Join(r.Untrusted, "\n")))
	return err
}

// disk returns the lines below a disk's.
func disk(d clnbd.Disk) string {
	text := note(d.Why)
	if d.Stall > 0 {
		text += note(fmt.Sprintf("reads and writes have waited for %.0f s", d.Stall))
	}
	if d.FenceIn != nil {
		text += note(fmt.Sprintf("this node resets itself in %d s, unless all nodes wait", *d.FenceIn))
	}
	return text + note(d.Warning) + note(d.Outdated)
}

// route returns over which address a disk comes, and that the connection is encrypted.
func route(d clnbd.Disk) string {
	if d.Cipher == "" {
		return d.Route
	}
	return d.Route + " TLS"
}

func note(text string) string {
	if text == "" {
		return ""
	}
	return "  " + strings.ReplaceAll(text, "\n", "\n  ") + "\n"
}
