// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdfence"
	"github.com/o2cb-go/o2cb/internal/sys/control"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
)

// nbdMachine returns the disk below a logical volume on a partition of nbd0, and the supervisor's socket.
func nbdMachine(t *testing.T) (*Disk, string) {
	s := sysfs{t, t.TempDir()}
	s.add("nbd0", "backend", "clnbd data 18a2")
	s.add("nbd0/nbd0p1", "partition", "1")
	s.stack("dm-0", []string{"nbd0p1"}, "dm/uuid", "LVM-a")
	s.add("nbd1")
	if _, err := Below(s.root, "nbd1"); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "clnbd has not attached it") {
		t.Errorf("a disk of nbd-client: %v", err)
	}
	disks, err := Below(s.root, "dm-0")
	s.must(err)
	if d := disks[0]; d.ID != "clnbd data" || d.Name != "nbd0" || !slices.Equal(d.Contents(), []string{"dm-0"}) {
		t.Errorf("got %s, %s with %v", d.ID, d.Name, d.Contents())
	}
	socket := filepath.Join(s.root, nbdfence.ControlSocket)
	s.must(os.MkdirAll(filepath.Dir(socket), 0o755))
	return disks[0], socket
}

func listen(t *testing.T, socket string, answer func(nbdfence.Request) nbdfence.Reply) {
	listener, err := control.Listen(socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go control.Serve(listener, silent.Or(nil), func(conn *net.UnixConn) {
		var r nbdfence.Request
		if json.NewDecoder(conn).Decode(&r) == nil {
			_ = json.NewEncoder(conn).Encode(answer(r))
		}
	})
}

// TestNBDFenced: the disk was attached again, and this node's key is gone. It must stay gone.
func TestNBDFenced(t *testing.T) {
	disk, socket := nbdMachine(t)
	listen(t, socket+nbdfence.SocketSuffix, func(r nbdfence.Request) nbdfence.Reply {
		if r.Command == nbdfence.Register || r.Backend != "clnbd data 18a2" {
			t.Errorf("the request is %+v", r)
		}
		if r.Command == nbdfence.Read {
			return nbdfence.Reply{Status: nbdfence.OK, Keys: []uint64{1}, Reserved: true}
		}
		return nbdfence.Reply{Status: nbdfence.Conflict}
	})
	if state, err := disk.Read(); err != nil || !state.Reserved || !slices.Equal(state.Keys, []uint64{1}) {
		t.Errorf("got %+v, %v", state, err)
	}
	if _, err := disk.AddPaths(2, nil); !errors.Is(err, ErrConflict) {
		t.Errorf("got %v", err)
	}
}

func TestNBDSupervisor(t *testing.T) {
	disk, socket := nbdMachine(t)
	if _, err := disk.Read(); err == nil || errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "clnbd does not run") {
		t.Errorf("without a supervisor: %v", err)
	}
	listen(t, socket+nbdfence.SocketSuffix, func(nbdfence.Request) nbdfence.Reply { return nbdfence.Reply{Status: "later"} })
	if _, err := disk.Read(); err == nil || errors.Is(err, ErrUnsupported) {
		t.Errorf("with an unknown status: %v", err)
	}
}
