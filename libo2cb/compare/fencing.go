// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"bytes"
	"encoding/binary"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// fencing is what a node publishes about its fencing, in the layout of the value block. It holds nothing of the
// content of a fence file, not even a digest, because those files have passwords.
type fencing struct {
	Magic            [4]byte // a later layout may only use the spare bytes, or must change this
	Storage, Restart bool
	After            [10]byte // the value of O2CB_FENCE_AFTER
	Files            [32]byte // a bit for each node that has a fence file
	Notify           bool     // O2CB_NOTIFY is set; its value may be secret
	_                [15]byte
}

const fencingMagic = "o2cf"

// readFencing returns this node's value block. It is empty if the settings cannot be read.
func (q *Inquiry) readFencing() []byte {
	block := make([]byte, peers.RecordSize)
	s, _, _, err := settings.LoadMachine(q.Root)
	if err != nil {
		return block
	}
	f := fencing{Magic: [4]byte([]byte(fencingMagic)), Storage: s.StorageFencing, Restart: s.FenceRestart, Notify: s.Notify != ""}
	if copy(f.After[:], s.FenceAfter) == 0 {
		copy(f.After[:], settings.DefaultFenceAfter)
	}
	for _, n := range q.cluster.Nodes {
		if _, err := os.Stat(q.path(fencefile.Dir + "/" + n.Name)); err == nil {
			f.Files[n.Number/8] |= 1 << (n.Number % 8)
		}
	}
	_, _ = binary.Encode(block, binary.BigEndian, f) // it fits
	return block
}

func decodeFencing(block []byte) (f fencing, ok bool) {
	_, err := binary.Decode(block, binary.BigEndian, &f)
	return f, err == nil && bytes.HasPrefix(block, []byte(fencingMagic))
}

func (f fencing) hasFile(node int) bool { return f.Files[node/8]&(1<<(node%8)) != 0 }

// compareFencing returns how the fencing of a peer differs. An older peer publishes none, and has no differences.
func (q *Inquiry) compareFencing(peer int, block []byte) (found []peers.Difference) {
	own, known := decodeFencing(q.fencing)
	theirs, published := decodeFencing(block)
	if !known || !published {
		return nil
	}
	add := func(setting, own, theirs string) {
		if own != theirs {
			found = append(found, peers.Difference{Setting: setting, Own: own, Theirs: theirs})
		}
	}
	add(settings.StorageFencing, strconv.FormatBool(own.Storage), strconv.FormatBool(theirs.Storage))
	add(settings.FenceAfter, unix.ByteSliceToString(own.After[:]), unix.ByteSliceToString(theirs.After[:]))
	add(settings.FenceRestart, strconv.FormatBool(own.Restart), strconv.FormatBool(theirs.Restart))
	words := map[bool]string{true: "present", false: "missing"}
	add(settings.Notify, words[own.Notify], words[theirs.Notify])
	for _, n := range q.cluster.Nodes {
		// A node does not need its own file.
		if here, there := own.hasFile(n.Number), theirs.hasFile(n.Number); !here && !n.Local || !there && n.Number != peer {
			add(fencefile.Dir+"/"+n.Name, words[here], words[there])
		}
	}
	return found
}
