// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/metrics"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

const pages = "docs/monitoring"

// promtool returns Prometheus's own tool.
func promtool(t *testing.T) string {
	t.Helper()
	unpacked := repo.Path(".cache/prometheus/usr/bin/promtool")
	if _, err := os.Stat(unpacked); err != nil {
		t.Fatalf("%v; make packages", err)
	}
	return unpacked
}

// series are the values of each metric, by its name with labels, at equal intervals.
type series map[string][]string

// How promtool writes that a metric is not there, and that it has just gone: Prometheus then forgets it at
// once, and not after five minutes.
const (
	missing = "_"
	gone    = "stale"
)

// add appends what all nodes of a cluster report for a while.
func (s series) add(nodes map[string]string, times int) {
	now := map[string]string{}
	length := 0
	for _, values := range s {
		length = max(length, len(values))
	}
	for instance, text := range nodes {
		for line := range strings.Lines(text) {
			space := strings.LastIndex(line, " ") // a label can have spaces too
			if strings.HasPrefix(line, "#") || space < 0 {
				continue
			}
			value := strings.TrimSpace(line[space:])
			name, labels, _ := strings.Cut(strings.TrimSuffix(line[:space], "}"), "{")
			if labels != "" {
				labels += ","
			}
			now[name+"{"+labels+`job="web",instance="`+instance+`"}`] = value
		}
	}
	for name := range now {
		if s[name] == nil {
			s[name] = slices.Repeat([]string{missing}, length)
		}
	}
	for name, values := range s {
		value, there := now[name]
		if !there {
			value = missing
		}
		added := slices.Repeat([]string{value}, times)
		if !there && values[len(values)-1] != missing {
			added[0] = gone
		}
		s[name] = append(values, added...)
	}
}

// report writes the metrics of a node, with those of the verdict and of the groups of clinit.
func (c cluster) report(s libo2cb.Status) string {
	var text metrics.Text
	text.Status(s)
	var out strings.Builder
	_, _ = text.WriteTo(&out) // a strings.Builder takes all
	for _, word := range []string{"healthy", "degraded", "down", "in danger"} {
		fmt.Fprintf(&out, "o2cb_verdict{verdict=%q} %d\n", word, map[bool]int{true: 1}[word == c.verdict])
	}
	fmt.Fprintf(&out, "o2cb_groups_health %s\no2cb_group_health{group=\"shop\",node=\"alpha\"} %[1]s\no2cb_group_standbys{group=\"shop\"} %d\n", c.group, c.standbys)
	const disk = `{kind="disk",id="data"}`
	fmt.Fprintf(&out, "o2cb_clnbd_certificate_expiry_timestamp_seconds%s 86400\no2cb_clnbd_certificate_warning%[1]s %d\n", disk, c.expiring)
	return out.String()
}

// The files of "promtool test rules".
type (
	file struct {
		Rules    []string `json:"rule_files"`
		Interval string   `json:"evaluation_interval"`
		Tests    []test   `json:"tests"`
	}
	test struct {
		Name     string   `json:"name"`
		Interval string   `json:"interval"`
		Series   []input  `json:"input_series"`
		Queries  []query  `json:"promql_expr_test,omitempty"`
		Alerts   []alerts `json:"alert_rule_test,omitempty"`
	}
	input struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	query struct {
		Expression string   `json:"expr"`
		At         string   `json:"eval_time"`
		Samples    []sample `json:"exp_samples"`
	}
	sample struct {
		Labels string  `json:"labels"`
		Value  float64 `json:"value"`
	}
	alerts struct {
		At     string  `json:"eval_time"`
		Name   string  `json:"alertname"`
		Alerts []alert `json:"exp_alerts"`
	}
	alert struct {
		Labels      map[string]string `json:"exp_labels"`
		Annotations map[string]string `json:"exp_annotations"`
	}
)

func (s series) inputs() []input {
	var all []input
	for name, values := range s {
		all = append(all, input{name, strings.Join(values, " ")})
	}
	return all
}

// run has promtool run tests. JSON is YAML, too.
func run(t *testing.T, interval string, tests ...test) {
	t.Helper()
	rules := repo.Path(pages, "alerts.yml")
	text, err := json.Marshal(file{[]string{rules}, interval, tests})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "tests.yml")
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool(t), "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
