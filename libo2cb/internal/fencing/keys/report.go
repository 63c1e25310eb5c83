// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"errors"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// Report is the state of one disk. Package fence describes the fields and the states.
type Report struct {
	Name, State, Problem   string
	Devices, Keys, Missing []string
	Losses                 int
}

// The states of a disk.
const (
	Protected   = "protected"
	Waiting     = "waiting"
	Lost        = "lost"
	Off         = "off"
	Unsupported = "unsupported"
	Failed      = "failed"
)

// describe turns the result of a guard's step into a report. expected says that the disk should take part.
func describe(o outcome, err error, c *cluster.Cluster, expected, enabled bool) Report {
	d := Report{Keys: keyNames(c, o.keys, o.foreign), Missing: host.Names(c, keyless(o.nodes, o.keys))}
	matters := expected || o.reserved || o.wasReserved
	switch {
	case o.fenced:
		d.State, err = Failed, errors.New("another node has removed this node's key; reboot this node")
	case o.reservedByOthers():
		d.State, err = Unsupported, errors.New("another program or cluster has reserved it")
	case o.reserved && o.hasKey():
		d.State = Protected
	case o.reserved && err == nil:
		d.State, err = Failed, errNoKey
	case errors.Is(err, reservation.ErrUnsupported) && o.wasReserved && enabled:
		d.State = Lost
	case errors.Is(err, reservation.ErrUnsupported), err != nil && !matters:
		d.State = Unsupported
	case err != nil && !errors.As(err, new(*pathError)):
		d.State = Failed
	case o.refusal != nil && (errors.Is(o.refusal, reservation.ErrUnsupported) || !enabled):
		d.State, err = Unsupported, o.refusal
	case o.refusal != nil:
		d.State, err = Failed, o.refusal
	case len(o.foreign) > 0:
		d.State, err = Unsupported, errForeignKeys
	case !enabled:
		d.State = Off
	case o.wasReserved:
		d.State = Lost
	default:
		d.State = Waiting
	}
	if err != nil {
		d.Problem = err.Error()
	}
	return d
}

var errForeignKeys = errors.New("it has keys of another program or cluster; if they are stale, remove them with the options --clear and --force of o2cb_ctl fence")

// unusable is the report for a device that has no disks with reservations.
func unusable(device string, why error) Report {
	return Report{
		Name:    device,
		Devices: []string{device},
		State:   Unsupported,
		Keys:    []string{},
		Missing: []string{},
		Problem: why.Error(),
	}
}

func keyNames(c *cluster.Cluster, keys, foreign []key) []string {
	names := []string{}
	for _, k := range keys {
		if k.node() == maintenance {
			names = append(names, "maintenance")
		} else {
			names = append(names, host.Name(c, k.node()))
		}
	}
	names = slices.Compact(names)
	for _, k := range foreign {
		names = append(names, k.String())
	}
	return names
}
