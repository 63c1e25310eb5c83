// SPDX-License-Identifier: Apache-2.0

package member

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/board"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// Node is what another node of the cluster says of itself.
type Node struct {
	Name        string    `json:"name"`
	Boot        string    `json:"boot"`              // another text after each boot
	Connections string    `json:"connections"`       // how many of its known connections answer: 1/2
	Differs     []string  `json:"differs,omitempty"` // the files that have another text there
	Heard       time.Time `json:"heard"`             // when it has said something, by the clock of this node
	Volumes     []string  `json:"volumes"`           // the mount points of its OCFS2 volumes; null if it does not tell them
}

// cardLooks is how often a node renews its card, in looks at what the cluster wants.
const cardLooks = 60

// ClusterFile names the nodes of the cluster, and is the same on all of them.
const ClusterFile = "/etc/ocfs2/cluster.conf"

// maxConf is how many bytes of it count.
const maxConf = 1 << 20

// cards tells and hears how the nodes are.
type cards struct {
	own   board.Card
	shown time.Time
	heard map[string]heardCard
}

type heardCard struct {
	board.Card
	at time.Time
}

// card returns what this node has to say.
func card(p Plan) board.Card {
	c := board.Card{Boot: BootID(), Time: time.Now(), Table: board.Sum(p.Table), Known: p.Known, Answer: p.Answer}
	c.Boot = c.Boot[:min(len(c.Boot), 8)]
	text, _ := textfile.Text(ClusterFile, maxConf)
	c.Cluster = board.Sum(text)
	if s, _, _, err := settings.LoadMachine("/"); err == nil {
		// What may differ between nodes does not count.
		c.Settings = board.Sum(fmt.Sprintf("%+v %q %q", s.Timing(), s.BootCluster, s.KnownConnections))
	}
	return c
}

// exchange shows the card of this node, and looks at those of the others.
func (l *looker) exchange(p Plan) {
	now := time.Now()
	l.useBeats(l.context)
	if c := card(p); !c.Same(l.cards.own) || now.Sub(l.cards.shown) >= cardLooks*l.Look {
		if err := board.Show(l.context, l.domain, l.Node, c); err != nil {
			l.complain("the card of this node", err)
			return
		}
		l.cards.own, l.cards.shown = c, now
	}
	if l.cards.heard == nil {
		l.cards.heard = make(map[string]heardCard)
	}
	all := l.names.all()
	for _, name := range all {
		if l.names.resolve(name) == l.Node {
			continue
		}
		c, there, err := board.Seek(l.context, l.domain, cmp.Or(l.peers[name].name, name))
		if err != nil {
			l.complain("node "+name, err)
			return
		}
		if there && c != l.cards.heard[name].Card {
			l.cards.heard[name] = heardCard{c, now}
		}
	}
	if len(all) > 0 { // a node that was removed
		maps.DeleteFunc(l.cards.heard, func(name string, _ heardCard) bool { return !slices.Contains(all, name) })
	}
	if nodes := l.cards.report(l.peers); !slices.EqualFunc(nodes, l.snapshot().Nodes, sameNode) {
		l.change(func(v *View) { v.Nodes = nodes })
	}
}

// sameNode passes over the time, which changes each minute.
func sameNode(a, b Node) bool {
	return a.Name == b.Name && a.Boot == b.Boot && a.Connections == b.Connections && slices.Equal(a.Differs, b.Differs)
}

// report compares the cards of the present nodes with that of this node. The card of an absent one says nothing about
// its files: its daemon may have ended before it showed the last edit, and clbuild can replace them at any time.
func (c *cards) report(present map[string]peer) []Node {
	var nodes []Node
	for name, h := range c.heard {
		r := Node{Name: name, Boot: h.Boot, Connections: fmt.Sprintf("%d/%d", h.Answer, h.Known), Heard: h.at}
		for _, file := range []struct{ name, own, theirs string }{
			{cltab.DefaultPath, c.own.Table, h.Table}, {ClusterFile, c.own.Cluster, h.Cluster}, {"the settings of O2CB", c.own.Settings, h.Settings},
		} {
			if _, there := present[name]; there && file.own != file.theirs {
				r.Differs = append(r.Differs, file.name)
			}
		}
		nodes = append(nodes, r)
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}
