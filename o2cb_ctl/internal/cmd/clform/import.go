// SPDX-License-Identifier: Apache-2.0

package clform

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/migrate"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// adopt takes over what clinit can use of another cluster manager's file, and lists the rest.
func (b *builder) adopt(ctx context.Context) error {
	text, err := textfile.Text(b.imported, migrate.MaxSize)
	if err != nil {
		return err
	}
	r, err := migrate.ReadHere(b.imported, text, networks())
	if err != nil {
		return fmt.Errorf("%s: %w", b.imported, err)
	}
	fmt.Fprintf(b.Out, "%s is a file of %s\n", b.imported, r.System)
	if len(r.NFS) > 0 {
		b.list("hanfs runs its NFS server. These commands take it over, and say what they leave out", nfsCommands(b.imported, r))
		return nil
	}
	b.list("for "+build.TableFile, r.Table)
	if len(r.Known) > 0 {
		b.list("for the settings of O2CB", []string{settings.KnownConnections + "=" + strings.Join(r.Known, " ")})
	}
	if len(r.Left) > 0 {
		fmt.Fprintln(b.Out, "not taken over:")
		w := tabwriter.NewWriter(b.Out, 0, 0, 2, ' ', 0)
		for _, l := range r.Left {
			fmt.Fprintf(w, "  %s\t%s\t%s\n", l.Where, l.What, l.Why)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if len(r.Table) == 0 && len(r.Known) == 0 {
		return nil
	}
	if err := b.agree(ctx, "write this into the table and the settings of this node?"); err != nil {
		return err
	}
	return b.add(ctx, r)
}

// nfsCommands returns what takes over a package with an NFS server.
func nfsCommands(file string, r *migrate.Result) []string {
	name := "nfs" // the settings of an old package do not have its name
	for _, line := range r.Table {
		if group, is := strings.CutPrefix(line, ":::cluster:"); is {
			name = group
		}
	}
	return []string{"o2cb_ctl hanfs import " + file + " > /etc/hanfs/" + name + ".conf", "o2cb_ctl hanfs import --table " + file + " >> " + build.TableFile}
}

// networks returns those that this machine is in.
func networks() []migrate.Network {
	links, err := net.Interfaces()
	if err != nil {
		return nil // the addresses are listed then, with what to write
	}
	var all []migrate.Network
	for _, link := range links {
		addresses, _ := link.Addrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && !p.Addr().IsLoopback() {
				all = append(all, migrate.Network{Prefix: p, Interface: link.Name})
			}
		}
	}
	return all
}

func (b *builder) list(title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	fmt.Fprintln(b.Out, title+":")
	for _, line := range lines {
		fmt.Fprintln(b.Out, " ", line)
	}
}

// add writes what was taken into the configuration of this node.
func (b *builder) add(ctx context.Context, r *migrate.Result) error {
	config, err := build.Read("/")
	if err != nil {
		return err
	}
	config.Add(r.Table, r.Known)
	if info, err := os.Stat(b.imported); err == nil && info.Mode()&0o004 == 0 && len(r.Table) > 0 {
		fmt.Fprintf(b.Out, "%s is private, so %s will be private too\n", b.imported, build.TableFile)
		config.TableAccess = build.Private
	}
	archive, err := config.Write(ctx, "/")
	if err != nil {
		return err
	}
	if archive == "" {
		_, err = fmt.Fprintln(b.Out, "all of it was there")
		return err
	}
	fmt.Fprintln(b.Out, "written; clbuild --undo takes it back")
	return b.reload(ctx)
}
