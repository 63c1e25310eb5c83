// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// addNode writes the attributes of a node into the directory of a fixture's nodes.
func addNode(t *testing.T, nodes, name, number string) {
	t.Helper()
	for attribute, value := range map[string]string{"num": number, "ipv4_port": "7777", "ipv4_address": "10.0.1." + number, "local": "0"} {
		put(t, filepath.Join(nodes, name, attribute), value+"\n")
	}
}

func TestNodeCacheReadsOnce(t *testing.T) {
	fs, root := fixture(t, web)
	addNode(t, filepath.Join(root, "cluster/web/node"), "c", "9")
	opened := 0
	fs.openat = func(fd int, rel string, flags int) (int, error) {
		if strings.HasPrefix(rel, "c/") {
			opened++
		}
		return openBeneath(fd, rel, flags)
	}
	cache := new(NodeCache)
	for range 3 {
		if _, err := fs.WithCache(cache).Cluster("web"); err != nil {
			t.Fatal(err)
		}
	}
	if opened != 3 {
		t.Errorf("%d reads of the three attributes of a node", opened)
	}
}

// TestNodeCacheSeesChanges makes each change that the kernel allows.
func TestNodeCacheSeesChanges(t *testing.T) {
	fs, root := fixture(t, web)
	nodes := filepath.Join(root, "cluster/web/node")
	set := func(attribute, value string) func() {
		return func() { put(t, filepath.Join(nodes, attribute), value+"\n") }
	}
	cached := fs.WithCache(new(NodeCache))
	for _, step := range []struct {
		name   string
		change func()
	}{
		{"the first reading", func() {}},
		{"a new node", func() { addNode(t, nodes, "c", "9") }},
		{"a replaced node", func() {
			// The old directory stays, because this file system may reuse its inode.
			if err := os.Rename(filepath.Join(nodes, "c"), filepath.Join(root, "old")); err != nil {
				t.Fatal(err)
			}
			addNode(t, nodes, "c", "10")
		}},
		{"a node gets its number", set("b/num", "4")},
		{"no local node", set("a/local", "0")},
		{"a new local node", set("c/local", "1")},
		{"a removed node", func() { remove(t, filepath.Join(nodes, "b")) }},
	} {
		step.change()
		want, err := fs.Cluster("web")
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			got, err := cached.Cluster("web")
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s:\ngot  %+v, %v\nwant %+v", step.name, got, err, want)
			}
			got.Nodes[0].Port++ // the caller owns the result
		}
	}
}
