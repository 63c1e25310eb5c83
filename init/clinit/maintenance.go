// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/board"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
)

// How long a command waits for news from the other nodes, in looks at the cluster.
const (
	newsLooks   = 3  // for what has just changed there
	heardLooks  = 10 // for a node to follow a freeze
	unsureLooks = 70 // for the checks of a node that has just started
)

// consult calls a function in the loop, once the placement has seen all that this node knows.
func (d *daemon) consult(ask func() error) error {
	for {
		behind, err := false, ErrHalting
		d.do(func() {
			if behind = d.placement.Behind(); !behind {
				err = ask()
			}
		})
		if !behind {
			return err
		}
	}
}

// guard repeats an attempt while its refusal may be based on old news.
func (d *daemon) guard(try func() error) error {
	for began := time.Now(); ; time.Sleep(d.poll / 4) {
		err := try()
		refusal, is := errors.AsType[*placement.UnreadyError](err)
		if waited := time.Since(began); !is || waited > unsureLooks*d.poll || waited > newsLooks*d.poll && !refusal.Unsure {
			return err
		}
	}
}

// evacuate drains a node unless a group would have nowhere to go. It returns the groups that are interrupted.
func (d *daemon) evacuate(node string) (moving []string, err error) {
	err = d.guard(func() error {
		return d.member.DrainIf(d.context, node, func(drained []string) error {
			return d.consult(func() (err error) {
				moving, err = d.placement.MayDrain(cmp.Or(node, d.node), drained)
				return err
			})
		})
	})
	return moving, err
}

// drainWarning says for which groups evacuate would refuse.
func (d *daemon) drainWarning(node string) string {
	err := d.consult(func() error {
		_, err := d.placement.MayDrain(cmp.Or(node, d.node), d.placement.Drained())
		return err
	})
	refusal, is := errors.AsType[*placement.UnreadyError](err)
	if !is || refusal.Unsure {
		return ""
	}
	why := strings.Join(refusal.Reasons, ". ")
	d.Log.Warnf("%s is drained, although %s", cmp.Or(node, d.node), why)
	return "warning: " + why + ". With --safe, such a drain is refused"
}

// freezeAll freezes or thaws all groups of a node, or of all nodes. It returns those of the cluster.
func (d *daemon) freezeAll(node string, frozen bool) (names []string, notice string, err error) {
	nodes := []string{node}
	var ownerless []string
	err = d.guard(func() error {
		return d.consult(func() error {
			if why := d.placement.Unsure(""); why != "" {
				return &placement.UnreadyError{Reasons: []string{why}, Unsure: true}
			}
			for _, g := range d.engine.Groups() {
				switch seen, is := d.placement.Group(g.Name); {
				case is && (node == "" || seen.Holder == node):
					names = append(names, g.Name)
				case is && seen.Holder == "" && seen.Wish.Frozen && !frozen:
					ownerless = append(ownerless, g.Name)
				}
			}
			if node == "" {
				nodes = d.placement.View().All
			}
			return nil
		})
	})
	if err == nil {
		notice, err = d.freeze(names, nodes, frozen)
	}
	if ownerless != nil {
		notice = fmt.Sprintf("still frozen, and on no node: %s. To start one: clinit thaw %s", list(ownerless), ownerless[0])
	}
	return names, notice, err
}

// freeze freezes or thaws groups of the cluster, and the local groups of nodes. It waits until their nodes have followed,
// because an edit or a stop of the daemon may come next.
func (d *daemon) freeze(names, nodes []string, frozen bool) (notice string, err error) {
	errs := make([]error, len(names)+len(nodes))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { errs[i] = d.member.Freeze(d.context, name, frozen) })
	}
	for i, node := range nodes {
		all.Go(func() { errs[len(names)+i] = d.member.FreezeNode(d.context, node, frozen) })
	}
	all.Wait()
	if at := slices.IndexFunc(errs, func(err error) bool { return err != nil && !errors.Is(err, board.ErrAlone) }); at >= 0 {
		return "", errs[at]
	}
	for began := time.Now(); frozen; time.Sleep(d.poll / 10) {
		late := ""
		if d.consult(func() error { late = d.placement.Unfrozen(names, nodes); return nil }) != nil || late == "" {
			break
		}
		if time.Since(began) > heardLooks*d.poll {
			notice = "warning: clinit on " + late + " has not confirmed it. If that is an older version, an edit or its own stop still ends the groups"
			break
		}
	}
	return notice, cmp.Or(errs...)
}
