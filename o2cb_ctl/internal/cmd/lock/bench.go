// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// benchOptions are the flags of the verb lock-bench.
type benchOptions struct {
	wanted   benchPlace
	duration time.Duration
	json     bool
}

func newLockBench(env *front.Env) *cobra.Command {
	var o benchOptions
	cmd := &cobra.Command{
		Use:   "lock-bench DOMAIN",
		Short: "Measure what a cluster-wide lock costs on this node",
		Long: `lock-bench measures how long locks in the domain DOMAIN take on this node: to lock and
unlock one that no other program wants, and to pass one between two processes. The names of
its locks begin with bench-, and it removes them at the end.

The figures depend on the machine and its load: compare only figures of one run.

Exit status:
  0    measured
  1    failure
  130  interrupted`,
		Example: `  o2cb_ctl lock-bench billing
  o2cb_ctl lock-bench --json billing | jq '.results[] | {name, median_ns}'
  o2cb_ctl lock-bench --single-node /run billing    # no cluster needed`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.duration <= 0 {
				return cli.BadUsage(fmt.Errorf("--time %s: the time must be more than 0", o.duration))
			}
			o.wanted.Domain = args[0]
			report, err := o.measure(cmd.Context(), env)
			if err != nil {
				return o.explain(cmd.Context(), env, err)
			}
			return cli.Show(env.Std.Out, o.json, report, printBench)
		},
	}
	o.wanted.addTo(cmd.Flags())
	flags := cmd.Flags()
	flags.DurationVar(&o.duration, "time", time.Second, "how long to measure each `time`")
	flags.BoolVar(&o.json, "json", false, "print JSON")
	cmd.MarkFlagsMutuallyExclusive("mount", "single-node")
	return cmd
}

// explain adds the exit status to the error of an interrupted measurement. If the default dlmfs has no locks,
// it says what this node lacks.
func (o benchOptions) explain(ctx context.Context, env *front.Env, err error) error {
	switch {
	case ctx.Err() != nil:
		return cli.WithStatus(statusInterrupted, err)
	case o.wanted.singleNode != "" || o.wanted.mount != libo2dlm.DefaultMount:
		return err
	}
	return explainNoLocks(env, err, "lock-bench")
}

// statusInterrupted is the exit status after an interrupt, as shells give it.
const statusInterrupted = 130

// BenchReport is the output of lock-bench.
type BenchReport struct {
	Domain  string        `json:"domain"`
	Path    string        `json:"path"` // of the domain's directory
	Results []benchResult `json:"results"`
}

// benchResult is what one operation takes, in nanoseconds.
type benchResult struct {
	Name       string `json:"name"` // hold-exclusive, hold-shared, mutex-cached, mutex-cached-read, hand-over
	What       string `json:"what"` // a description for the table
	Operations int    `json:"operations"`
	MeanNS     int64  `json:"mean_ns"`
	MedianNS   int64  `json:"median_ns"` // of batches, where an operation is too short to be timed alone
	P99NS      int64  `json:"p99_ns"`
}

// samples are the measured times of one kind of operation.
type samples struct {
	batch int // the number of operations in each time
	times []time.Duration
	total time.Duration // the sum of times
}

func (s *samples) add(d time.Duration) {
	s.times = append(s.times, d)
	s.total += d
}

func (s *samples) result(name, what string) benchResult {
	r := benchResult{Name: name, What: what, Operations: len(s.times) * s.batch}
	if r.Operations == 0 {
		return r
	}
	slices.Sort(s.times)
	at := func(percent int) int64 {
		return s.times[(len(s.times)-1)*percent/100].Nanoseconds() / int64(s.batch)
	}
	r.MeanNS = s.total.Nanoseconds() / int64(r.Operations)
	r.MedianNS = at(50)
	r.P99NS = at(99)
	return r
}

// printBench prints a row for each operation.
func printBench(out io.Writer, report BenchReport) error {
	w := cli.NewTabWriter(out)
	fmt.Fprintln(w, "OPERATION\tMEDIAN\tMEAN\t99 %\tA SECOND")
	for _, r := range report.Results {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n",
			r.What, formatDuration(r.MedianNS), formatDuration(r.MeanNS), formatDuration(r.P99NS), perSecond(r.MeanNS))
	}
	return w.Flush()
}

// formatDuration formats a time in nanoseconds, rounded for the table.
func formatDuration(ns int64) string {
	d := time.Duration(ns)
	switch {
	case d >= 10*time.Millisecond:
		return d.Round(100 * time.Microsecond).String()
	case d >= 10*time.Microsecond:
		return d.Round(100 * time.Nanosecond).String()
	}
	return d.String()
}

func perSecond(ns int64) string {
	if ns == 0 {
		return "-"
	}
	return fmt.Sprint(int64(time.Second) / ns)
}

// benchPeer names the child process with which the hand-over is measured. Its arguments are
// JoinOptions.Mount, JoinOptions.SingleNode, the domain and the name of the lock.
const benchPeer = "o2cb_ctl bench-lock-peer"

// benchPlace says in which domain and directory to measure. singleNode is empty unless --single-node was
// given.
type benchPlace struct {
	Domain            string
	mount, singleNode string
}

func (p *benchPlace) addTo(flags *pflag.FlagSet) {
	flags.StringVar(&p.mount, "mount", libo2dlm.DefaultMount, "`directory` on which dlmfs is mounted")
	flags.StringVar(&p.singleNode, "single-node", "",
		"measure in this plain `directory` instead: this node only, no cluster")
}

// options returns the options for joining the domain.
func (p *benchPlace) options(env *front.Env) *libo2dlm.JoinOptions {
	if p.singleNode != "" {
		return &libo2dlm.JoinOptions{Mount: env.Path(p.singleNode), SingleNode: true}
	}
	return &libo2dlm.JoinOptions{Mount: env.Path(p.mount)}
}

// bench is a measurement that is under way.
type bench struct {
	domain   *libo2dlm.Domain
	duration time.Duration
	resource string // the prefix of the names of its locks
}

// measure runs all measurements, one after the other.
func (o *benchOptions) measure(ctx context.Context, env *front.Env) (BenchReport, error) {
	options := o.wanted.options(env)
	report := BenchReport{Domain: o.wanted.Domain, Path: filepath.Join(options.Mount, o.wanted.Domain)}
	d, err := libo2dlm.Join(ctx, o.wanted.Domain, options)
	if err != nil {
		return report, err
	}
	defer d.Close()
	b := &bench{domain: d, duration: o.duration, resource: "bench-" + strconv.Itoa(os.Getpid())}
	defer b.cleanUp()
	for _, m := range []struct {
		name, what string
		measure    func(context.Context) (*samples, error)
	}{
		{"hold-exclusive", "lock and release, exclusive", b.holds(libo2dlm.Exclusive)},
		{"hold-shared", "lock and release, shared", b.holds(libo2dlm.Shared)},
		{"mutex-cached", "lock and unlock a cached Mutex", b.mutex(write)},
		{"mutex-cached-read", "the same for reading", b.mutex(read)},
		{"hand-over", "hand over to another process here", func(ctx context.Context) (*samples, error) {
			return b.handOver(ctx, env, o.wanted)
		}},
	} {
		times, err := m.measure(ctx)
		if err != nil {
			return report, fmt.Errorf("%s: %w", m.what, err)
		}
		report.Results = append(report.Results, times.result(m.name, m.what))
	}
	return report, nil
}

// cleanUp removes the locks of the measurement. A lock that another process has begun to use stays.
func (b *bench) cleanUp() {
	for _, suffix := range []string{suffixHold, suffixMutex, suffixHandOver} {
		_ = b.domain.Remove(b.resource + suffix)
	}
}

const (
	suffixHold     = "h"
	suffixMutex    = "m"
	suffixHandOver = "o"
)

// repeat calls do in batches of the given size, and times each batch, until b.duration is used up or ctx
// ends.
func (b *bench) repeat(ctx context.Context, batch int, do func() error) (*samples, error) {
	s := &samples{batch: batch}
	for s.total < b.duration {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		begin := time.Now()
		for range batch {
			if err := do(); err != nil {
				return nil, err
			}
		}
		s.add(time.Since(begin))
	}
	return s, nil
}

// holds returns the measurement of Lock and Release at a level.
func (b *bench) holds(level libo2dlm.Level) func(context.Context) (*samples, error) {
	return func(ctx context.Context) (*samples, error) {
		return b.repeat(ctx, 1, func() error {
			h, err := b.domain.Lock(ctx, b.resource+suffixHold, level)
			if err != nil {
				return err
			}
			return h.Release()
		})
	}
}

// mutexBatch is the size of a batch of Mutex operations. One operation is too short to time; a batch takes
// some microseconds.
const mutexBatch = 100

func write(ctx context.Context, m *libo2dlm.Mutex) error {
	if err := m.Lock(ctx); err != nil {
		return err
	}
	m.Unlock()
	return nil
}

func read(ctx context.Context, m *libo2dlm.Mutex) error {
	if err := m.RLock(ctx); err != nil {
		return err
	}
	m.RUnlock()
	return nil
}

// mutex returns the measurement of use, which locks and unlocks a Mutex.
func (b *bench) mutex(use func(context.Context, *libo2dlm.Mutex) error) func(context.Context) (*samples, error) {
	return func(ctx context.Context) (*samples, error) {
		m := b.domain.Mutex(b.resource+suffixMutex, nil)
		if err := use(ctx, m); err != nil { // the first use puts the lock into the cache
			return nil, err
		}
		defer func() { _ = b.domain.Remove(b.resource + suffixMutex) }()
		return b.repeat(ctx, mutexBatch, func() error { return use(ctx, m) })
	}
}

// handOver measures how fast a lock passes between this process and a child. A sample lasts from the release
// here to the next grant here, so it covers two hand-overs.
func (b *bench) handOver(ctx context.Context, env *front.Env, place benchPlace) (*samples, error) {
	other, err := startPeer(place.options(env), place.Domain, b.resource+suffixHandOver)
	if err != nil {
		return nil, err
	}
	times := &samples{batch: 2}
	err = b.passOn(ctx, times)
	return times, errors.Join(err, other.end())
}

// passOn releases the lock whenever the child requests it, and acquires it again.
func (b *bench) passOn(ctx context.Context, times *samples) error {
	h, err := b.domain.Lock(ctx, b.resource+suffixHandOver, libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	for times.total < b.duration {
		if err := awaitContention(ctx, h); err != nil {
			return errors.Join(err, h.Release())
		}
		begin := time.Now()
		if err := h.Release(); err != nil {
			return err
		}
		if h, err = b.domain.Lock(ctx, b.resource+suffixHandOver, libo2dlm.Exclusive); err != nil {
			return err
		}
		times.add(time.Since(begin))
	}
	return h.Release()
}

// awaitContention waits until another process requests the lock of h, or ctx ends.
func awaitContention(ctx context.Context, h *libo2dlm.Hold) error {
	select {
	case <-h.Contended():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// peer is the child process benchPeer.
type peer struct {
	cmd *exec.Cmd
	in  io.Closer // its standard input
}

// startPeer starts the child, and waits until it has joined the domain.
func startPeer(options *libo2dlm.JoinOptions, domain, resource string) (*peer, error) {
	cmd := reexec.Command(benchPeer, options.Mount, strconv.FormatBool(options.SingleNode), domain, resource)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C reaches only this process, which then ends the child
	in, out, err := reexec.StartPiped(cmd)
	if err != nil {
		return nil, fmt.Errorf("start another process: %w", err)
	}
	p := &peer{cmd, in}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, errors.Join(fmt.Errorf("the other process ended: %w", err), p.end())
	}
	return p, nil
}

// end closes the child's standard input, which tells it to exit, and waits for it.
func (p *peer) end() error {
	_ = p.in.Close()
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("the other process: %w", err)
	}
	return nil
}

// init registers the child process. Until its standard input ends, the child acquires the lock, and releases
// it whenever the parent requests it.
func init() {
	reexec.Register(benchPeer, func(args []string) error {
		if len(args) != 4 {
			return errors.New("only o2cb_ctl lock-bench calls this program")
		}
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		d, err := libo2dlm.Join(ctx, args[2], &libo2dlm.JoinOptions{Mount: args[0], SingleNode: args[1] == "true"})
		if err != nil {
			return err
		}
		defer d.Close()
		fmt.Println("joined")
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			cancel()
		}()
		return takeTurns(ctx, d, args[3])
	})
}

func takeTurns(ctx context.Context, d *libo2dlm.Domain, resource string) error {
	for {
		h, err := d.Lock(ctx, resource, libo2dlm.Exclusive)
		if errors.Is(err, context.Canceled) {
			return nil
		}
		if err != nil {
			return err
		}
		ended := awaitContention(ctx, h)
		if err := h.Release(); err != nil || ended != nil {
			return err
		}
	}
}
