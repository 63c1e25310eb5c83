// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/hanfs"
)

// server describes an NFS server that moves between nodes. It has the values for its two files.
type server struct {
	name      string
	addresses []string // perhaps with /LENGTH and @INTERFACE
	exports   []string // DIRECTORY CLIENT(OPTIONS)…
	state     string   // the directory that records which clients hold locks
	v3        bool     // NFSv3 clients are served too
	namespace bool     // it has its own network namespace
	interval  string   // the seconds between two checks; empty for the default
	prefer    []string // the preferred nodes
}

// settings returns /etc/hanfs/NAME.conf.
func (s server) settings() string {
	var b strings.Builder
	b.WriteString("# The address that clients mount from. Each node needs its own address in the same network.\n")
	for _, a := range s.addresses {
		fmt.Fprintf(&b, "ADDRESS=%s\n", a)
	}
	b.WriteString(`
# A directory on OCFS2 and its clients, in the format of exports(5). With fsid=0 NFSv4 clients
# mount it as ADDRESS:/, and it is the only one.
# Mount the volume with sync,commit=1,barrier=1 on every node. Without sync, a power cut loses
# data that clients have written with fsync.
`)
	for _, e := range s.exports {
		quote := `"`
		if strings.Contains(e, quote) {
			quote = "'"
		}
		fmt.Fprintf(&b, "EXPORT=%s\n", quote+e+quote)
	}
	fmt.Fprintf(&b, `
# Where the nodes record which clients hold locks: a separate directory on OCFS2 that is not exported.
STATE=%s

# How long clients may take after a move to reclaim their locks, in seconds. Less than 60 is not safe.
GRACE=60

# With yes, NFSv3 clients are served too. Every move then takes the whole GRACE time.
NFSV3=%s
`, s.state, yesNo(s.v3))
	if s.namespace {
		b.WriteString("\n# A network namespace of its own, so that a node can serve several packages.\nNAMESPACE=yes\n")
	}
	if s.interval != "" {
		fmt.Fprintf(&b, "\n# How often the server is checked, in seconds.\nINTERVAL=%s\n", s.interval)
	}
	return b.String()
}

func yesNo(v bool) string {
	if v {
		return "yes"
	}
	return "no"
}

// table returns the lines of /etc/cltab.
func (s server) table() string {
	text := `# An NFS server on one node of the cluster: /etc/hanfs/NAME.conf.
NAME:check:test:test:hanfs check NAME
NAME:serve:run,:wait:hanfs start NAME
NAME:watch:run,:respawn:hanfs monitor NAME
NAME:leave:stop:wait:hanfs stop NAME
:::cluster:NAME
:::boot:NAME=run
`
	text = strings.ReplaceAll(text, "NAME", s.name)
	if len(s.prefer) > 0 {
		text += ":::prefer:" + s.name + "=" + strings.Join(s.prefer, ",") + "\n"
	}
	return text
}

// print prints the settings or, with table, the lines for /etc/cltab.
func (s server) print(w io.Writer, table bool) error {
	text := s.settings()
	if table {
		text = s.table()
	}
	_, err := io.WriteString(w, text)
	return err
}

// setName sets the name of the server to the first operand, if there is one, and checks that it is valid.
func (s *server) setName(args []string) error {
	if len(args) == 0 {
		return nil
	}
	s.name = args[0]
	_, err := hanfs.New(s.name, nil, nil)
	return err
}

func newHanfs() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hanfs",
		Short: "Settings for an NFS server that moves between nodes",
		Long: `hanfs prints the files that configure the program hanfs(8): /etc/hanfs/PACKAGE.conf, and
with --table the lines of /etc/cltab that make clinit(8) run it on one node of the
cluster.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("hanfs needs a command; see o2cb_ctl hanfs --help")
		},
	}
	cmd.AddCommand(newSample(), newImport(), newStalls())
	return cmd
}

func newSample() *cobra.Command {
	var table bool
	s := server{name: "nfs"}
	cmd := &cobra.Command{
		Use:   "sample [PACKAGE]",
		Short: "Print sample settings",
		Long: `sample prints the settings of an NFS server that moves between nodes, for
/etc/hanfs/PACKAGE.conf, or with --table its lines of /etc/cltab.

Exit status:
  0  printed
  1  the name or a value is not valid`,
		Example: `  o2cb_ctl hanfs sample > /etc/hanfs/nfs.conf
  o2cb_ctl hanfs sample --table >> /etc/cltab`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := s.setName(args); err != nil {
				return err
			}
			if s.namespace && !cmd.Flags().Changed("state") {
				s.state += "-" + s.name // each package on a node has its own
			}
			if err := s.readBack(table); err != nil {
				return err
			}
			return s.print(cmd.OutOrStdout(), table)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&table, "table", false, "print the lines of /etc/cltab")
	flags.StringArrayVar(&s.addresses, "address", []string{"192.0.2.8"}, "`address` of the server")
	flags.StringArrayVar(&s.exports, "export", []string{"/srv/data/home 192.0.2.0/24(rw,fsid=0)"},
		"`directory` and clients, in the format of exports(5)")
	flags.StringVar(&s.state, "state", "/srv/data/.hanfs", "`directory` on OCFS2 for the records of clients with locks")
	flags.BoolVar(&s.v3, "nfsv3", false, "serve NFSv3 clients too")
	flags.BoolVar(&s.namespace, "namespace", false, "let a node serve it beside other packages")
	flags.StringSliceVar(&s.prefer, "prefer", nil, "preferred `nodes`")
	return cmd
}
