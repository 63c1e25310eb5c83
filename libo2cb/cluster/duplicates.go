// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"net/netip"
	"sync"
)

// checkDuplicateNodes finds what two nodes share and must not: names (the C
// tools refuse the file), numbers and addresses (the kernel refuses the second
// node with EEXIST). Values that break their own rule are not compared.
func (c *Cluster) checkDuplicateNodes() []Violation {
	var found []Violation
	names := make(map[string]int, len(c.Nodes))
	numbers := make(map[int]int, len(c.Nodes))
	addresses := make(map[netip.Addr]int, len(c.Nodes))
	renumber := sync.OnceValue(c.renumberMend)
	for i, n := range c.Nodes {
		if was, twice := names[n.Name]; twice && n.Name != "" {
			found = append(found, duplicate(CodeDuplicateName, Subject{KindNode, i, AttributeName}, was,
				fmt.Sprintf("node name %q appears twice", shorten(n.Name)), "rename one of the two nodes, or remove it and lower the node_count of cluster.conf"))
		} else {
			names[n.Name] = i
		}
		if was, twice := numbers[n.Number]; twice && CheckNumber(n.Number) == nil {
			found = append(found, duplicate(CodeDuplicateNumber, Subject{KindNode, i, AttributeNumber}, was,
				fmt.Sprintf("node number %d is already used by node %q", n.Number, shorten(c.Nodes[was].Name)), renumber()))
		} else {
			numbers[n.Number] = i
		}
		if was, twice := addresses[n.Address]; twice && n.Address.IsValid() {
			found = append(found, duplicate(CodeDuplicateAddr, Subject{KindNode, i, AttributeAddress}, was,
				fmt.Sprintf("address %q is already used by node %q", shorten(n.Address.String()), shorten(c.Nodes[was].Name)), "correct one of the two"))
		} else {
			addresses[n.Address] = i
		}
	}
	if len(c.Nodes) > MaxNodes {
		found = append(found, Violation{
			Subject: Subject{KindNode, MaxNodes, AttributeName}, Code: CodeTooManyNodes, Severity: SeverityError,
			Found:    fmt.Sprintf("%d nodes: this one is the first too many", len(c.Nodes)),
			Expected: fmt.Sprintf("at most %d", MaxNodes), Mend: "remove nodes, and lower the node_count of cluster.conf",
		})
	}
	return found
}

// duplicate describes a value that stands in two objects of one kind.
func duplicate(code Code, s Subject, first int, found, fix string) Violation {
	was := Subject{s.Kind, first, s.Attribute}
	return Violation{
		Subject: s, Code: code, Severity: SeverityError, First: &was,
		Found: found, Expected: "each once in a cluster", Mend: fix,
	}
}

// renumberMend names the number that a node could have instead: not 0 while another is
// free, because beside a node 0 the second mount hangs on Linux 5.8 to 5.18.
func (c *Cluster) renumberMend() string {
	free, ok := (&Cluster{Nodes: append([]Node{{Number: 0}}, c.Nodes...)}).FreeNumber()
	if !ok {
		free, ok = c.FreeNumber()
	}
	if !ok {
		return "renumber one of the two"
	}
	return fmt.Sprintf("give one of the two the number %d, which is free", free)
}

// FreeNumber returns the lowest unused node number, or false if all are taken. The C tools choose
// the number of a new node in the same way.
func (c *Cluster) FreeNumber() (int, bool) {
	taken := map[int]bool{}
	for _, n := range c.Nodes {
		taken[n.Number] = true
	}
	for number := 0; number <= MaxNodeNumber; number++ {
		if !taken[number] {
			return number, true
		}
	}
	return 0, false
}
