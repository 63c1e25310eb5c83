// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/libo2cb/metrics"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

func newMetrics(env *front.Env) *cobra.Command {
	var listen string
	cmd := &cobra.Command{
		Use:   "metrics",
		Short: "Print the state of this node for Prometheus, or serve it",
		Long: `metrics prints the state of this node in the text format of Prometheus: the verdict
of status, which nodes are live and connected, the age of the heartbeat, and the
state of volumes, storage fencing and the groups of clinit. It does not ask other
nodes. It leaves out what it cannot see: only root sees which nodes are live,
and when clnbd's certificates expire.

With --listen it serves current metrics at /metrics until it is stopped. Anyone who
can reach the address can read them: there is no password.

Exit status:
  0  printed, or ended by a signal
  1  failure`,
		Example: `  o2cb_ctl metrics | grep heartbeat
  o2cb_ctl metrics --listen 127.0.0.1:9877`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("listen") {
				return writeMetrics(cmd.Context(), env, env.Std.Out)
			}
			return serveMetrics(cmd.Context(), env, listen)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", "", "`ADDRESS` serve the metrics there, such as 127.0.0.1:9877 or :9877")
	return cmd
}

func writeMetrics(ctx context.Context, env *front.Env, out io.Writer) error {
	c, err := verdict.Take(ctx, verdict.Options{System: env.Options(false), Recheck: true, Details: true})
	if err != nil {
		return err
	}
	var text metrics.Text
	addVerdict(&text, c)
	text.Status(c.Status)
	_, err = text.WriteTo(out)
	return err
}

// addVerdict adds the verdict, the state of clinit's groups, and the certificates of clnbd.
func addVerdict(text *metrics.Text, c verdict.Cluster) {
	// Gauge declares a metric, and returns a function that adds a sample: a value, and then pairs of label and
	// text.
	add := text.Gauge("o2cb_verdict", "The first line of o2cb_ctl status: 1 for that verdict, 0 for the others.")
	for _, word := range verdict.Words() {
		is := 0.0
		if word == c.Verdict {
			is = 1
		}
		add(is, "verdict", string(word))
	}
	add = text.Gauge("o2cb_group_standbys",
		"Nodes that could take a running group over. A group that is limited to one node is left out.")
	for _, g := range c.Groups {
		if g.NeedsStandby() {
			add(float64(len(g.Standby)), "group", g.Name)
		}
	}
	if c.Clnbd != nil {
		addCertificates(text, c.Clnbd)
	}
	if c.Clinit == nil {
		return
	}
	health, _ := c.Clinit.Health()
	text.Gauge("o2cb_groups_health",
		"The health of all groups of clinit: 0 healthy, 1 degraded, 2 down; clstat says why.")(float64(health))
	add = text.Gauge("o2cb_group_health", "The health of a group: 0 healthy, 1 degraded, 2 down; with the node that owns it.")
	for _, g := range c.Clinit.Groups {
		add(float64(g.Health()), "group", g.Name, "node", g.Node)
	}
}

// addCertificates adds the disks and servers whose key file has certificates.
func addCertificates(text *metrics.Text, r *clnbd.Report) {
	each := func(visit func(validUntil time.Time, warning string, labels ...string)) {
		for _, d := range r.Disks {
			if !d.KeyValidUntil.IsZero() {
				visit(d.KeyValidUntil, d.KeyExpiry, "kind", "disk", "id", d.ID)
			}
		}
		for _, s := range r.Servers {
			if !s.KeyValidUntil.IsZero() {
				visit(s.KeyValidUntil, s.KeyExpiry, "kind", "server", "id", s.ID)
			}
		}
	}
	add := text.Gauge("o2cb_clnbd_certificate_expiry_timestamp_seconds",
		"When the first certificate in the key file of a disk or server expires.")
	each(func(validUntil time.Time, _ string, labels ...string) { add(float64(validUntil.Unix()), labels...) })
	add = text.Gauge("o2cb_clnbd_certificate_warning",
		"1 if a certificate is not valid now, or expires within 30 days and within a quarter of its lifetime.")
	each(func(_ time.Time, warning string, labels ...string) {
		value := 0.0
		if warning != "" {
			value = 1
		}
		add(value, labels...)
	})
}

// serveMetrics answers requests until ctx ends.
func serveMetrics(ctx context.Context, env *front.Env, address string) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		var text bytes.Buffer // buffered, so that a failure sends no partial answer
		if err := writeMetrics(r.Context(), env, &text); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", metrics.ContentType)
		_, _ = text.WriteTo(w) // an error means that the client has disconnected
	})
	const timeout = 20 * time.Second // for a slow client, and for slow disks
	server := &http.Server{
		Handler:        mux,
		ReadTimeout:    timeout,
		WriteTimeout:   timeout,
		IdleTimeout:    2 * time.Minute,
		MaxHeaderBytes: 16 << 10,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	cli.Printf(env.Std.Out, "http://%s/metrics\n", listener.Addr())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
