// SPDX-License-Identifier: Apache-2.0

// Package announce has the verb announce, which moves an IP address to this machine and tells the
// other machines of the network.
package announce

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit/address"
)

// New returns the verb announce.
func New() *cobra.Command {
	var take, drop, locate bool
	cmd := &cobra.Command{
		Use:   "announce ADDRESS[/LENGTH][@INTERFACE]",
		Short: "Tell the neighbours that an address is on this machine now",
		Long: `announce tells the machines of the network that an address has moved here, by ARP or
neighbour advertisements: five times at once and five times after 5 s. Without an
INTERFACE it is the one that has the address.

With --take, this machine first gets the address, unless another one answers for it. The
command returns when the address can be used. Without LENGTH and INTERFACE, it uses the
values of another address in the same network. --locate prints what it would use.

Exit status:
  0  done
  1  failure`,
		Example: `  o2cb_ctl announce 192.0.2.9
  o2cb_ctl announce --take 192.0.2.9/24@eth0`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			find := address.Find
			if take || locate {
				find = address.Locate
			}
			prefix, link, err := find(args[0])
			if errors.Is(err, address.ErrNotHere) && drop { // there is nothing to drop
				return nil
			}
			switch {
			case err != nil:
				return err
			case take:
				return address.Take(prefix, link)
			case drop:
				return address.Drop(prefix, link)
			case locate:
				if err := address.Free(prefix.Addr(), link); err != nil {
					return err
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s@%s\n", prefix, link.Name)
				return err
			}
			return address.Announce(cmd.Context(), prefix.Addr(), link)
		},
	}
	cmd.Flags().BoolVar(&take, "take", false, "give this machine the address first")
	cmd.Flags().BoolVar(&drop, "drop", false, "take the address away from this machine instead")
	cmd.Flags().BoolVar(&locate, "locate", false,
		"print where this machine would take the address, unless another one answers for it")
	cmd.MarkFlagsMutuallyExclusive("take", "drop", "locate")
	return cmd
}
