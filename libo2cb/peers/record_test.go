// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"encoding/hex"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// sample is a record with another value in each field.
func sample() Record {
	return Record{
		Node: 3,
		Layout: Layout{Name: "web", Mode: cluster.GlobalHeartbeat, Nodes: Digest{1, 2, 3, 4, 5, 6}, Regions: Digest{7, 8, 9, 10, 11, 12},
			NodeCount: 4, RegionCount: 2},
		Timing: cluster.Timing{IdleTimeout: 30 * time.Second, KeepaliveDelay: 2 * time.Second, ReconnectDelay: 1500 * time.Millisecond,
			DeadThreshold: 31, FenceMethod: "panic"},
		File: Digest{0xa, 0xb, 0xc, 0xd, 0xe, 0xf},
	}
}

// The bytes are what other versions of the program read: they may not change
// without another version number.
func TestEncodedBytes(t *testing.T) {
	const want = "6f326370" + "01" + "03" + "02" + "02" + // magic, version, node, mode, fence method
		"00007530" + "000007d0" + "000005dc" + "0000001f" + // timing
		"010203040506" + "0708090a0b0c" + "0a0b0c0d0e0f" + "04" + "02" + // digests, counts
		"77656200000000000000000000000000" // name
	block := sample().Encode()
	if got := hex.EncodeToString(block[:atChecksum]); got != want {
		t.Errorf("encoded as\n%s, want\n%s", got, want)
	}
}

func TestRoundTrip(t *testing.T) {
	for name, change := range map[string]func(*Record){
		"as it is":           func(*Record) {},
		"local":              func(r *Record) { r.Layout.Mode = cluster.LocalHeartbeat },
		"long name":          func(r *Record) { r.Layout.Name = "sixteen-bytes-ab" },
		"old kernel":         func(r *Record) { r.Timing = cluster.Timing{} },
		"unknown method":     func(r *Record) { r.Timing.FenceMethod = "other" },
		"highest node":       func(r *Record) { r.Node = cluster.MaxNodeNumber },
		"no file":            func(r *Record) { r.File = Digest{} },
		"255 nodes":          func(r *Record) { r.Layout.NodeCount = 255 },
		"the longest timing": func(r *Record) { r.Timing.IdleTimeout = (1<<32 - 1) * time.Millisecond },
	} {
		r := sample()
		change(&r)
		block := r.Encode()
		if got, err := Decode(block[:]); err != nil || got != r {
			t.Errorf("%s: %+v, %v, want %+v", name, got, err, r)
		}
	}
}

func TestEncodeBounds(t *testing.T) {
	r := sample()
	r.Timing.IdleTimeout = 1000 * 24 * time.Hour
	r.Timing.FenceMethod = "water"
	r.Layout.NodeCount = 999
	block := r.Encode()
	got, err := Decode(block[:])
	if err != nil || got.Timing.IdleTimeout != (1<<32-1)*time.Millisecond || got.Timing.FenceMethod != "other" || got.Layout.NodeCount != 255 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestDecodeRefuses(t *testing.T) {
	good := sample().Encode()
	changed := func(at int, value byte, sealed bool) []byte {
		b := good
		b[at] = value
		if sealed {
			setChecksum(&b)
		}
		return b[:]
	}
	for name, tt := range map[string]struct {
		block []byte
		want  error
	}{
		"zeros":           {make([]byte, RecordSize), ErrEmpty},
		"nothing":         {nil, ErrEmpty},
		"a short one":     {good[:RecordSize-1], ErrForeign},
		"another program": {changed(0, 'x', true), ErrForeign},
		"a flipped bit":   {changed(atNodes, 0xff, false), ErrDamaged},
		"another version": {changed(atVersion, 2, true), ErrVersion},
		"no such mode":    {changed(atMode, 0, true), ErrDamaged},
		"mode too high":   {changed(atMode, 3, true), ErrDamaged},
		"no such fence":   {changed(atFence, 4, true), ErrDamaged},
		"node 255":        {changed(atNode, 255, true), ErrDamaged},
	} {
		if r, err := Decode(tt.block); !errors.Is(err, tt.want) || r != (Record{}) {
			t.Errorf("%s: %+v, %v, want %v", name, r, err, tt.want)
		}
	}
}

// FuzzDecode has whatever another program may leave in a value block: it is
// refused, or a record that encodes to the same one.
func FuzzDecode(f *testing.F) {
	block := sample().Encode()
	f.Add(block[:])
	f.Add(make([]byte, RecordSize))
	f.Fuzz(func(t *testing.T, data []byte) {
		try := func(data []byte) {
			r, err := Decode(data)
			if err != nil {
				return
			}
			again := r.Encode()
			if got, err := Decode(again[:]); err != nil || got != r {
				t.Errorf("%x: %+v became %+v, %v", data, r, got, err)
			}
		}
		try(data)
		if len(data) == RecordSize { // and with a checksum that lets it through
			b := [RecordSize]byte(data)
			copy(b[:], magic)
			b[atVersion] = version
			setChecksum(&b)
			try(b[:])
		}
	})
}

func node(name string, number int, address string) cluster.Node {
	return cluster.Node{Name: name, Number: number, Address: netip.MustParseAddr(address), Port: 7777}
}

// global is a cluster of two nodes and two regions.
func global() *cluster.Cluster {
	return &cluster.Cluster{
		Name: "web", HeartbeatMode: cluster.GlobalHeartbeat,
		Nodes:   []cluster.Node{node("a", 0, "10.0.0.1"), node("b", 1, "10.0.0.2")},
		Regions: []cluster.Region{{Name: "52AA69F32F394C6EB28419F786C5BF0C"}, {Name: "62AA69F32F394C6EB28419F786C5BF0C"}},
	}
}

// What does not change the meaning does not change the layout.
func TestLayoutIsCanonical(t *testing.T) {
	want := LayoutOf(global())
	for name, change := range map[string]func(c *cluster.Cluster){
		"order of nodes":       func(c *cluster.Cluster) { c.Nodes[0], c.Nodes[1] = c.Nodes[1], c.Nodes[0] },
		"order of regions":     func(c *cluster.Cluster) { c.Regions[0], c.Regions[1] = c.Regions[1], c.Regions[0] },
		"spelling of a region": func(c *cluster.Cluster) { c.Regions[0].Name = "52aa69f3-2f39-4c6e-b284-19f786c5bf0c" },
		"case of a node":       func(c *cluster.Cluster) { c.Nodes[0].Name = "A" },
		"who is local":         func(c *cluster.Cluster) { c.Nodes[0].Local = true },
		"a region's device":    func(c *cluster.Cluster) { c.Regions[0].Device = "sda" },
	} {
		c := global()
		change(c)
		if got := LayoutOf(c); got != want {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
	c := global()
	c.HeartbeatMode, c.Regions = "", nil
	local := LayoutOf(c)
	c.HeartbeatMode, c.Regions = cluster.LocalHeartbeat, global().Regions // those of mounts
	if got := LayoutOf(c); got != local {
		t.Errorf("regions of local mode: %+v, want %+v", got, local)
	}
}

// Everything else does, in its own part and in the whole.
func TestLayoutTellsApart(t *testing.T) {
	was := LayoutOf(global())
	for name, tt := range map[string]struct {
		change func(c *cluster.Cluster)
		part   func(Layout) any
	}{
		"name":        {func(c *cluster.Cluster) { c.Name = "db" }, func(l Layout) any { return l.Name }},
		"mode":        {func(c *cluster.Cluster) { c.HeartbeatMode = "" }, func(l Layout) any { return l.Mode }},
		"node number": {func(c *cluster.Cluster) { c.Nodes[0].Number = 2 }, func(l Layout) any { return l.Nodes }},
		"node name":   {func(c *cluster.Cluster) { c.Nodes[0].Name = "ab" }, func(l Layout) any { return l.Nodes }},
		"node port":   {func(c *cluster.Cluster) { c.Nodes[0].Port = 7778 }, func(l Layout) any { return l.Nodes }},
		"address":     {func(c *cluster.Cluster) { c.Nodes[1].Address = netip.MustParseAddr("10.0.0.3") }, func(l Layout) any { return l.Nodes }},
		"one node":    {func(c *cluster.Cluster) { c.Nodes = c.Nodes[:1] }, func(l Layout) any { return l.NodeCount }},
		"one region":  {func(c *cluster.Cluster) { c.Regions = c.Regions[:1] }, func(l Layout) any { return l.RegionCount }},
		"region":      {func(c *cluster.Cluster) { c.Regions[0].Name = "7" }, func(l Layout) any { return l.Regions }},
	} {
		c := global()
		tt.change(c)
		got := LayoutOf(c)
		if tt.part(got) == tt.part(was) || got.Digest() == was.Digest() {
			t.Errorf("%s: %+v is as before", name, got)
		}
	}
	if a, b := digest([]string{"ab", "c"}), digest([]string{"a", "bc"}); a == b {
		t.Error("the bounds of lines do not count")
	}
}

func TestCompare(t *testing.T) {
	own := Record{Layout: LayoutOf(global()), Timing: sample().Timing}
	own.File = own.Layout.Digest()
	for name, tt := range map[string]struct {
		change func(*Record)
		want   []Difference
	}{
		"nothing":      {func(*Record) {}, nil},
		"another node": {func(r *Record) { r.Node = 7 }, nil},
		"threshold":    {func(r *Record) { r.Timing.DeadThreshold = 61 }, []Difference{{Setting: "dead_threshold", Own: "31", Theirs: "61"}}},
		"missing":      {func(r *Record) { r.Timing.FenceMethod = "" }, []Difference{{Setting: "fence_method", Own: "panic", Theirs: "unknown"}}},
		"two":          {func(r *Record) { r.Timing.IdleTimeout, r.Timing.KeepaliveDelay = 1e9, 5e8 }, []Difference{{Setting: "idle_timeout_ms", Own: "30000", Theirs: "1000"}, {Setting: "keepalive_delay_ms", Own: "2000", Theirs: "500"}}},
		"nodes": {func(r *Record) {
			r.Layout.Nodes, r.Layout.NodeCount = Digest{1}, 1
			r.File = r.Layout.Digest()
		}, []Difference{{Setting: "nodes", Own: "2 nodes (" + own.Layout.Nodes.String() + ")", Theirs: "1 node (010000000000)"}}},
		"regions": {func(r *Record) {
			r.Layout.Regions = Digest{2}
			r.File = r.Layout.Digest()
		}, []Difference{{Setting: "regions", Own: "2 regions (" + own.Layout.Regions.String() + ")", Theirs: "2 regions (020000000000)"}}},
		"mode, which implies the regions": {func(r *Record) {
			c := global()
			c.HeartbeatMode = ""
			r.Layout = LayoutOf(c)
			r.File = r.Layout.Digest()
		}, []Difference{{Setting: "heartbeat_mode", Own: "global", Theirs: "local"}}},
		"name": {func(r *Record) {
			r.Layout.Name = "db"
			r.File = r.Layout.Digest()
		}, []Difference{{Setting: "cluster_name", Own: "web", Theirs: "db"}}},
		"an edited file": {func(r *Record) { r.File = Digest{1} }, []Difference{{Setting: "file", Own: "what runs", Theirs: "not what runs (010000000000)"}}},
		"no file":        {func(r *Record) { r.File = Digest{} }, []Difference{{Setting: "file", Own: "what runs", Theirs: "not readable"}}},
	} {
		theirs := own
		tt.change(&theirs)
		got := Compare(own, theirs)
		if len(got) != len(tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
			continue
		}
		for i := range got {
			if got[i] != tt.want[i] {
				t.Errorf("%s: %v, want %v", name, got[i], tt.want[i])
			}
		}
	}
	if got := (Difference{Setting: "dead_threshold", Own: "31", Theirs: "61"}).String(); got != "dead_threshold is 61 there and 31 here" {
		t.Error(got)
	}
}
