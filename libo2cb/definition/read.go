// SPDX-License-Identifier: Apache-2.0

package definition

import (
	"fmt"
	"math"
	"net/netip"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/tree"
)

// Reading has two phases. Package tree parses TOML or JSON into a syntax tree
// whose nodes know their lines. A binder then builds the clusters from that
// tree, and reports each problem at the tree node that has it. In this file a
// *tree.Node is a value in the text, and a cluster.Node is a machine.

// Codes of the findings in a definition's text. Package cluster has the codes for its meaning.
const (
	CodeFileTooLarge                  = tree.CodeFileTooLarge // more than MaxSize bytes; nothing was read
	CodeSyntax                        = tree.CodeSyntax       // neither TOML nor JSON
	CodeUnknownKey                    = tree.CodeUnknownKey   // an unknown key
	CodeMissingKey                    = tree.CodeMissingKey   // a required key is missing
	CodeRepeatedKey                   = tree.CodeRepeatedKey  // a key twice in a table
	CodeForm                          = tree.CodeForm         // a syntax that people and editors write, but export does not
	CodeType                          = tree.CodeType         // a value of the wrong type
	CodeVersion          cluster.Code = "version"             // an unknown version of the format
	CodeDuplicateCluster cluster.Code = "duplicate-cluster"   // two clusters with the same name
	CodeManyClusters     cluster.Code = "many-clusters"       // more than MaxClusters; none was read
)

// Read parses a definition: as JSON if its first character is a brace, which cannot start TOML, and
// as TOML otherwise. It never fails. The findings report all problems at once, unless the syntax is
// broken, and the definition holds everything that could be parsed. Check Findings.Err or
// ErrPermissive before using it.
//
// The name is only used as the file name in the findings.
func Read(name string, text []byte) (*Definition, cluster.Findings) {
	r, root := tree.Read(name, string(text), MaxSize, "a cluster definition as export writes it")
	if root == nil {
		return &Definition{}, r.Findings
	}
	d := (&binder{r}).definition(root)
	r.ReportForms("a definition as export writes it: other programs may not read this form",
		"import it, and export it again")
	r.Findings.Sort()
	return d, r.Findings
}

// binder builds a definition from a syntax tree and collects its findings.
type binder struct{ *tree.Reader }

// text returns the string under key, or "" if it is missing.
func (b *binder) text(n *tree.Node, key string) string { return valueOr(b.Text(n, key), "") }

// valueOr returns *value, or missing if value is nil.
func valueOr[T any](value *T, missing T) T {
	if value == nil {
		return missing
	}
	return *value
}

// The keys of the tables.
const (
	keyVersion  = "version"
	keyClusters = "clusters"
	keyRegions  = "regions"
	keyTiming   = "timing"
	keyNodes    = "nodes"
	keyName     = "name"
	keyMode     = "heartbeat_mode"
	keyNumber   = "number"
	keyAddress  = "address"
	keyPort     = "port"
)

// definition reads the top-level table. The two lists that b.Table takes are
// the known keys and the required keys.
func (b *binder) definition(root *tree.Node) *Definition {
	d := &Definition{}
	root = b.Table("the definition", root, []string{keyVersion, keyClusters}, []string{keyClusters})
	if v := valueOr(b.Number(root, keyVersion), Version); v != Version {
		b.Add(root.Table[keyVersion], tree.Fault(CodeVersion, fmt.Sprintf("version %d", v), fmt.Sprint(Version),
			"export it again with this version of o2cb_ctl, or import it with a newer version"))
	}
	seen := map[string]bool{}
	clusters := b.List(root, keyClusters)
	if len(clusters) > MaxClusters {
		b.ReportAt(root, keyClusters, tree.Fault(CodeManyClusters, fmt.Sprintf("%d clusters", len(clusters)),
			fmt.Sprintf("at most %d", MaxClusters), "import them in parts"))
		return d
	}
	for _, n := range clusters {
		c := b.cluster(n)
		if seen[c.Name] && c.Name != "" {
			b.ReportAt(n, keyName, tree.Fault(CodeDuplicateCluster,
				fmt.Sprintf("cluster %q appears twice", textfile.Excerpt(c.Name)),
				"each cluster once", "rename or remove one of the two"))
		}
		seen[c.Name] = true
		d.Clusters = append(d.Clusters, c)
	}
	return d
}

// cluster reads one cluster and applies the rules of package cluster to what could be read.
func (b *binder) cluster(n *tree.Node) *cluster.Cluster {
	n = b.Table("a cluster", n, []string{keyName, keyMode, keyRegions, keyTiming, keyNodes}, []string{keyName})
	c := &cluster.Cluster{Name: b.text(n, keyName), HeartbeatMode: cluster.LocalHeartbeat}
	if mode := b.text(n, keyMode); n.Table[keyMode] != nil {
		c.HeartbeatMode = b.mode(n.Table[keyMode], mode)
		if mode == "" {
			b.ReportAt(n, keyMode, cluster.Violation{Code: cluster.CodeHeartbeatMode, Severity: cluster.SeverityError,
				Found: "an empty heartbeat mode", Expected: "local or global", Mend: "write one, or remove the line"})
		}
	}
	regions, nodes := b.List(n, keyRegions), b.List(n, keyNodes)
	for _, r := range regions {
		name, ok := r.Value.(string)
		if !ok {
			b.WrongType(r, "a region", "the UUID of a volume")
		}
		c.Regions = append(c.Regions, cluster.Region{Name: name})
	}
	for i, m := range nodes {
		nodes[i] = b.Table("a node", m,
			[]string{keyName, keyNumber, keyAddress, keyPort}, []string{keyName, keyNumber, keyAddress})
		c.Nodes = append(c.Nodes, b.node(nodes[i]))
	}
	c.Timing = b.timing(n)
	for _, v := range c.Check() {
		switch v.Subject.Kind {
		case cluster.KindNode:
			b.ReportAt(nodes[v.Subject.Index], nodeKey(v.Subject.Attribute), v)
		case cluster.KindHeartbeat:
			b.Report(regions[v.Subject.Index], v)
		default:
			b.ReportAt(n, v.Subject.Attribute, v)
		}
	}
	return c
}

// nodeKey returns the key of an attribute of cluster.conf.
func nodeKey(attribute string) string {
	switch attribute {
	case cluster.AttributeAddress:
		return keyAddress
	case cluster.AttributePort:
		return keyPort
	}
	return attribute
}

// node reads one node of a cluster. A missing number becomes -1, which is
// invalid.
func (b *binder) node(n *tree.Node) cluster.Node {
	m := cluster.Node{
		Name:   b.text(n, keyName),
		Number: clampInt(valueOr(b.Number(n, keyNumber), -1)),
		Port:   clampInt(valueOr(b.Number(n, keyPort), cluster.DefaultPort)),
	}
	text := b.text(n, keyAddress)
	// Two other forms of an address are accepted with a warning: 10.0.0.1/24,
	// and 10.0.0.1:7777 if that is the node's port.
	address, err := netip.ParseAddr(text)
	if network, prefixErr := netip.ParsePrefix(text); prefixErr == nil {
		b.Note(n.Table[keyAddress], "an address with a prefix length")
		address, err = network.Addr(), nil
	}
	fix := "write the address itself: host names are not looked up"
	if at, portErr := netip.ParseAddrPort(text); portErr == nil {
		fix = fmt.Sprintf("write %s, and the port as %s", at.Addr(), keyPort)
		if int(at.Port()) == m.Port {
			b.Note(n.Table[keyAddress], "an address with its port")
			address, err = at.Addr(), nil
		}
	}
	if err != nil && n.Table[keyAddress] != nil {
		b.ReportAt(n, keyAddress, tree.Fault(cluster.CodeAddressInvalid,
			fmt.Sprintf("address %q", textfile.Excerpt(text)),
			"four numbers from 0 to 255 without leading zeros, such as 192.168.0.7", fix))
	}
	m.Address = address
	return m
}

// clampInt limits n to the range of a 32-bit int. A number outside that range is invalid, and stays
// invalid.
func clampInt(n int64) int { return int(min(max(n, math.MinInt32), math.MaxInt32)) }

// timing reads the timing, which may be missing, as may each of its keys.
func (b *binder) timing(n *tree.Node) cluster.Timing {
	t := n.Table[keyTiming]
	if t == nil {
		return cluster.Timing{}
	}
	var known []string
	for _, s := range cluster.TimingSettings() {
		known = append(known, string(s))
	}
	t = b.Table(keyTiming, t, known, nil)
	timing := cluster.Timing{
		IdleTimeout:    time.Duration(b.timingNumber(t, cluster.IdleTimeout)) * time.Millisecond,
		KeepaliveDelay: time.Duration(b.timingNumber(t, cluster.KeepaliveDelay)) * time.Millisecond,
		ReconnectDelay: time.Duration(b.timingNumber(t, cluster.ReconnectDelay)) * time.Millisecond,
		DeadThreshold:  int(b.timingNumber(t, cluster.DeadThreshold)),
		FenceMethod:    b.text(t, string(cluster.FenceMethod)),
	}
	broken := timing.Check()
	if timing.FenceMethod == "" && t.Table[string(cluster.FenceMethod)] != nil {
		broken = append(broken, cluster.CheckFenceMethod("")...) // an empty string is not the same as a missing key
	}
	for _, v := range broken {
		b.ReportAt(t, v.Subject.Attribute, v)
	}
	return timing
}

// timingNumber reads one number. It returns 0 if the number is missing or invalid. An explicit 0 is
// invalid.
func (b *binder) timingNumber(t *tree.Node, s cluster.Setting) int64 {
	number := valueOr(b.Number(t, string(s)), 0)
	v := t.Table[string(s)]
	if v == nil || b.Bad[v] {
		return 0
	}
	for _, broken := range cluster.CheckTimingNumber(s, uint64(number)) {
		if broken.Severity == cluster.SeverityError {
			b.Report(v, broken)
			return 0
		}
	}
	return number
}

// mode returns a heartbeat mode, which may be in capitals.
func (b *binder) mode(n *tree.Node, text string) cluster.HeartbeatMode {
	mode := cluster.HeartbeatMode(strings.ToLower(strings.TrimSpace(text)))
	known := mode == cluster.LocalHeartbeat || mode == cluster.GlobalHeartbeat
	if !known || string(mode) == text {
		return cluster.HeartbeatMode(text)
	}
	b.Note(n, "a heartbeat mode in capitals")
	return mode
}
