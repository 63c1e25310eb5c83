// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/metrics"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// TestServeMetrics: a scrape gets the text, what is no scrape is refused, and the end of the
// program is the end of the server.
func TestServeMetrics(t *testing.T) {
	root := t.TempDir() // a machine that has nothing mounted
	mounts := filepath.Join(root, "proc/self/mountinfo")
	if err := errors.Join(os.MkdirAll(filepath.Dir(mounts), 0o755), os.WriteFile(mounts, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	said, out := io.Pipe()
	env := &front.Env{Std: cli.Streams{Out: out, Err: io.Discard}, Root: root}
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- serveMetrics(ctx, env, "127.0.0.1:0") }()
	line, err := bufio.NewReader(said).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address := strings.TrimSpace(line)
	for _, test := range []struct {
		method, address string
		status          int
		text            string
	}{
		{http.MethodGet, address, http.StatusOK, "o2cb_online 0\n"},
		{http.MethodPost, address, http.StatusMethodNotAllowed, ""},
		{http.MethodGet, strings.TrimSuffix(address, "metrics") + "other", http.StatusNotFound, ""},
	} {
		request, err := http.NewRequestWithContext(ctx, test.method, test.address, nil)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || answer.StatusCode != test.status || !strings.Contains(string(text), test.text) {
			t.Errorf("%s %s: status %d, want %d, %v: %s", test.method, test.address, answer.StatusCode, test.status, err, text)
		}
	}
	end()
	if err := <-ended; err != nil {
		t.Errorf("at its end: %v", err)
	}
}

// TestMetricsOfGroups: of each group of clinit there is how it is, and who has it.
func TestMetricsOfGroups(t *testing.T) {
	var text metrics.Text
	addVerdict(&text, verdict.Cluster{Clinit: &clinit.Report{Time: time.Now(), Groups: []clinit.GroupReport{
		{GroupStatus: clinit.GroupStatus{Name: "web", State: clinit.Done}, Node: "beta"},
		{GroupStatus: clinit.GroupStatus{Name: "db", State: clinit.Configured}, Nowhere: true, Waits: "no node takes it"},
	}}})
	var out strings.Builder
	if _, err := text.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"o2cb_groups_health 2\n", `o2cb_group_health{group="web",node="beta"} 0` + "\n", `o2cb_group_health{group="db",node=""} 2` + "\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

// TestMetricsOfCertificates: a disk without a certificate has no sample, because 0 would mean that it has expired.
func TestMetricsOfCertificates(t *testing.T) {
	var text metrics.Text
	addVerdict(&text, verdict.Cluster{Clnbd: &clnbd.Report{
		Disks:   []clnbd.Disk{{ID: "plain"}, {ID: "data", KeyValidUntil: time.Unix(1000, 0), KeyExpiry: "soon"}},
		Servers: []clnbd.Server{{ID: "plain"}, {ID: "data", KeyValidUntil: time.Unix(2000, 0)}},
	}})
	var out strings.Builder
	if _, err := text.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	const want = `o2cb_clnbd_certificate_expiry_timestamp_seconds{kind="disk",id="data"} 1000
o2cb_clnbd_certificate_expiry_timestamp_seconds{kind="server",id="data"} 2000
o2cb_clnbd_certificate_warning{kind="disk",id="data"} 1
o2cb_clnbd_certificate_warning{kind="server",id="data"} 0`
	if got := strings.Join(regexp.MustCompile(`(?m)^o2cb_clnbd.*`).FindAllString(out.String(), -1), "\n"); got != want {
		t.Errorf("got\n%s", got)
	}
}

// TestMonitoringNames: the alerts and the dashboard use metrics that there are.
func TestMonitoringNames(t *testing.T) {
	yes := true
	var text metrics.Text
	text.Status(libo2cb.Status{Cluster: &libo2cb.ClusterStatus{
		Nodes:   []libo2cb.NodeStatus{{Live: &yes, Connected: &yes}},
		Regions: []libo2cb.RegionStatus{{AgeMS: new(int64), Beating: []int{1}}},
	}, Domains: []libo2cb.Domain{{Name: "jobs"}}, Volumes: []libo2cb.VolumeStatus{{Bytes: 1}},
		Fencing: fence.Report{Running: true, Disks: make([]fence.Disk, 1), Watchdog: &fence.Watchdog{},
			Devices: make([]fence.Device, 1), Fenced: make([]fence.Event, 1), Suspects: []string{"beta"}}})
	addVerdict(&text, verdict.Cluster{Groups: []verdict.Group{{State: "running"}}, Clinit: &clinit.Report{Groups: make([]clinit.GroupReport, 1)},
		Clnbd: &clnbd.Report{Disks: []clnbd.Disk{{KeyValidUntil: time.Now()}}}})
	var there strings.Builder
	if _, err := text.WriteTo(&there); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		source, err := os.ReadFile(filepath.Join("../../../../docs/monitoring", file))
		if err != nil {
			t.Fatal(err)
		}
		names := regexp.MustCompile(`\bo2cb_[a-z_]+`).FindAllString(string(source), -1)
		if len(names) < 10 {
			t.Errorf("%s uses %d metrics", file, len(names))
		}
		for _, name := range names {
			if name != "o2cb_ctl" && !strings.Contains(there.String(), "# TYPE "+name+" ") {
				t.Errorf("%s uses %s, which o2cb_ctl metrics does not print", file, name)
			}
		}
	}
}
