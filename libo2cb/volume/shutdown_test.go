// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
)

// TestShutdownNote: only a block that has stopped cleanly gets a note, and readers of heartbeats see no change.
func TestShutdownNote(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const stopped, running, fenced, unwritten = 1, 2, 3, 200
	data := image(t, "heartbeat-512")
	v, err := Read(bytes.NewReader(data), 512)
	must(err)
	for _, node := range []int{stopped, running, fenced} {
		block := data[(int(v.Area.StartBlock)+node)*512:][:512]
		clear(block)
		block[hbblock.Sequence], block[hbblock.Node] = 9, byte(node)
		if node != stopped {
			block[hbblock.Generation] = 1
		}
		binary.LittleEndian.PutUint32(block[hbblock.Checksum:], hbblock.CRC(block))
		if node == fenced {
			hbblock.End(block, hbblock.Note{Generation: 1})
		}
	}
	want, err := ReadSlots(bytes.NewReader(data), v.Area)
	must(err)
	f, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	must(err)
	defer f.Close()
	_, err = f.Write(data)
	must(err)

	for node, want := range map[int]error{stopped: nil, running: unix.EBUSY, fenced: unix.EBUSY, unwritten: nil, v.Area.Blocks: unix.ERANGE} {
		if err := v.WriteShutdownNote(f, node, time.Unix(77, 0)); !errors.Is(err, want) {
			t.Errorf("node %d: got %v, want %v", node, err, want)
		}
	}
	if notes, err := v.ShutdownNotes(f); !maps.Equal(notes, map[int]int64{stopped: 77, unwritten: 77}) {
		t.Errorf("notes: %v, %v", notes, err)
	}
	want = append(want, Slot{Number: unwritten, Node: unwritten, Sequence: 77, Valid: true})
	if got, err := ReadSlots(f, v.Area); !slices.Equal(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
