// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/board"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
)

// mayCommand refuses a request while this node is not in the cluster, or if it names a group or a node
// that is not the cluster's.
func (d *daemon) mayCommand(r request) error {
	var joining, placed bool
	if !d.do(func() {
		joining = d.joining
		_, placed = d.placement.Group(r.Group)
	}) {
		return ErrHalting
	}
	if !placed && slices.Contains([]string{"tell", "move", "freeze", "thaw"}, r.Do) {
		return fmt.Errorf("group %s is not the cluster's: write :::cluster:%[1]s in %s", r.Group, d.Table)
	}
	err := errors.New("it has no groups of the cluster: write :::cluster:GROUP in " + d.Table)
	if joining {
		err = d.member.Wait(d.context)
	}
	if err != nil {
		return fmt.Errorf("this node has not joined the cluster: %w", err)
	}
	if slices.Contains([]string{"move", "drain", "evacuate", "undrain", "freeze-all", "thaw-all"}, r.Do) {
		err = d.member.Knows(r.Node)
	}
	if err != nil || r.Do != "move" {
		return err
	}
	return d.guard(r, func() error { return d.consult(func() error { return d.placement.MayMove(r.Group, r.Node) }) })
}

// command carries out a request for the cluster, and completes its answer.
func (d *daemon) command(r request, a answer) answer {
	err := d.mayCommand(r)
	switch {
	case errors.Is(err, ErrHalting):
		return refuse(codeHalting, err)
	case err != nil:
		return refuse(codeCluster, err)
	}
	switch r.Do {
	case "move":
		if a.Message, err = d.move(r.Group, r.Node); err != nil {
			return refuse(codeCluster, fmt.Errorf("group %s: %w", r.Group, err))
		}
		return a
	case "tell":
		err = d.member.SetLevel(d.context, r.Group, r.Level)
	case "freeze", "thaw":
		a.Notice, err = d.freeze([]string{r.Group}, nil, r.Do == "freeze")
	case "freeze-all", "thaw-all":
		a.Groups, a.Notice, err = d.freezeAll(r)
	case "evacuate":
		a.Groups, err = d.evacuate(r)
		if stranded, is := errors.AsType[*placement.UnreadyError](err); is {
			return refuse(codeStranded, stranded)
		}
	case "drain":
		a.Notice = d.drainWarning(r.Node)
		err = d.member.Drain(d.context, r.Node, true)
	case "undrain":
		err = d.member.Drain(d.context, r.Node, false)
	case "halt", "form":
		err = d.member.Halt(d.context, r.Do == "halt")
	}
	if a = d.typed(a, err); a.OK && r.Do == "form" {
		d.do(d.placement.Form) // this node waits for no other one any more
	}
	return a
}

// move asks a group to leave its node, or a running guest to migrate.
func (d *daemon) move(name, node string) (message string, err error) {
	live := false
	d.do(func() { live = d.placement.Migrates(name) })
	if !live {
		return d.member.Move(d.context, name, node)
	}
	return d.member.MoveGuest(d.context, name, node, func(offers []decide.Offer) (to string, err error) {
		err = ErrHalting
		d.do(func() { to, err = d.placement.Destination(name, node, offers) })
		return to, err
	})
}

// Notices about a command that a reboot could undo.
const (
	aloneNotice   = "no other node has been told yet: only this node remembers it over a reboot"
	unsavedNotice = "this node cannot store it for a reboot: "
)

// typed adds to an answer how a command went that all nodes are to remember.
func (d *daemon) typed(a answer, err error) answer {
	alone := errors.Is(err, board.ErrAlone)
	if err != nil && !alone {
		return refuse(codeCluster, err)
	}
	notices := slices.DeleteFunc([]string{a.Notice}, func(n string) bool { return n == "" })
	if alone {
		a.Message = strings.TrimPrefix(a.Message+", and "+err.Error(), ", and ")
		if len(d.members()) > 1 {
			notices = append(notices, aloneNotice)
		}
	}
	if full := d.member.View().Unsaved; full != nil {
		notices = append(notices, unsavedNotice+full.Error())
	}
	a.Notice = strings.Join(notices, ". ")
	return a
}

// forgive clears a group of this node.
func (d *daemon) forgive(r request) answer {
	a := answer{Version: protocolVersion, OK: true}
	if !d.do(func() {
		if !d.placement.Clear(r.Group) {
			a = refuse(codeCluster, fmt.Errorf("group %s is not the cluster's", r.Group))
			return
		}
		d.checkAgain()
		g, _ := d.engine.Group(r.Group)
		seen, _ := d.placement.Group(r.Group)
		if _, state := d.placement.Shown(g); !seen.Mine && (state == Stuck || state == Failed) && seen.Holder != "" {
			a.Notice = fmt.Sprintf("group %s is %s on %s: type this command there", r.Group, state, seen.Holder)
		}
		_, blocked := d.placement.Standby(r.Group)
		if i := slices.IndexFunc(blocked, func(b placement.Blocked) bool { return b.Left && !b.Certain && b.Node != d.node }); i >= 0 && a.Notice == "" {
			a.Notice = fmt.Sprintf("group %s has failed on %s: to clear that, type this command there", r.Group, blocked[i].Node)
		}
	}) {
		return refuse(codeHalting, ErrHalting)
	}
	return a
}

// mayTell refuses to start a group of this node that the cluster has.
func (d *daemon) mayTell(r request) (answer, bool) {
	own, member := false, false
	d.do(func() {
		if d.halting {
			return
		}
		d.reread()
		g, known := d.engine.Group(r.Group)
		_, placed := d.placement.Group(r.Group)
		member = len(d.table.Cluster) > 0
		own = known && !placed && r.Level != g.Wanted && r.Level != group.StopLevel
	})
	if own && (d.member.Guard(d.context, r.Group) || len(d.member.Foreigners(d.context, []string{r.Group}, member)) > 0) {
		return refuse(codeCluster, d.placement.Clash(r.Group)), false
	}
	return answer{}, true
}
