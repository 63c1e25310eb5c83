// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/mountsource"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestCompareMounts(t *testing.T) {
	const published = 1e9
	record := func(uuid, folder string, binds int) []byte {
		mounts := map[string]mountsource.Source{"/data": {UUID: uuid, Folder: folder}}
		for i := range binds {
			mounts[fmt.Sprint("/app", i)] = mountsource.Source{UUID: uuid, Folder: "/app"}
		}
		return encodeMounts(mounts, time.Unix(published, 0))
	}
	for name, c := range map[string]struct {
		block         []byte
		lastHeartbeat uint64
		diskErr       error
		want          string
	}{
		"equal":              {record("AAAA", "/", 1), published - 2, nil, ""},
		"unmounted since":    {record("AAAA", "/", 0), published + 9999, nil, ""},
		"an older version":   {make([]byte, peers.RecordSize), 0, nil, ""},
		"an unreadable disk": {record("AAAA", "/", 0), 0, os.ErrDeadlineExceeded, ""},
		"a copy":             {record("AAAA", "/", 0), published - 100, nil, "another disk with the same UUID"},
		"swapped":            {record("BBBB", "/", 30), published, nil, "another volume (BBBB...)"},
		"a bind mount":       {record("AAAA", "/b", 0), published, nil, "another folder"},
	} {
		q := &Inquiry{Root: t.TempDir(), own: peers.Record{Timing: cluster.DefaultTiming()},
			cluster: &cluster.Cluster{Regions: []cluster.Region{{Name: "AAAA"}, {Name: "BBBB"}}},
			mounts:  map[string]mountsource.Source{"/data": {UUID: "AAAA", Folder: "/"}, "/own": {UUID: "BBBB", Folder: "/"}}}
		q.Blocks = func(context.Context, cluster.Region) ([]volume.Slot, error) {
			return []volume.Slot{{Number: 0, Sequence: published}, {Number: 1, Sequence: c.lastHeartbeat}}, c.diskErr
		}
		got := ""
		for _, d := range q.compareMounts(t.Context(), 1, c.block) {
			got += d.Theirs
		}
		if got != c.want || len(c.block) != peers.RecordSize {
			t.Errorf("%s: got %q from %d bytes, want %q", name, got, len(c.block), c.want)
		}
	}
}
