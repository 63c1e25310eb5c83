// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// otherProgram returns the command line of o2cb_ctl for words that were given to o2cb, or "". The
// init script is also called o2cb, so people type its actions here.
func otherProgram(words []string) string {
	verb := words[0]
	switch verb {
	case "online", "offline":
	case "status", "load", "unload", "configure":
		words = words[:1] // they take no cluster
	case "start", "stop", "restart", "reload", "force-reload", "enable", "disable", "force-offline", "online-status":
		return "o2cb_ctl service " + strings.Join(words, " ")
	case "check", "plan", "apply", "doctor", "why", "volume", "heartbeat", "lock", "locks", "init", "service":
	default:
		return ""
	}
	return "o2cb_ctl " + strings.Join(words, " ")
}

// swapped returns the command line with its two operands exchanged, or "" unless the second one
// is a cluster and the first one is not.
func (o *o2cb) swapped() string {
	known, _ := o.Clusters()
	if o.verb.operands != 2 || len(o.args) != 2 || slices.Contains(known, o.args[0]) {
		return ""
	}
	if o.verb.Name == "heartbeat-mode" {
		if !isMode(o.args[0]) || isMode(o.args[1]) {
			return ""
		}
	} else if !slices.Contains(known, o.args[1]) {
		return ""
	}
	operands := []string{o.args[1], o.args[0]}
	words := slices.Concat([]string{o.program}, o.options, []string{o.verb.Name}, o.verbOptions, operands)
	return strings.Join(words, " ")
}

func isMode(text string) bool {
	mode := cluster.HeartbeatMode(text)
	return mode == cluster.LocalHeartbeat || mode == cluster.GlobalHeartbeat
}

// editFile changes the configuration atomically, with the file locked, and prints its new warnings.
func editFile(ctx context.Context, env *front.Env, program string, change func(*conf.File) error) error {
	path := env.Path(env.Config)
	var before, after conf.Findings
	err := conf.EditPermissive(ctx, path, func(f *conf.File) error {
		before = f.Findings()
		err := change(f)
		after = f.Findings()
		return err
	})
	if err == nil {
		printNewWarnings(env, program, before, after)
	}
	return refusedEdit(path, err)
}

// printNewWarnings prints the warnings that an edit has caused. It prints only at a terminal,
// because scripts expect the silence of the C programs.
func printNewWarnings(env *front.Env, program string, before, after conf.Findings) {
	if !cli.IsTerminal(env.Std.Err) {
		return
	}
	for _, f := range after.WarningsSince(before) {
		cli.Printf(env.Std.Err, "%s: warning: %s; expected %s; fix: %s\n", program, f.Found, f.Expected, f.Mend)
	}
}

// runOnMachine is the advice for a command that needs a kernel, if its root is an image.
const runOnMachine = "type the command on the running machine"

// refusedEdit rewords the findings of an edit that was not saved. Their line numbers are those of a
// text that was never written. An error that the file already has keeps its real line.
func refusedEdit(path string, err error) error {
	invalid, is := errors.AsType[*conf.InvalidError](err)
	if !is {
		return err
	}
	f := invalid.Findings[0]
	if _, saved, loadErr := conf.Load(path); loadErr == nil {
		for _, old := range saved {
			sameFinding := old.Code == f.Code && withoutLine(old.Found) == withoutLine(f.Found)
			if sameFinding && (old.Severity == cluster.SeverityError || old.Line == f.Line) {
				old.Severity = f.Severity // a missing header is only a warning until it prevents a removal
				return cli.Reworded(old.String(), err)
			}
		}
	}
	fix := f.Mend
	if f.Code == cluster.CodeDuplicateAddr {
		fix = "give another address"
	}
	return cli.Reworded(fmt.Sprintf("%s is unchanged: %s; expected %s; fix: %s [%s]",
		path, withoutLine(f.Found), f.Expected, fix, f.Code), err)
}

func withoutLine(found string) string {
	if values := logtext.Duplicate.Parse(found); values != nil {
		return values[0]
	}
	return found
}

// warnOfZero warns if the C program's rule has given a new node the number 0. The argument in is
// the cluster without that node.
func warnOfZero(env *front.Env, program string, in *cluster.Cluster, n cluster.Node) {
	if n.Number != 0 {
		return
	}
	number, _ := (&cluster.Cluster{Nodes: append(in.Nodes[:len(in.Nodes):len(in.Nodes)], n)}).FreeNumber()
	fmt.Fprintf(env.Std.Err, "%s: warning: node %s has the number 0, with which Linux 5.8 to 5.18 hangs at the second mount; to change it: o2cb_ctl%s -H -t node -n %s -a number=%d\n",
		program, n.Name, fileFlags(env, "--config"), n.Name, number)
}

// fileFlags returns the flags that make a suggested command edit the same file, and not that of this machine.
func fileFlags(env *front.Env, configFlag string) (flags string) {
	if env.Root != "/" {
		flags += " --root=" + shellword.Quote(env.Root)
	}
	if env.Config != libo2cb.DefaultConfig {
		flags += " " + configFlag + "=" + shellword.Quote(env.Config)
	}
	return flags
}
