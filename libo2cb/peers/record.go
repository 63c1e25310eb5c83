// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// RecordSize is the size of an encoded Record. It equals the size of a lock's value block
// (DLM_LVB_LEN in fs/ocfs2/dlm/dlmapi.h).
const RecordSize = 64

// Record is the information that a node publishes about itself.
type Record struct {
	Node   int    // its number, 0..254
	Layout Layout // the layout in its kernel
	// Timing is the timing in its kernel, in whole milliseconds up to 49 days. A fence method other
	// than "reset" or "panic" is decoded as "other".
	Timing cluster.Timing
	// File is the digest of the layout in its configuration file. It is zero if the file cannot be
	// read or lacks the cluster.
	File Digest
}

// Errors returned by Decode.
var (
	// ErrEmpty means that all bytes are zero: nothing was published, or the record was lost with
	// the node that last read it.
	ErrEmpty = errors.New("nothing is published")
	// ErrForeign means that the block holds something other than a Record.
	ErrForeign = errors.New("not a record of o2cb_ctl")
	// ErrVersion means that the record comes from another version of this program.
	ErrVersion = errors.New("a record of another version of o2cb_ctl")
	// ErrDamaged means that the checksum is wrong or a value is out of range.
	ErrDamaged = errors.New("a damaged record")
)

const (
	magic   = "o2cp"
	version = 1
)

// Places in an encoded record. Numbers are big-endian.
const (
	atVersion     = 4
	atNode        = 5
	atMode        = 6
	atFence       = 7
	atTiming      = 8 // four numbers of 32 bits
	atNodes       = 24
	atRegions     = 30
	atFile        = 36
	atNodeCount   = 42
	atRegionCount = 43
	atName        = 44
	atChecksum    = 60
)

// Codes of the heartbeat mode in a record.
const (
	codeLocal  = 1
	codeGlobal = 2
)

// fences returns the words for the fence method, in the order of their codes; the
// last stands for all others.
func fences() []string { return []string{"", "reset", "panic", "other"} }

// Encode returns the record as a value block. Values that do not fit are clamped, as described at the fields.
func (r Record) Encode() [RecordSize]byte {
	var b [RecordSize]byte
	copy(b[:], magic)
	b[atVersion] = version
	b[atNode] = byte(r.Node)
	b[atMode] = codeLocal
	if r.Layout.Mode == cluster.GlobalHeartbeat {
		b[atMode] = codeGlobal
	}
	b[atFence] = fenceCode(r.Timing.FenceMethod)
	for i, n := range []int64{r.Timing.IdleTimeout.Milliseconds(), r.Timing.KeepaliveDelay.Milliseconds(),
		r.Timing.ReconnectDelay.Milliseconds(), int64(r.Timing.DeadThreshold)} {
		binary.BigEndian.PutUint32(b[atTiming+4*i:], uint32(min(max(n, 0), math.MaxUint32)))
	}
	copy(b[atNodes:], r.Layout.Nodes[:])
	copy(b[atRegions:], r.Layout.Regions[:])
	copy(b[atFile:], r.File[:])
	b[atNodeCount] = byte(count(r.Layout.NodeCount))
	b[atRegionCount] = byte(count(r.Layout.RegionCount))
	copy(b[atName:atChecksum], r.Layout.Name)
	seal(&b)
	return b
}

// seal puts the checksum in.
func seal(b *[RecordSize]byte) {
	binary.BigEndian.PutUint32(b[atChecksum:], crc32.ChecksumIEEE(b[:atChecksum]))
}

func fenceCode(method string) byte {
	words := fences()
	if code := slices.Index(words, method); code >= 0 {
		return byte(code)
	}
	return byte(len(words) - 1)
}

// Decode returns the record in a value block. It fails with ErrEmpty, ErrForeign,
// ErrVersion or ErrDamaged.
func Decode(block []byte) (Record, error) {
	var r Record
	switch {
	case len(bytes.Trim(block, "\x00")) == 0:
		return r, ErrEmpty
	case len(block) != RecordSize || string(block[:len(magic)]) != magic:
		return r, ErrForeign
	case binary.BigEndian.Uint32(block[atChecksum:]) != crc32.ChecksumIEEE(block[:atChecksum]):
		return r, ErrDamaged
	case block[atVersion] != version:
		return r, fmt.Errorf("%w: %d, this one knows %d", ErrVersion, block[atVersion], version)
	}
	mode, fence := block[atMode], int(block[atFence])
	isUnknownMode := mode != codeLocal && mode != codeGlobal
	if isUnknownMode || fence >= len(fences()) || block[atNode] > cluster.MaxNodeNumber {
		return r, ErrDamaged
	}
	number := func(i int) int64 { return int64(binary.BigEndian.Uint32(block[atTiming+4*i:])) }
	milliseconds := func(i int) time.Duration { return time.Duration(number(i)) * time.Millisecond }
	r.Node = int(block[atNode])
	r.Timing = cluster.Timing{IdleTimeout: milliseconds(0), KeepaliveDelay: milliseconds(1), ReconnectDelay: milliseconds(2),
		DeadThreshold: int(number(3)), FenceMethod: fences()[fence]}
	r.Layout.Mode = cluster.LocalHeartbeat
	if mode == codeGlobal {
		r.Layout.Mode = cluster.GlobalHeartbeat
	}
	copy(r.Layout.Nodes[:], block[atNodes:])
	copy(r.Layout.Regions[:], block[atRegions:])
	copy(r.File[:], block[atFile:])
	r.Layout.NodeCount, r.Layout.RegionCount = int(block[atNodeCount]), int(block[atRegionCount])
	r.Layout.Name = unix.ByteSliceToString(block[atName:atChecksum])
	return r, nil
}

// Digest is a hash of part of a configuration. It detects accidental differences, and does not
// resist an attacker. The zero Digest means that the part is unknown.
type Digest [6]byte

// String returns the digest as 12 hexadecimal digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// Layout summarizes the nodes and heartbeat regions of a cluster. Each part has its own field, so
// that a comparison can show which part differs.
type Layout struct {
	Name    string // the cluster's name, truncated to 16 bytes
	Mode    cluster.HeartbeatMode
	Nodes   Digest
	Regions Digest // the global heartbeat regions; the digest of an empty list in local mode
	// The numbers of nodes and regions, from 0 to 255.
	NodeCount, RegionCount int
}

// LayoutOf returns the layout of a cluster. It ignores the order of nodes and regions, the case of
// their names, and the dashes in a UUID.
func LayoutOf(c *cluster.Cluster) Layout {
	l := Layout{Name: c.Name[:min(len(c.Name), cluster.MaxClusterName)], Mode: c.Mode()}
	nodes := slices.Clone(c.Nodes)
	slices.SortStableFunc(nodes, func(a, b cluster.Node) int { return cmp.Compare(a.Number, b.Number) })
	lines := make([]string, len(nodes))
	for i, n := range nodes {
		lines[i] = fmt.Sprintf("%d %s %s %d", n.Number, strings.ToLower(n.Name), n.Address, n.Port)
	}
	l.Nodes, l.NodeCount = digest(lines), count(len(lines))

	var regions []string
	if l.Mode == cluster.GlobalHeartbeat { // in local mode they come and go with the mounts
		for _, r := range c.Regions {
			regions = append(regions, strings.ToUpper(strings.ReplaceAll(r.Name, "-", "")))
		}
		slices.Sort(regions)
	}
	l.Regions, l.RegionCount = digest(regions), count(len(regions))
	return l
}

// count fits a number into a byte of the record.
func count(n int) int { return min(n, 255) }

// Digest returns one digest of all parts, never zero.
func (l Layout) Digest() Digest {
	return digest([]string{l.Name, string(l.Mode), l.Nodes.String(), l.Regions.String()})
}

// Describe returns the value of SettingNodes, SettingRegions or SettingMode as text.
func (l Layout) Describe(setting string) string {
	switch setting {
	case SettingNodes:
		return list(l.NodeCount, "node", l.Nodes)
	case SettingRegions:
		return list(l.RegionCount, "region", l.Regions)
	case SettingMode:
		return string(l.Mode)
	}
	return ""
}

// digest returns the digest of some lines, never zero.
func digest(lines []string) Digest {
	h := sha256.New()
	for _, line := range lines {
		// The length keeps the bounds of the lines apart. A hash does not fail.
		_, _ = fmt.Fprintf(h, "%d %s", len(line), line)
	}
	var d Digest
	copy(d[:], h.Sum(nil))
	if d == (Digest{}) {
		d[0] = 1
	}
	return d
}

// Names of the settings that can differ, in addition to the settings of cluster.Timing.
const (
	SettingName    = "cluster_name"
	SettingMode    = "heartbeat_mode"
	SettingNodes   = "nodes"
	SettingRegions = "regions" // the regions of a global heartbeat
	SettingFile    = "file"    // the configuration file, if it differs from the running cluster
)

// Difference is a setting that has another value on another node.
type Difference struct {
	Setting string `json:"setting"`
	Own     string `json:"own"`
	Theirs  string `json:"theirs"`
}

// String returns the difference as "dead_threshold is 31 there and 5 here".
func (d Difference) String() string {
	if d.Setting == SettingFile {
		return fmt.Sprintf("cluster.conf %s there, and %s here", describeFile(d.Theirs), describeFile(d.Own))
	}
	return fmt.Sprintf("%s is %s there and %s here", d.Setting, d.Theirs, d.Own)
}

// Compare returns the differences between two records. A configuration file is reported only if it
// differs from the running cluster on its node, because otherwise it would repeat the differences
// of the layouts.
func Compare(own, theirs Record) []Difference {
	var found []Difference
	add := func(setting, own, theirs string) {
		if own != theirs {
			found = append(found, Difference{setting, own, theirs})
		}
	}
	a, b := own.Layout, theirs.Layout
	add(SettingName, a.Name, b.Name)
	add(SettingMode, a.Describe(SettingMode), b.Describe(SettingMode))
	add(SettingNodes, a.Describe(SettingNodes), b.Describe(SettingNodes))
	if a.Mode == b.Mode {
		add(SettingRegions, a.Describe(SettingRegions), b.Describe(SettingRegions))
	}
	for _, s := range cluster.TimingSettings() {
		add(string(s), cmp.Or(own.Timing.Get(s), "unknown"), cmp.Or(theirs.Timing.Get(s), "unknown"))
	}
	if own.File != theirs.File {
		add(SettingFile, own.file(), theirs.file())
	}
	return found
}

// Values of SettingFile in a Difference.
const (
	fileUnreadable = "not readable"
	fileApplied    = "what runs"
)

func describeFile(value string) string {
	switch value {
	case fileUnreadable:
		return "cannot be read"
	case fileApplied:
		return "matches the running cluster"
	}
	return "has changes that are not applied"
}

// file says what the configuration file of a node is to what runs there.
func (r Record) file() string {
	switch r.File {
	case Digest{}:
		return fileUnreadable
	case r.Layout.Digest():
		return fileApplied
	default:
		return fmt.Sprintf("not what runs (%s)", r.File)
	}
}

// list describes a list by its length and its digest.
func list(n int, noun string, d Digest) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s (%s)", n, noun, d)
}
