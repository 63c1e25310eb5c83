// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// tryAddresses warns of the addresses that a standby cannot reach. The group's checks cannot tell, because their packets
// never leave the owner.
func (a *addition) tryAddresses(ctx context.Context, owner *node) {
	at := slices.IndexFunc(a.all, func(n *node) bool { return n != owner && a.allows(n) })
	if at < 0 || !a.spec.Has("address", "nfs") {
		return
	}
	question := machine.ServiceAddresses{Addresses: a.spec.Values("address")}
	if a.spec.Has("nfs") {
		question.Package = a.group
	}
	silent, _ := call(ctx, a.all[at], machine.StepTryAddresses, question) // an older node cannot try
	for _, address := range silent {
		a.leave(owner, fmt.Sprintf("%s cannot reach the address %s, so try it from a client. A firewall or a missing route may be the cause. "+
			"In a cloud, an address works only after the provider has assigned it to the machine.", a.all[at].name, address))
	}
}
