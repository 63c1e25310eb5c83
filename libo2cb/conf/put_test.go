// SPDX-License-Identifier: Apache-2.0

package conf_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

func numberedNode(n int) cluster.Node {
	return cluster.Node{Name: fmt.Sprint("n", n), Number: n, Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}), Port: 7777}
}

func numberedRegion(n int) cluster.Region { return cluster.Region{Name: fmt.Sprintf("%032X", n)} }

// sampleFile has clusters of three nodes and two regions each.
func sampleFile(t testing.TB, names ...string) *conf.File {
	var all []*cluster.Cluster
	for _, name := range names {
		all = append(all, &cluster.Cluster{Name: name, HeartbeatMode: cluster.GlobalHeartbeat,
			Nodes:   []cluster.Node{numberedNode(1), numberedNode(2), numberedNode(3)},
			Regions: []cluster.Region{numberedRegion(1), numberedRegion(2)}})
	}
	f, _ := conf.Parse("cluster.conf", nil)
	if err := f.AddClusters(all...); err != nil {
		t.Fatal(err)
	}
	return f
}

func printClusters(all ...*cluster.Cluster) (text string) {
	for _, c := range all {
		text += fmt.Sprintln(c.Name, c.Mode(), c.Nodes, c.Regions)
	}
	return text
}

// randomEdit returns one edit of model in two forms: on a cluster, and with a method of File.
// No object has the number unused yet.
func randomEdit(r *rand.Rand, model *cluster.Cluster, unused int) (func(*cluster.Cluster), func(*conf.File) error) {
	name, node, region := model.Name, numberedNode(unused), numberedRegion(unused)
	i := r.IntN(max(1, len(model.Nodes)))
	set := func(attribute string, value any) func(*conf.File) error {
		return func(f *conf.File) error {
			return f.SetNodeAttribute(name, model.Nodes[i].Name, attribute, fmt.Sprint(value))
		}
	}
	switch choice := r.IntN(9); {
	case choice < 2 || len(model.Nodes) == 0:
		return func(c *cluster.Cluster) { c.Nodes = append(c.Nodes, node) },
			func(f *conf.File) error { return f.AddNode(name, node) }
	case choice == 2:
		return func(c *cluster.Cluster) { c.Nodes = slices.Delete(c.Nodes, i, i+1) },
			func(f *conf.File) error { return f.RemoveNode(name, model.Nodes[i].Name) }
	case choice == 3:
		return func(c *cluster.Cluster) { c.Nodes[i].Port = unused }, set(cluster.AttributePort, unused)
	case choice == 4:
		return func(c *cluster.Cluster) { c.Nodes[i].Number = unused }, set(cluster.AttributeNumber, unused)
	case choice == 5:
		return func(c *cluster.Cluster) { c.Nodes[i].Address = node.Address }, set(cluster.AttributeAddress, node.Address)
	case choice == 6:
		mode := []cluster.HeartbeatMode{cluster.LocalHeartbeat, cluster.GlobalHeartbeat}[r.IntN(2)]
		return func(c *cluster.Cluster) { c.HeartbeatMode = mode },
			func(f *conf.File) error { return f.SetHeartbeatMode(name, mode) }
	case choice == 7 && len(model.Regions) > 0:
		return func(c *cluster.Cluster) { c.Regions = slices.Delete(c.Regions, 0, 1) },
			func(f *conf.File) error { return f.RemoveRegion(name, model.Regions[0].Name) }
	}
	return func(c *cluster.Cluster) { c.Regions = append(c.Regions, region) },
		func(f *conf.File) error { return f.AddRegion(name, region.Name) }
}

// TestSavedEditsMatchModel makes random edits, and compares the file on disk with a model after each save.
func TestSavedEditsMatchModel(t *testing.T) {
	for seed := range seeds.Count(5, 40) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		path := filepath.Join(t.TempDir(), "cluster.conf")
		model := sampleFile(t, "web", "db").Clusters()
		unused := 10
		editOnce := func(f *conf.File) (err error) {
			if len(f.Clusters()) == 0 {
				return f.AddClusters(model...)
			}
			unused++
			i := r.IntN(len(model))
			change, call := randomEdit(r, model[i], unused)
			c := []*cluster.Cluster{f.Cluster(model[i].Name), f.Clusters()[i]}[r.IntN(2)]
			change(c)
			switch r.IntN(4) {
			case 0:
				return nil // a change without Put has no effect
			case 1:
				err = call(f)
			default:
				err = f.Put(c)
			}
			change(model[i])
			clear(c.Nodes) // the file must not have kept them
			return err
		}
		for round := range 10 {
			err := conf.Edit(t.Context(), path, func(f *conf.File) error {
				for range 6 {
					if err := editOnce(f); err != nil {
						return err
					}
				}
				return nil
			})
			saved, _, loadErr := conf.Load(path)
			if err != nil || loadErr != nil {
				t.Fatalf("seed %d, round %d: %v, %v", seed, round, err, loadErr)
			}
			if got, want := printClusters(saved.Clusters()...), printClusters(model...); got != want {
				t.Fatalf("seed %d, round %d: the file has\n%swant\n%s", seed, round, got, want)
			}
		}
	}
}

func TestResultsAreCopies(t *testing.T) {
	f, findings := conf.Parse("f", bytes.Replace(sampleFile(t, "web").Bytes(), []byte("7777"), []byte("0"), 1))
	want := printClusters(f.Clusters()...)
	clear(findings)
	clear(f.Findings())
	clear(f.Cluster("web").Regions)
	clear(f.Clusters()[0].Nodes)
	if got := printClusters(f.Clusters()...); got != want || f.Findings()[0].Code != cluster.CodePortRange {
		t.Errorf("the file has %s with %v", got, f.Findings())
	}
}

func TestFailedPutChangesNothing(t *testing.T) {
	f := sampleFile(t, "web")
	before, c := f.Bytes(), f.Cluster("web")
	c.Nodes[0].Name = "a\x00b"
	if err := f.Put(c); err == nil || !bytes.Equal(f.Bytes(), before) {
		t.Errorf("Put: %v\n%s", err, f.Bytes())
	}
	f, _ = conf.Parse("f", nil)
	if err := f.AddClusters(&cluster.Cluster{Name: "db"}, c); err == nil || len(f.Bytes()) > 0 {
		t.Errorf("AddClusters: %v\n%s", err, f.Bytes())
	}
}

func TestPutRemovesDuplicates(t *testing.T) {
	text := strings.NewReplacer("n2", "n1", numberedRegion(2).Name, numberedRegion(1).Name).Replace(string(sampleFile(t, "web").Bytes()))
	for i := range 2 {
		f, _ := conf.Parse("f", []byte(text))
		c := f.Cluster("web")
		c.Nodes, c.Regions = slices.Delete(c.Nodes, i, i+1), c.Regions[:1]
		if err := f.Put(c); err != nil || len(f.Findings()) > 0 || printClusters(f.Clusters()...) != printClusters(c) {
			t.Errorf("without node %d: %v\n%s", i, err, f.Bytes())
		}
	}
}

// BenchmarkPutUnchanged does the work of a repeated import of 1,000 clusters.
func BenchmarkPutUnchanged(b *testing.B) {
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprint("c", i))
	}
	f := sampleFile(b, names...)
	for b.Loop() {
		for _, name := range names {
			if err := f.Put(f.Cluster(name)); err != nil {
				b.Fatal(err)
			}
		}
	}
}
