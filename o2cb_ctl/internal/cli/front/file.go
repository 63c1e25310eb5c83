// SPDX-License-Identifier: Apache-2.0

package front

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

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

// Read parses the file that a verb's optional argument names. It is opened and
// read like any other: what a pipe says counts, and a missing file is an error,
// although to the C tools it is an empty configuration. Who asks about a file
// wants to know.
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
		name, open = "standard input", func() (io.ReadCloser, error) { return io.NopCloser(env.Std.In), nil }
	}
	text, err = ReadUntil(ctx, open)
	return name, text, err
}

// Unread explains why a configuration was not read. Without a name on the command line a missing
// file is not a misspelt name, but one that is still to be made.
func Unread(name string, args []string, err error) error {
	if len(args) == 0 && errors.Is(err, fs.ErrNotExist) {
		return cli.Reworded((&libo2cb.UnknownClusterError{Config: name, Missing: true}).Error(), err)
	}
	return fmt.Errorf("read cluster configuration: %w", err)
}

// SuggestInit rewords an error that advises "o2cb_ctl online" on a machine that has no cluster to bring online.
func (env *Env) SuggestInit(err error) error {
	const online = "o2cb_ctl online"
	if _, unread := os.Stat(env.Path(libo2cb.DefaultConfig)); !errors.Is(unread, fs.ErrNotExist) || env.Config != libo2cb.DefaultConfig ||
		!strings.Contains(err.Error(), " is online") || !strings.Contains(err.Error(), online) {
		return err
	}
	return cli.Reworded(strings.Replace(err.Error(), online, "o2cb_ctl init", 1), err)
}

// ReadUntil opens and reads a source until its end or that of ctx: a pipe may
// never say anything. A read that ctx has ended goes on in the background.
func ReadUntil(ctx context.Context, open func() (io.ReadCloser, error)) ([]byte, error) {
	return patience.Until(ctx, func() ([]byte, error) {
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

// Clusters returns the names of the clusters of the configuration, and whether there is one
// that can be read.
func (env *Env) Clusters() (names []string, there bool) {
	f, _, err := conf.Load(env.Path(env.Config))
	if err != nil || f.Missing() {
		return nil, false
	}
	for _, c := range f.Clusters() {
		names = append(names, c.Name)
	}
	return names, true
}
