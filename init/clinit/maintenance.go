// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/board"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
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

// guard repeats an attempt while its refusal may be based on old news. It gives up when the client has: that may have
// typed other commands since.
func (d *daemon) guard(r request, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		refusal, is := errors.AsType[*placement.UnreadyError](err)
		if waited := time.Since(began); !is || waited > unsureLooks*d.poll || waited > newsLooks*d.poll && !refusal.Unsure {
			return err
		}
		if time.Sleep(d.poll / 4); hungUp(r.conn) {
			return err
		}
	}
}

// hungUp reports whether a client has closed its connection. One that has only ended its requests still waits.
func hungUp(conn *net.UnixConn) (is bool) {
	raw, err := conn.SyscallConn()
	return err != nil || raw.Control(func(fd uintptr) {
		polled := []unix.PollFd{{Fd: int32(fd)}}
		_, _ = unix.Poll(polled, 0)
		is = polled[0].Revents&unix.POLLHUP != 0
	}) != nil || is
}

// evacuate drains a node unless a group would have nowhere to go. It returns the groups that are interrupted.
func (d *daemon) evacuate(r request) (moving []string, err error) {
	node := r.Node
	err = d.guard(r, func() error {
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
func (d *daemon) freezeAll(r request) (names []string, notice string, err error) {
	node, nodes, frozen := r.Node, []string{r.Node}, r.Do == "freeze-all"
	var ownerless []string
	err = d.guard(r, func() error {
		return d.consult(func() error {
			if why := d.placement.Blind(); why != "" {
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
		late, absent := "", false
		if d.consult(func() error { late, absent = d.placement.Unfrozen(names, nodes); return nil }) != nil || late == "" {
			break
		}
		if absent {
			notice = "warning: clinit does not run on " + late + ", which has groups. Start it before you edit its table"
			break
		}
		if time.Since(began) > heardLooks*d.poll {
			notice = "warning: clinit on " + late + " has not confirmed it. If that is an older version, an edit or its own stop still ends the groups"
			break
		}
	}
	if len(names) > 1 && len(d.member.View().Here) > 1 {
		return notice, nil // another node needs more time to store so many wishes than each one waits for it
	}
	return notice, cmp.Or(errs...)
}

// droppedFrozen returns an error for each frozen group that runs, and that a new table would end. Such an edit cannot wait
// for the thaw: a renamed group would start beside the old one.
func droppedFrozen(old, next *cltab.Table, r Report) (wrong conf.Findings) {
	for _, g := range r.Groups {
		level, frozen, thaw := g.Level, g.Frozen, "clinit thaw --all"
		if c := g.Cluster; c != nil {
			if thaw = "clinit thaw " + g.Name; c.There != "" {
				level, _, _ = strings.Cut(c.There, " ")
				frozen = c.Frozen
			}
		}
		if frozen && group.Serves(old.Group(g.Name), level) &&
			(!group.Serves(next.Group(g.Name), level) || slices.Contains(old.Cluster, g.Name) != slices.Contains(next.Cluster, g.Name)) {
			wrong = append(wrong, conf.Finding{Pos: conf.Pos{File: r.Table, Line: 1, Column: 1}, Severity: "error", Code: cltab.CodeOwned,
				Found: "an edit that would end the frozen group " + g.Name, Expected: "its lines of the level " + level + ", as a group of the same kind",
				Mend: "undo the edit, or type " + thaw + " and then clinit again"})
		}
	}
	return wrong
}
