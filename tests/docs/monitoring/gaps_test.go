// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"testing"
	"time"
)

const (
	always  = "1x40"
	ends    = "1x9 stale"
	renewed = "0+60x40"
)

// gaps are the ways in which metrics fail to arrive, as values for each minute. Prometheus also scrapes a machine
// without O2CB in the same job.
var gaps = map[string]struct {
	alpha, beta string // whether the node's metrics arrive
	member      string // whether beta is a target and a live node
	written     string // the time of beta's file
	want        []string
}{
	"no gap":            {always, always, always, renewed, nil},
	"a short gap":       {always, "1x26 stale _x3 1x9", always, renewed, nil},
	"a removed node":    {always, ends, ends, "0+60x9 stale", nil},
	"never on any node": {missing, missing, missing, missing, []string{"O2CBMetricsAbsent"}},
	"never on one node": {always, missing, always, missing, []string{"O2CBNodeUnmonitored"}},
	"a deleted file":    {always, ends, always, "0+60x9 stale", []string{"O2CBMetricsAbsent", "O2CBNodeUnmonitored"}},
	"cron has stopped":  {always, always, always, "0+60x20 1200x20", []string{"O2CBMetricsOld"}},
}

func testGaps(t *testing.T) {
	const alpha, beta = `job="web",instance="alpha:9100"}`, `job="web",instance="beta:9100"}`
	var tests []test
	for name, gap := range gaps {
		tests = append(tests, test{Name: name, Interval: "1m", Queries: []query{firing(4 * time.Minute), firing(30*time.Minute, gap.want...)}, Series: []input{
			{"up{" + alpha, always}, {"up{" + beta, gap.member}, {`up{job="web",instance="proxy:9100"}`, always},
			{"o2cb_online{" + alpha, gap.alpha}, {"o2cb_online{" + beta, gap.beta},
			{`o2cb_node_live{node="alpha",` + alpha, gap.alpha}, {`o2cb_node_live{node="beta",` + alpha, gap.member},
			{`node_textfile_mtime_seconds{file="/var/lib/prometheus/node-exporter/o2cb.prom",` + beta, gap.written},
			{`node_textfile_mtime_seconds{file="apt.prom",` + alpha, "0x40"},
		}})
	}
	run(t, "1m", tests...)
}
