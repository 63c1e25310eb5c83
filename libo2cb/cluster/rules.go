// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
)

// Limits of the kernel and of the on-disk format.
const (
	// MaxClusterName is the longest cluster name in bytes.
	// OCFS2_CLUSTER_NAME_LEN in fs/ocfs2/ocfs2_fs.h: volumes carry the name in 16 bytes.
	MaxClusterName = 16

	// MaxNodeName is the longest node name in bytes, as long as a host name can be
	// (__NEW_UTS_LEN): the kernel keeps it in 65 bytes with the terminating NUL, and
	// its mkdir refuses more with ENAMETOOLONG.
	// O2NM_MAX_NAME_LEN in fs/ocfs2/cluster/ocfs2_nodemanager.h; nd_name of
	// struct o2nm_node in fs/ocfs2/cluster/nodemanager.h.
	MaxNodeName = 64

	// MaxNodeNumber is the highest node number; 255 stands for no node.
	// O2NM_MAX_NODES in fs/ocfs2/cluster/ocfs2_nodemanager.h.
	MaxNodeNumber = 254

	// MaxNodes is how many nodes a cluster can have. O2NM_MAX_NODES.
	MaxNodes = 255

	// MinPort and MaxPort bound a node's TCP port: the kernel answers EINVAL to 0 and to 65535.
	// o2nm_node_ipv4_port_store in fs/ocfs2/cluster/nodemanager.c.
	MinPort = 1
	MaxPort = 65534

	// DefaultPort is the port that a new node gets when none is named. o2cb(8).
	DefaultPort = 7777

	// MaxRegions is how many heartbeat regions a cluster can have in global mode.
	// O2NM_MAX_REGIONS in fs/ocfs2/cluster/ocfs2_nodemanager.h.
	MaxRegions = 32

	// MaxRegionName is the longest region name in bytes.
	// O2HB_MAX_REGION_NAME_LEN in fs/ocfs2/cluster/heartbeat.h.
	MaxRegionName = 32
)

// CheckNumber returns a violation unless a node's number is between 0 and MaxNodeNumber.
func CheckNumber(number int) []Violation {
	if number >= 0 && number <= MaxNodeNumber {
		return nil
	}
	return []Violation{{
		Code: CodeNumberRange, Severity: SeverityError,
		Found:    fmt.Sprintf("node number %d", number),
		Expected: fmt.Sprintf("0 to %d", MaxNodeNumber),
		Mend:     "give the node a number that no other node has",
	}}
}

// CheckPort returns a violation unless a node's TCP port is between MinPort and MaxPort.
func CheckPort(port int) []Violation {
	if port >= MinPort && port <= MaxPort {
		return nil
	}
	return []Violation{{
		Code: CodePortRange, Severity: SeverityError,
		Found:    fmt.Sprintf("port %d", port),
		Expected: fmt.Sprintf("%d to %d", MinPort, MaxPort),
		Mend:     fmt.Sprintf("use %d, as clusters commonly do", DefaultPort),
	}}
}

// CheckAddress returns a violation unless an address is an IPv4 address that a node can have. That
// excludes 0.0.0.0/8, multicast, and 240.0.0.0/4 with the broadcast address (RFC 6890). The kernel
// accepts these, so their violations are permissible.
func CheckAddress(address netip.Addr) []Violation {
	switch {
	case !address.IsValid():
		return []Violation{{
			Code: CodeAddressInvalid, Severity: SeverityError,
			Found: "no address", Expected: "an IPv4 address such as 192.168.0.7",
			Mend: "write the address of the node on the cluster's network",
		}}
	case !address.Is4():
		return []Violation{{
			Code: CodeAddressIPv6, Severity: SeverityError,
			Found:    fmt.Sprintf("IPv6 address %q", shorten(address.String())), // its zone can be any text
			Expected: "an IPv4 address: the kernel keeps it in the attribute ipv4_address and has none for IPv6",
			Mend:     "write the node's IPv4 address",
		}}
	}
	octets := address.As4()
	// Multicast and reserved addresses begin at 224.0.0.0.
	if octets[0] != 0 && octets[0] < 224 {
		return nil
	}
	return []Violation{{
		Code: CodeAddressUnusable, Severity: SeverityError, Permissible: true,
		Found:    fmt.Sprintf("no node can have the address %s (%s)", address, specialUse(octets[0])),
		Expected: "the address of one host",
		Mend:     "write the address of the node on the cluster's network",
	}}
}

// specialUse describes the reserved address range that starts with the given octet.
func specialUse(first byte) string {
	switch {
	case first == 0:
		return "0.0.0.0/8 means this network"
	case first < 240:
		return "224.0.0.0/4 is multicast"
	}
	return "240.0.0.0/4 is reserved or broadcast"
}

// CheckHeartbeatMode returns a violation unless a mode is LocalHeartbeat, GlobalHeartbeat or empty.
func CheckHeartbeatMode(mode HeartbeatMode) []Violation {
	switch mode {
	case "", LocalHeartbeat, GlobalHeartbeat:
		return nil
	}
	return []Violation{{
		Code: CodeHeartbeatMode, Severity: SeverityError,
		Found: fmt.Sprintf("heartbeat mode %q", shorten(string(mode))), Expected: "local or global",
		Mend: "write local, or global when the cluster has heartbeat regions of its own",
	}}
}

// CheckNodeCount returns a violation unless node_count equals the number of the cluster's node
// stanzas. Only the C tools read it, and they do not verify it.
func CheckNodeCount(stated uint64, nodes int) []Violation {
	if stated == uint64(nodes) {
		return nil
	}
	return []Violation{{
		Subject: Subject{Kind: KindCluster, Attribute: AttributeNodeCount},
		Code:    CodeNodeCount, Severity: SeverityError, Permissible: true,
		Found:    fmt.Sprintf("node_count is %d, but this cluster has %s", stated, stanzas(nodes)),
		Expected: fmt.Sprint(nodes),
		Mend:     fmt.Sprintf("write node_count = %d, or look for a missing or misspelt node", nodes),
	}}
}

func stanzas(n int) string {
	if n == 1 {
		return "1 node stanza"
	}
	return fmt.Sprintf("%d node stanzas", n)
}

// Check returns all violations in the cluster, each with its subject. There are none if the kernel
// and the C tools accept the cluster and nothing calls for a warning.
func (c *Cluster) Check() []Violation {
	found := withSubject(Subject{Kind: KindCluster, Attribute: AttributeName}, CheckClusterName(c.Name))
	mode := Subject{Kind: KindCluster, Attribute: AttributeHeartbeatMode}
	found = append(found, withSubject(mode, CheckHeartbeatMode(c.HeartbeatMode))...)
	for i, n := range c.Nodes {
		found = append(found, withSubject(Subject{KindNode, i, AttributeName}, CheckNodeName(n.Name))...)
		found = append(found, withSubject(Subject{KindNode, i, AttributeNumber}, CheckNumber(n.Number))...)
		found = append(found, withSubject(Subject{KindNode, i, AttributeAddress}, CheckAddress(n.Address))...)
		found = append(found, withSubject(Subject{KindNode, i, AttributePort}, CheckPort(n.Port))...)
	}
	found = append(found, c.checkLoopback()...)
	found = append(found, c.checkDuplicateNodes()...)
	found = append(found, c.checkSameHost()...)
	return append(found, c.checkRegions()...)
}

// checkSameHost warns about different names that match the same host name. [Cluster.LocalNode]
// fails on that host.
func (c *Cluster) checkSameHost() []Violation {
	var found []Violation
	earlier := make(map[string][]string, len(c.Nodes)) // by their first label in lower case
	for i, n := range c.Nodes[:min(len(c.Nodes), MaxNodes)] {
		label, _, _ := strings.Cut(strings.ToLower(n.Name), ".")
		for _, other := range earlier[label] {
			if other != n.Name && (matchesHost(other, n.Name) || matchesHost(n.Name, other)) {
				found = append(found, Violation{
					Subject: Subject{KindNode, i, AttributeName},
					Code:    CodeDuplicateName, Severity: SeverityWarning,
					Found:    fmt.Sprintf("nodes %q and %q match the same host name", shorten(other), shorten(n.Name)),
					Expected: "names that differ in more than case or domain",
					Mend:     "name each node after its own host",
				})
				break
			}
		}
		earlier[label] = append(earlier[label], n.Name)
	}
	return found
}

// checkLoopback warns about loopback addresses, which other nodes cannot reach. They are allowed in
// a cluster of one node, the usual setup for a trial.
func (c *Cluster) checkLoopback() []Violation {
	var found []Violation
	for i, n := range c.Nodes {
		if len(c.Nodes) < 2 || !n.Address.IsLoopback() || !n.Address.Is4() {
			continue
		}
		found = append(found, Violation{
			Subject: Subject{KindNode, i, AttributeAddress},
			Code:    CodeAddressLoopback, Severity: SeverityWarning,
			Found:    fmt.Sprintf("loopback address %s in a cluster of %d nodes", n.Address, len(c.Nodes)),
			Expected: "an address that the other nodes can reach",
			Mend:     "write the address of the node on the cluster's network",
		})
	}
	return found
}

// checkRegions applies the rules for heartbeat regions. In local mode the file's regions are never
// started, so a malformed UUID is only a warning.
func (c *Cluster) checkRegions() []Violation {
	var found []Violation
	first := map[string]int{}
	for i, r := range c.Regions {
		subject := Subject{KindHeartbeat, i, AttributeRegion}
		for _, v := range withSubject(subject, CheckRegionName(r.Name)) {
			if v.Code == CodeRegionFormat && c.Mode() == LocalHeartbeat {
				v.Severity, v.Permissible = SeverityWarning, false
			}
			found = append(found, v)
		}
		if was, twice := first[r.Name]; twice && r.Name != "" {
			found = append(found, duplicate(CodeDuplicateRegion, subject, was,
				fmt.Sprintf("region %q appears twice", shorten(r.Name)), "remove one of the two stanzas"))
			continue
		}
		first[r.Name] = i
	}
	if len(c.Regions) == 0 && c.Mode() == GlobalHeartbeat {
		found = append(found, Violation{
			Subject: Subject{Kind: KindCluster, Attribute: AttributeHeartbeatMode},
			Code:    CodeNoRegion, Severity: SeverityWarning,
			Found:    "a global heartbeat without a region: the cluster cannot go online, and no volume can be mounted",
			Expected: "a heartbeat stanza for each region",
			Mend:     fmt.Sprintf("o2cb add-heartbeat %s DEVICE", shorten(c.Name)),
		})
	}
	if len(c.Regions) > MaxRegions {
		found = append(found, Violation{
			Subject: Subject{KindHeartbeat, MaxRegions, AttributeRegion},
			Code:    CodeTooManyRegions, Severity: SeverityError,
			Found:    fmt.Sprintf("%d regions: this is the first one over the limit", len(c.Regions)),
			Expected: fmt.Sprintf("at most %d", MaxRegions), Mend: "remove regions",
		})
	}
	return found
}

// checkDuplicateNodes finds nodes with the same name, number or address. The C tools refuse a
// duplicate name, and the kernel refuses the others with EEXIST. Invalid values are not compared.
func (c *Cluster) checkDuplicateNodes() []Violation {
	var found []Violation
	names := make(map[string]int, len(c.Nodes))
	numbers := make(map[int]int, len(c.Nodes))
	addresses := make(map[netip.Addr]int, len(c.Nodes))
	renumber := sync.OnceValue(c.renumberFix)
	for i, n := range c.Nodes {
		if was, twice := names[n.Name]; twice && n.Name != "" {
			found = append(found, duplicate(CodeDuplicateName, Subject{KindNode, i, AttributeName}, was,
				fmt.Sprintf("node name %q appears twice", shorten(n.Name)),
				"rename one of the two nodes, or remove it and lower the node_count of cluster.conf"))
		} else {
			names[n.Name] = i
		}
		if was, twice := numbers[n.Number]; twice && CheckNumber(n.Number) == nil {
			found = append(found, duplicate(CodeDuplicateNumber, Subject{KindNode, i, AttributeNumber}, was,
				fmt.Sprintf("node number %d is used by both %q and %q", n.Number, shorten(c.Nodes[was].Name), shorten(n.Name)),
				renumber()))
		} else {
			numbers[n.Number] = i
		}
		if was, twice := addresses[n.Address]; twice && n.Address.IsValid() {
			found = append(found, duplicate(CodeDuplicateAddr, Subject{KindNode, i, AttributeAddress}, was,
				fmt.Sprintf("address %q is used by both %q and %q",
					shorten(n.Address.String()), shorten(c.Nodes[was].Name), shorten(n.Name)),
				"correct one of the two"))
		} else {
			addresses[n.Address] = i
		}
	}
	if len(c.Nodes) > MaxNodes {
		found = append(found, Violation{
			Subject: Subject{KindNode, MaxNodes, AttributeName}, Code: CodeTooManyNodes, Severity: SeverityError,
			Found:    fmt.Sprintf("%d nodes: this is the first one over the limit", len(c.Nodes)),
			Expected: fmt.Sprintf("at most %d", MaxNodes),
			Mend:     "remove nodes, and lower the node_count of cluster.conf",
		})
	}
	return found
}

// duplicate returns the violation for a value that two objects of one kind share.
func duplicate(code Code, s Subject, first int, found, fix string) Violation {
	was := Subject{s.Kind, first, s.Attribute}
	return Violation{
		Subject: s, Code: code, Severity: SeverityError, First: &was,
		Found: found, Expected: "each once in a cluster", Mend: fix,
	}
}

// renumberFix suggests a free node number. It avoids 0 if possible: with a node 0, the second
// mount hangs on Linux 5.8 to 5.18.
func (c *Cluster) renumberFix() string {
	// The extra node makes the number 0 count as taken.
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
