// SPDX-License-Identifier: Apache-2.0

// Package front has what the verbs (the subcommands) of o2cb_ctl share:
//
//   - the flags that select a machine, its files and its node, and the [libo2cb.Manager] for these flags;
//   - the flags of verbs that change something or wait;
//   - the output of progress, of the errors in a file, and of changes to the system log.
//
// A program that does not control the cluster needs package cli only.
package front

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Env is what a verb runs in: its streams, and the flags that all verbs share.
type Env struct {
	Std       cli.Streams
	Root      string // --root: the directory that stands for /
	Config    string // --config: the path of cluster.conf, without Root
	LocalNode string // --local-node; empty to find the node by the host name
	Verbose   bool
	trust     bool    // --trust-disks of the verbs that start heartbeats
	changed   changes // what this command has changed in the kernel

	Timeout  Wait            // --timeout of the verbs that wait
	limited  context.Context // ends when Timeout has passed; nil without --timeout
	endLimit context.CancelFunc

	// StartsOrStops makes Finish correct the state of the unit even if the command had nothing to change.
	StartsOrStops bool
}

// AddTrust adds the flag of the verbs that start heartbeats.
func (env *Env) AddTrust(flags *pflag.FlagSet) {
	flags.BoolVar(&env.trust, "trust-disks", false,
		"start heartbeats even if a disk seems to belong to another cluster or program")
}

// Path puts the root in front of a path, and keeps its symbolic links inside the root. With the usual
// root a relative path stays relative to the working directory.
func (env *Env) Path(name string) string {
	if env.Root == "/" {
		return name
	}
	return rootpath.Join(env.Root, name)
}

// HeartbeatsFile returns the path of the list of heartbeats, which is next to the configuration.
func (env *Env) HeartbeatsFile() string {
	return env.Path(filepath.Join(filepath.Dir(env.Config), libo2cb.BootHeartbeats))
}

// RefuseRoot returns an error if --root was given. It is for verbs that can only change this machine.
func (env *Env) RefuseRoot() error {
	if env.Root == "" || filepath.Clean(env.Root) == "/" {
		return nil
	}
	return cli.BadUsage(errors.New("this acts on the running machine: leave out --root"))
}

// AdviseForImage replaces the advice of an error about a root without a kernel. The library advises
// --dry-run, which does not suit every command. Other errors are returned unchanged.
func (env *Env) AdviseForImage(err error, advice string) error {
	if !errors.Is(err, rootpath.ErrNoKernel) {
		return err
	}
	return cli.Reworded(fmt.Sprintf("%v below %s; correct --root, or %s", rootpath.ErrNoKernel, env.Root, advice), err)
}

// Manager returns a Manager with [Env.Options].
func (env *Env) Manager(permissive bool) *libo2cb.Manager {
	return libo2cb.New(env.Options(permissive))
}

// DryRun returns a DryRun with [Env.Options]. It reports what a Manager would do.
func (env *Env) DryRun(permissive bool) *libo2cb.DryRun {
	return libo2cb.NewDryRun(env.Options(permissive))
}

// notify prints a message in place of the progress line, which its next update draws again.
func (env *Env) notify(message string) {
	NewProgress(env.Std.Err, "").Clear()
	cli.Printf(env.Std.Err, "o2cb_ctl: %s\n", message)
}

// Options returns the library's options for the flags. permissive is the flag --permissive, which accepts some
// errors in the configuration.
func (env *Env) Options(permissive bool) libo2cb.Options {
	options := libo2cb.Options{
		Root:       env.Root,
		Config:     env.Path(env.Config),
		LocalNode:  env.LocalNode,
		Permissive: permissive,
		Observe:    env.changed.observe,
		Progress:   NewProgress(env.Std.Err, "").showRegions,
		TrustDisks: env.trust,
		Wait:       env.Timeout.Duration,
	}
	options.NotifyOfWait = env.notify
	options.WarnOfHandOver = func(message string) { env.notify("warning: " + message) }
	if env.Verbose {
		log := logrus.New()
		log.SetOutput(env.Std.Err)
		log.SetLevel(logrus.DebugLevel)
		options.Logger = log
	}
	return options
}

// Caution holds the flags --dry-run and --yes of the verbs that change something.
type Caution struct{ DryRun, Yes bool }

// AddDryRun adds only --dry-run, for verbs that never ask for confirmation.
func (c *Caution) AddDryRun(flags *pflag.FlagSet) {
	flags.BoolVar(&c.DryRun, "dry-run", false, "print the steps, and do nothing")
}

// Add adds both flags.
func (c *Caution) Add(flags *pflag.FlagSet) {
	c.AddDryRun(flags)
	flags.BoolVarP(&c.Yes, "yes", "y", false, "do not ask")
}

// PrintDryRun prints the steps that would be taken. If there are none, it prints the message noSteps.
func (env *Env) PrintDryRun(steps, noSteps string) error {
	if steps == "" {
		_, err := cli.PrintLine(env.Std.Out, noSteps)
		return err
	}
	_, err := fmt.Fprint(env.Std.Out, steps, cli.DryRunDone, "\n")
	return err
}

// AddTimeout adds the flag of the verbs that wait: for another change of the cluster, for
// the kernel, for disks. [Env.Limit] obeys it.
func (env *Env) AddTimeout(flags *pflag.FlagSet) {
	flags.Var(&env.Timeout, "timeout", "give up after this `time` (30, 0.5, 5m), and undo the steps so far")
}

// Limit ends the context of a verb when its --timeout is over.
func (env *Env) Limit(cmd *cobra.Command) error {
	if !env.Timeout.Given {
		return nil
	}
	if env.Timeout.Duration <= 0 {
		return cli.BadUsage(fmt.Errorf("--timeout %s: the time must be more than 0", &env.Timeout))
	}
	env.limited, env.endLimit = context.WithTimeout(cmd.Context(), env.Timeout.Duration)
	cmd.SetContext(env.limited)
	return nil
}

// Close releases what [Env.Limit] holds.
func (env *Env) Close() {
	if env.endLimit != nil {
		env.endLimit()
	}
}

// TimeIsUp reports whether --timeout ended the verb.
func (env *Env) TimeIsUp() bool {
	return env.limited != nil && errors.Is(env.limited.Err(), context.DeadlineExceeded)
}

// Wait is the value of a flag for a duration. It accepts plain seconds, as flock(1) does, or a number with a unit.
type Wait struct {
	time.Duration
	Given bool // the flag was on the command line
}

// Set implements pflag.Value. It parses a duration.
func (w *Wait) Set(text string) error {
	d, err := time.ParseDuration(text)
	if seconds, failed := strconv.ParseFloat(text, 64); failed == nil {
		d, err = time.ParseDuration(strconv.FormatFloat(seconds, 'f', -1, 64) + "s")
	}
	if err != nil {
		return errors.New("want seconds, or a number with a unit, such as 30, 0.5 or 5m")
	}
	*w = Wait{d, true}
	return nil
}

// String returns the duration with its unit, or "" if the flag was not given.
func (w *Wait) String() string {
	if !w.Given {
		return ""
	}
	return w.Duration.String()
}

// Type returns the name of the value's type for usage messages.
func (w *Wait) Type() string { return "time" }

// FileName returns the file that a verb's optional argument names.
func (env *Env) FileName(args []string) string {
	switch {
	case len(args) == 0:
		return env.Path(env.Config)
	case args[0] == cli.StandardInput:
		return cli.StandardInput
	}
	return env.Path(args[0])
}

// Read parses the configuration that a verb's optional argument names. The file may be a pipe. A missing file is an
// error, although the C tools treat it as an empty configuration: a user who asks about a file wants to know that
// it is missing.
func (env *Env) Read(ctx context.Context, args []string) (*conf.File, conf.Findings, error) {
	name := env.FileName(args)
	shown, text, err := env.Text(ctx, name)
	if err != nil {
		return nil, nil, Unread(name, args, err)
	}
	f, findings := conf.Parse(shown, text)
	return f, findings, nil
}

// Text reads a file that [Env.FileName] has returned. shown is its name for messages.
func (env *Env) Text(ctx context.Context, name string) (shown string, text []byte, err error) {
	open := func() (io.ReadCloser, error) { return os.Open(name) }
	if name == cli.StandardInput {
		name = "standard input"
		open = func() (io.ReadCloser, error) { return io.NopCloser(env.Std.In), nil }
	}
	text, err = ReadUntil(ctx, open)
	return name, text, err
}

// Unread returns the error for a configuration that could not be read. If args name no file and the default one is
// missing, the error says that it has yet to be created.
func Unread(name string, args []string, err error) error {
	if len(args) == 0 && errors.Is(err, fs.ErrNotExist) {
		return cli.Reworded((&libo2cb.UnknownClusterError{Config: name, Missing: true}).Error(), err)
	}
	return fmt.Errorf("read cluster configuration: %w", err)
}

// SuggestInit rewords an error that advises "o2cb_ctl online" on a machine that has no cluster to bring online.
func (env *Env) SuggestInit(err error) error {
	const online = "o2cb_ctl online"
	_, statErr := os.Stat(env.Path(libo2cb.DefaultConfig))
	if !errors.Is(statErr, fs.ErrNotExist) || env.Config != libo2cb.DefaultConfig {
		return err
	}
	// Keep the advice if it corrects a command line, or is a part of a restart or of the conversion of a volume.
	meansOnline := cli.IsUsage(err) ||
		strings.Contains(err.Error(), "o2cb_ctl offline") ||
		errors.Is(err, heartbeat.ErrStack)
	if meansOnline || !strings.Contains(err.Error(), online) {
		return err
	}
	return cli.Reworded(strings.Replace(err.Error(), online, "o2cb_ctl init", 1), err)
}

// ReadUntil opens a source and reads all of it, unless ctx ends first: a pipe may never deliver anything. The
// abandoned read then continues in the background.
func ReadUntil(ctx context.Context, open func() (io.ReadCloser, error)) ([]byte, error) {
	return patience.AbandonOnCancel(ctx, func() ([]byte, error) {
		in, err := open()
		if err != nil {
			return nil, err
		}
		defer in.Close()
		return io.ReadAll(io.LimitReader(in, conf.MaxSize+1)) // one byte more than is allowed, so that Parse can tell
	})
}

// RegionOf returns the region that an operand names, a device below the root or a UUID.
func (env *Env) RegionOf(ctx context.Context, operand string) (string, error) {
	target, err := libo2cb.ParseTarget(operand)
	if err != nil {
		return "", err
	}
	return child.RegionOn(ctx, target.Below(env.Root))
}

// Clusters returns the names of the clusters in the configuration. ok is false if the file is missing or
// unreadable.
func (env *Env) Clusters() (names []string, ok bool) {
	f, _, err := conf.Load(env.Path(env.Config))
	if err != nil || f.Missing() {
		return nil, false
	}
	for _, c := range f.Clusters() {
		names = append(names, c.Name)
	}
	return names, true
}
