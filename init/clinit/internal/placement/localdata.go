// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/localdata"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
)

// No planned work takes a group away from data on a local disk, because the service would continue with another copy.
// A death, a shutdown or a failure still moves the group: the search for such data can be wrong, and must not cost a
// failover.
//
// After a failover the service writes a second copy on its new node. So all nodes remember the origin of the data,
// which is the node where it was found first. Planned work may take the group back there.

// LocalDataError refuses planned work that would take a group away from its data. Reasons has one text for each group.
type LocalDataError struct{ UnreadyError }

func (e *LocalDataError) Unwrap() error { return &e.UnreadyError }

// SetLocalData records the local folders with data that a search has found for a group on this node. conclusive is
// false if the search may have missed some, because it has failed or the group has just started.
func (p *Placement) SetLocalData(name string, folders []string, conclusive bool) {
	g := p.groups[name]
	if g == nil || !p.view.Groups[name].Owned {
		return
	}
	data := p.localData[name]
	data.Unsure = false
	switch {
	case len(folders) > 0:
		data.Folders = folders
		data.Origin = cmp.Or(data.Origin, g.Home.whileDrained(), p.Node)
	case !conclusive:
		// Keep the last finding. Otherwise a restart, or a program that does not answer, would allow the move.
		data.Unsure = data.Folders != nil
	default:
		data.Folders = nil
		if data.Origin == p.Node {
			data.Origin = ""
		}
	}
	p.storeLocalData(name, data)
}

// whileDrained returns the node of a Home as long as its drain lasts. A drain that was not refused, as on a node with
// release 0.7.0, has left the group's data there.
func (h Home) whileDrained() string {
	if h.Undrained {
		return ""
	}
	return h.Node
}

// storeLocalData replaces what this node knows about the local data of a group.
func (p *Placement) storeLocalData(name string, data member.LocalData) {
	old := p.localData[name]
	if data.Origin == old.Origin && slices.Equal(data.Folders, old.Folders) && data.Unsure == old.Unsure {
		return
	}
	// The map is replaced, because the last report shares it.
	next := make(map[string]member.LocalData)
	maps.Copy(next, p.localData)
	next[name] = data
	if data.Origin == "" && data.Folders == nil {
		delete(next, name)
	}
	p.localData = next
	if p.SaveLocalData != nil {
		p.SaveLocalData(next)
	}
	p.Changed()
}

// trackOrigin copies the origin of a group's data from its owner, so that this node knows it after a failover.
func (p *Placement) trackOrigin(name string) {
	view := p.view.Groups[name]
	report := p.view.Reports[view.Holder]
	if view.Owned || report == nil {
		return
	}
	data := p.localData[name]
	if report.LocalData != nil {
		data.Origin = report.LocalData[name].Origin
	} else if localDataTrouble(report, name) != "" {
		data.Origin = cmp.Or(data.Origin, report.Homes[name], view.Holder)
	}
	p.storeLocalData(name, data)
}

// localDataTrouble returns the text with which a node reports the local data of a group as a problem, or "". Release
// 0.7.0 publishes nothing else about such data.
func localDataTrouble(report *member.Report, name string) string {
	t := report.Troubles[name]
	if at := slices.Index(t.Codes, problemcode.LocalData); at >= 0 && at < len(t.Why) {
		return t.Why[at]
	}
	return ""
}

// whyBound returns why a group has to stay on its node for its data, or "". unsure says that this may soon change
// without an administrator.
func (p *Placement) whyBound(name string) (why string, unsure bool) {
	holder := p.view.Groups[name].Holder
	if p.groups[name] == nil || holder == "" || !p.ShouldRun(name) || p.SingleNode(name) {
		return "", false
	}
	data := p.localData[name]
	if holder != p.Node {
		report := p.view.Reports[holder]
		answers := slices.Contains(p.view.Present, holder) && !slices.Contains(p.view.Hung, holder)
		switch {
		case report == nil && (answers || p.localData[name].Origin != ""):
			// A node that has just joined would otherwise take every group for one without local data.
			return fmt.Sprintf("%s has not reported whether group %s keeps data on a local disk; type this command there",
				holder, name), answers
		case report == nil:
			return "", false
		case report.LocalData == nil:
			if trouble := localDataTrouble(report, name); trouble != "" {
				return fmt.Sprintf("group %s stays on %s: %s", name, holder, trouble), false
			}
		}
		data = report.LocalData[name]
	}
	folders := localdata.Unconfirmed(p.table, name, data.Folders)
	if len(folders) == 0 {
		return "", false
	}
	why = fmt.Sprintf("group %s stays on %s, because it keeps data there in %s; move the data to a shared volume. "+
		"If it may be lost, add the line %s to %s and type clbuild",
		name, holder, strings.Join(folders, " and "), localdata.Confirmation(p.table, name, folders[0]), p.Table)
	if origin := p.localData[name].Origin; origin != "" && origin != holder {
		why += fmt.Sprintf(". To return to its earlier data, type: clinit move %s %s", p.root(name), origin)
	}
	return why, data.Unsure
}

// checkLocalData refuses to take a group, or one that moves with it, away from its data. An empty node is any other one.
func (p *Placement) checkLocalData(name, node string) *LocalDataError {
	refusal := new(LocalDataError)
	for _, other := range p.colocationSet(name) {
		why, unsure := p.whyBound(other)
		if why == "" {
			continue
		}
		isElsewhere := func(to destination) bool { return to.node != p.localData[other].Origin }
		if slices.ContainsFunc(p.destinations(name, node), isElsewhere) {
			refusal.Reasons = append(refusal.Reasons, why)
			refusal.Unsure = refusal.Unsure || unsure
		}
	}
	if refusal.Reasons == nil {
		return nil
	}
	return refusal
}

// MayLeaveData refuses to drain a node if that takes a group away from its data. Unlike the other refusals of
// MayDrain, it applies to each form of a drain. A frozen group counts too, because it would leave at its thaw.
func (p *Placement) MayLeaveData(node string) error {
	refusal := new(LocalDataError)
	for _, name := range p.names() {
		view := p.view.Groups[name]
		// A daemon that has just started does not know yet which groups the node has.
		if !view.Known || view.HolderUnknown && p.localData[name].Origin != "" {
			return &UnreadyError{Reasons: []string{ErrNotSynced.Error()}, Unsure: true}
		}
		if view.Holder != node || p.root(name) != name {
			continue
		}
		if r := p.checkLocalData(name, ""); r != nil {
			refusal.Reasons = append(refusal.Reasons, r.Reasons...)
			refusal.Unsure = refusal.Unsure || r.Unsure
		}
	}
	if refusal.Reasons == nil {
		return nil
	}
	return refusal
}
