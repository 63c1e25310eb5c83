// SPDX-License-Identifier: Apache-2.0

// Package legacy replaces the C programs o2cb_ctl (-C, -D, -I, -H), o2cb and ocfs2_hb_ctl, with the
// same options, output and exit statuses. New features belong in our own verbs.
package legacy

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
)

// refusal is an error with the errno that the C program uses for it, which determines the exit
// status.
type refusal struct {
	errno syscall.Errno
	err   error
}

func (r refusal) Error() string { return r.err.Error() }
func (r refusal) Unwrap() error { return r.err }

// refusalf returns a refusal with a formatted message.
func refusalf(errno syscall.Errno, format string, args ...any) error {
	return refusal{errno, fmt.Errorf(format, args...)}
}

// misuse is a refusal of the command line itself. Its message also points to the help.
type misuse struct{ refusal }

func misusef(errno syscall.Errno, format string, args ...any) error {
	return misuse{refusal{errno, fmt.Errorf(format, args...)}}
}

// classicStatus returns the exit status for an error. The C program returns a negative errno from
// main, which the shell sees as 256 − errno.
func classicStatus(err error) int { return 256 - int(errnoOf(err)) }

// errnoOf returns the errno that the C program would report.
func errnoOf(err error) syscall.Errno {
	var refused refusal
	var bad misuse
	var invalid *conf.InvalidError
	var errno syscall.Errno
	switch {
	case errors.As(err, &bad):
		return bad.errno
	case errors.As(err, &refused):
		return refused.errno
	case errors.Is(err, conf.ErrClusterExists),
		errors.Is(err, conf.ErrNodeExists),
		errors.Is(err, conf.ErrRegionExists):
		return syscall.EEXIST
	case errors.Is(err, conf.ErrUnknownCluster),
		errors.Is(err, conf.ErrUnknownNode),
		errors.Is(err, conf.ErrUnknownRegion),
		errors.As(err, new(*libo2cb.UnknownClusterError)):
		return syscall.ENOENT
	case errors.As(err, &invalid):
		return errnoOfFinding(invalid.Findings[0])
	case errors.As(err, new(*cluster.LocalNodeError)),
		errors.As(err, new(*libo2cb.LocalAddressError)),
		errors.As(err, new(*libo2cb.UnknownNodeError)):
		return syscall.EINVAL
	case errors.As(err, new(*libo2cb.InUseError)):
		return syscall.EBUSY
	case errors.As(err, new(*plan.ApplyError)):
		// The C program reports "Internal logic failure" for every error of the kernel.
		return syscall.EIO
	case errors.As(err, &errno) && errno > 0 && errno < 256:
		return errno
	}
	return syscall.EIO
}

// errnoOfFinding returns the errno for a value that a file must not hold.
func errnoOfFinding(f conf.Finding) syscall.Errno {
	switch f.Code {
	case cluster.CodeNumberRange, cluster.CodePortRange, conf.CodeNumberTooLarge:
		return syscall.ERANGE
	case cluster.CodeDuplicateName, cluster.CodeDuplicateNumber, cluster.CodeDuplicateAddr, cluster.CodeDuplicateRegion:
		return syscall.EEXIST
	}
	return syscall.EINVAL
}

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
			if old.Severity == cluster.SeverityError && sameFinding {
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
func warnOfZero(w io.Writer, program string, in *cluster.Cluster, n cluster.Node) {
	if n.Number != 0 {
		return
	}
	number, _ := (&cluster.Cluster{Nodes: append(in.Nodes[:len(in.Nodes):len(in.Nodes)], n)}).FreeNumber()
	fmt.Fprintf(w, "%s: warning: node %s has the number 0, with which Linux 5.8 to 5.18 hangs at the second mount; to change it: o2cb_ctl -H -t node -n %s -a number=%d\n",
		program, n.Name, n.Name, number)
}

// CheckLine reads a command line as the C program of that name does, and runs nothing.
func CheckLine(program string, args []string, std cli.Streams) error {
	switch program {
	case "ocfs2_hb_ctl":
		_, err := parseHeartbeatControl(args)
		return err
	case "o2cb":
		o := &o2cb{program: program, Env: front.Env{Std: std, Root: "/"}}
		if _, err := o.parse(args); err != nil {
			return err
		}
		_, _, err := getopt.Parse(o.args, "",
			map[string]bool{"ip": true, "port": true, "number": true, "oneline": false})
		return err
	}
	_, err := parseClassic(args, std)
	return err
}
