// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"fmt"
	"net/netip"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/allow"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/gate"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/rootport"
)

// clientsDir returns the folder of a server's rootport.Rule. It is next to the reservation file, so that it follows
// a server that fails over.
func clientsDir(root string, line config.Server) (string, error) {
	return gate.Beside(root, line, ".clients")
}

// Admit implements clnbd.Admit.
func Admit(root string, line config.Server, address netip.Addr) (file string, err error) {
	address = address.Unmap().WithZone("") // as the server sees it
	if line.TLS != "" {
		return "", fmt.Errorf("server %s has --tls, so a client with the key file may already use any port", line.ID)
	}
	if !allow.New(line.Allow).Contains(address) {
		return "", fmt.Errorf("%s is not in --allow of server %s: add it there, and type clnbd start", address, line.ID)
	}
	dir, err := clientsDir(root, line)
	if err != nil {
		return "", fmt.Errorf("server %s: %w; type this command on the machine that runs the server", line.ID, err)
	}
	return rootport.Admit(dir, address)
}
