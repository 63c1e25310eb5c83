// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"maps"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// NodeCache saves system calls for a program that reads a large cluster several times. It does not change the results.
// The zero value is ready for use, and is safe for concurrent use.
//
// The kernel accepts the number, the port and the address of a node only once (o2nm_node_num_store and its
// neighbours in fs/ocfs2/cluster/nodemanager.c). So a node with other values has another directory.
type NodeCache struct {
	mu    sync.Mutex // guards nodes, and is held during a reading
	nodes map[dirID]cluster.Node
}

// dirID distinguishes a directory from an earlier one of the same name, because configfs does not reuse the numbers
// of inodes (get_next_ino in fs/inode.c). Its time stamps are useless: each read of an attribute changes them.
type dirID struct {
	name  string
	inode uint64
}

// WithCache returns an FS whose method Cluster reads the attributes of a node only if cache lacks them.
// cache may be nil.
func (f *FS) WithCache(cache *NodeCache) *FS {
	cached := *f
	cached.cache = cache
	return &cached
}

// readNodes is like the function readNodes.
func (c *NodeCache) readNodes(d *dir) ([]cluster.Node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	group, err := d.sub("node")
	if err != nil {
		return nil, err
	}
	defer group.close()
	// Identify the directories first. If one is replaced during the reading, its entry then never matches again.
	inodes, err := nodeInodes(group)
	if err != nil {
		return nil, err
	}
	if c.isCurrent(group, inodes) {
		return slices.SortedFunc(maps.Values(c.nodes), compareNodes), nil
	}
	c.nodes = nil
	nodes, err := readNodes(d)
	if err != nil {
		return nil, err
	}
	c.nodes = make(map[dirID]cluster.Node, len(nodes))
	for _, n := range nodes {
		c.nodes[dirID{name: n.Name, inode: inodes[n.Name]}] = n
	}
	return nodes, nil
}

// isCurrent reports whether the kernel still has exactly the cached nodes.
func (c *NodeCache) isCurrent(group *dir, inodes map[string]uint64) bool {
	if len(inodes) != len(c.nodes) {
		return false
	}
	hasLocal := false
	for id, n := range c.nodes {
		if inodes[id.name] != id.inode {
			return false
		}
		// A node that reads as number 0 may have been incomplete, and its registration may have continued since.
		if n.Number == 0 {
			now, err := readNode(group, n.Name)
			now.Local = n.Local
			if err != nil || now != n {
				return false
			}
		}
		// The attribute local can change. While this node has it, no other node can.
		if n.Local {
			hasLocal, _ = readBool(group, n.Name+"/local") // after an error, the full reading reports it
		}
	}
	return hasLocal
}

// nodeInodes returns the inode of each directory in group, by name.
func nodeInodes(group *dir) (map[string]uint64, error) {
	names, err := group.list()
	if err != nil {
		return nil, err
	}
	inodes := make(map[string]uint64, len(names))
	for _, name := range names {
		var stat unix.Stat_t
		if err := unix.Fstatat(group.fd, name, &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return nil, newError("read", group.path+"/"+name, "", err)
		}
		inodes[name] = stat.Ino
	}
	return inodes, nil
}
