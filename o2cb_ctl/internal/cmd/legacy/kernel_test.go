// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// newRegion returns a region name that no other test uses, because all processes share the semaphores of a region.
func newRegion(t *testing.T) string {
	raw := make([]byte, 16)
	_, _ = rand.Read(raw) // it never fails
	region := fmt.Sprintf("%X", raw)
	t.Cleanup(func() {
		if id, err := semaphore.Find(int32(crc32.ChecksumIEEE([]byte(region)))); err == nil {
			_ = semaphore.Remove(id)
		}
	})
	return region
}

// TestHeartbeatsOfCommands runs each command on a machine whose cluster web has one region and a mounted volume.
// So a command that tries to stop the heartbeat is refused, and names the mount. The file also has a cluster db.
func TestHeartbeatsOfCommands(t *testing.T) {
	t.Setenv("O2CB_NODE", "")
	const (
		web     = "sys/kernel/config/cluster/web/"
		mounted = "is mounted on /mnt/volume"
	)
	region, other := newRegion(t), newRegion(t)
	for _, test := range []struct {
		mode    string
		line    string
		changed map[string]string
		output  string // of a success
		refusal string // a part of the message
	}{
		{mode: "global", line: "o2cb start-heartbeat web", output: "Global heartbeat started\n"},
		{mode: "local", line: "o2cb start-heartbeat web"},
		{mode: "local", line: "o2cb start-heartbeat db", refusal: "cluster 'db' not registered"},
		{mode: "global", line: "o2cb start-heartbeat mail", refusal: "mail"},
		{mode: "global", line: "o2cb start-heartbeat web", changed: map[string]string{web + "node/a/local": "0\n"}, refusal: "not registered"},
		{mode: "global", line: "o2cb start-heartbeat web", changed: map[string]string{"proc/self/mountinfo": ""}, refusal: "not registered"},
		{mode: "global", line: "o2cb start-heartbeat web", changed: map[string]string{"sys/fs/ocfs2/cluster_stack": "pcmk\n"}, refusal: "'pcmk' stack"},

		{mode: "global", line: "o2cb stop-heartbeat web", refusal: mounted},
		{mode: "local", line: "o2cb stop-heartbeat web"},
		{mode: "global", line: "o2cb stop-heartbeat db", refusal: "cluster 'db' is not active"},
		{mode: "global", line: "o2cb stop-heartbeat web", changed: map[string]string{"proc/self/mountinfo": ""}, refusal: "is not active"},

		{mode: "global", line: "o2cb unregister-cluster web", refusal: "o2cb stop-heartbeat web stops it"},
		{mode: "local", line: "o2cb unregister-cluster web", refusal: mounted},
		{mode: "local", line: "o2cb unregister-cluster db", refusal: "cluster 'db' is not active"},

		{mode: "global", line: "o2cb_ctl -H -t cluster -n web -a online=no", refusal: "o2cb stop-heartbeat web stops it"},
		{mode: "global", line: "o2cb_ctl -H -t cluster -n db -a online=no"},
		{mode: "global", line: "o2cb_ctl -H -t cluster -n web -a online=no", changed: map[string]string{"proc/self/mountinfo": ""}},
		{mode: "global", line: "o2cb_ctl -H -t cluster -n web -a name=mail"},

		{mode: "local", line: "o2cb_ctl -D -u -t cluster -n web", refusal: mounted},
		{mode: "local", line: "o2cb_ctl -D -u -t node -n a -n b", refusal: "-u takes one -n"},
		{mode: "local", line: "o2cb_ctl -D -u -t cluster", refusal: "requires an object"},

		{mode: "global", line: "o2cb_ctl -D -t heartbeat -n " + region},
		{mode: "global", line: "o2cb_ctl -D -u -t heartbeat -n " + region, refusal: mounted},
		{mode: "local", line: "o2cb_ctl -C -t heartbeat -a cluster=web -n " + other},
		{mode: "local", line: "o2cb_ctl -C -i -t heartbeat -a cluster=web -n " + other, refusal: "heartbeat is local"},
	} {
		files := map[string]string{}
		for name, content := range fixture.Online() {
			files[strings.Replace(name, "/R1/", "/"+region+"/", 1)] = content
		}
		files[web+"heartbeat/mode"] = test.mode + "\n"
		files["etc/ocfs2/cluster.conf"] += "heartbeat:\n\tcluster = web\n\tregion = " + region + "\n\ncluster:\n\tname = db\n\tnode_count = 0\n"
		root := fixture.Lay(t, files, nil)
		fixture.Write(t, root, test.changed)

		var stdout, stderr strings.Builder
		std := cli.Streams{Out: &stdout, Err: &stderr}
		program, rest, _ := strings.Cut(test.line, " ")
		args := append([]string{"--root", root}, strings.Fields(rest)...)
		var status int
		if program == "o2cb" {
			status = RunO2CB(t.Context(), append([]string{program}, args...), std)
		} else {
			status = RunClassic(t.Context(), args, std)
		}
		if (status == 0) != (test.refusal == "") || stdout.String() != test.output || !strings.Contains(stderr.String(), test.refusal) {
			t.Errorf("%+v: status %d, output %q, messages %q", test, status, stdout.String(), stderr.String())
		}
	}
}
