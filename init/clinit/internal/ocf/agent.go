// SPDX-License-Identifier: Apache-2.0

// Package ocf runs OCF resource agents for the lines of mode ocf in cltab(5), and compares these lines
// with the agents' metadata. It follows version 1.1 of the OCF resource agent API, and sets those of
// Pacemaker's variables that the usual agents rely on.
//
// Each start, monitor and stop is one run of the program clinit-ocf, which calls the agent and judges its
// exit status. Promotable resources and clones are not supported.
//
// An agent is a script that manages one kind of service, and a resource is an agent with its parameters. A monitor is
// the action that reports whether the resource runs. A probe is a single monitor that also accepts a resource which
// was never started.
package ocf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/innodb"
)

// Root returns the directory of the agents and their libraries.
func Root() string { return cmp.Or(os.Getenv("OCF_ROOT"), "/usr/lib/ocf") }

// Path returns the executable of the agent PROVIDER:KIND.
func Path(name string) string { return newAgent(Root(), name).path() }

// agent is the executable of a resource agent below an OCF root directory.
type agent struct{ root, provider, kind string }

// newAgent returns the agent PROVIDER:KIND.
func newAgent(root, name string) agent {
	provider, kind, _ := strings.Cut(name, ":")
	return agent{root, provider, kind}
}

func (a agent) String() string { return a.provider + ":" + a.kind }

func (a agent) path() string { return filepath.Join(a.root, "resource.d", a.provider, a.kind) }

// command returns the command for an action.
func (a agent) command(ctx context.Context, action, instance string, env []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, a.path(), action)
	cmd.Dir = "/" // not in a file system that an agent has to unmount
	cmd.Env = slices.Concat(env, []string{"OCF_ROOT=" + a.root, "OCF_RA_VERSION_MAJOR=1", "OCF_RA_VERSION_MINOR=1",
		"OCF_RESOURCE_PROVIDER=" + a.provider, "OCF_RESOURCE_TYPE=" + a.kind, "OCF_RESOURCE_INSTANCE=" + instance,
		"OCF_EXIT_REASON_PREFIX=" + reasonPrefix, "LC_ALL=C"}) // agents read the output of other programs
	return cmd
}

// missing reports whether there is no file of the agent's name.
func (a agent) missing() bool {
	_, err := os.Stat(a.path())
	return errors.Is(err, fs.ErrNotExist)
}

// howToInstall says where a missing agent comes from.
func (a agent) howToInstall() string {
	switch a.provider {
	case "heartbeat":
		if _, err := os.Stat(filepath.Dir(a.path())); err != nil {
			return "type apt install resource-agents"
		}
		return "write the name of a file in " + filepath.Dir(a.path())
	case "lsb":
		return "write respawn:unit:" + a.kind +
			".service instead; if the service has only an init script, write that unit first, because systemd 260 and later make none"
	case "systemd", "service":
		return "write respawn:unit:" + strings.TrimSuffix(a.kind, ".service") + ".service instead"
	case "pacemaker":
		return "use an agent of the package resource-agents: most of Pacemaker's own agents need Pacemaker"
	}
	return "install it as " + a.path()
}

// outcome converts the error of an agent's command into a status. reason says why the agent could not be executed, and
// is empty if it was.
func (a agent) outcome(err error) (s status, reason string) {
	exit, ran := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return success, ""
	case ran:
		if wait, ok := exit.Sys().(syscall.WaitStatus); ok && wait.Signaled() {
			return bySignal + status(wait.Signal()), ""
		}
		return status(exit.ExitCode()), ""
	case a.missing():
		return notInstalled, "the agent is not installed: " + a.howToInstall()
	case errors.Is(err, fs.ErrNotExist):
		return notInstalled, fmt.Sprintf("the interpreter in the first line of %s is missing", a.path())
	case errors.Is(err, fs.ErrPermission):
		return noPermission, "the agent is not executable: type chmod +x " + a.path()
	case errors.Is(err, syscall.ENOEXEC):
		return notInstalled, fmt.Sprintf("%s does not begin with #!", a.path())
	}
	return genericError, err.Error()
}

// status is the exit status of an agent.
type status int

// The exit statuses of the API.
const (
	success          status = 0
	genericError     status = 1
	invalidArguments status = 2
	unimplemented    status = 3
	noPermission     status = 4
	notInstalled     status = 5
	notConfigured    status = 6
	notRunning       status = 7
	promoted         status = 8
	promotedFailed   status = 9
	degraded         status = 190
	promotedDegraded status = 191
)

// bySignal plus the number of a signal is the status of an agent that the signal has killed, as in the shell.
const bySignal = 128

// DescribeStatus says what the exit status of an agent means.
func DescribeStatus(exit int) string { return status(exit).String() }

// String says what the status means.
func (s status) String() string {
	const unsupported = ", and clinit does not support promotable resources"
	switch s {
	case success:
		return "the resource is running"
	case genericError:
		return "the agent reports an error"
	case invalidArguments:
		return "a parameter is not valid on this node"
	case unimplemented:
		return "the agent does not implement the action"
	case noPermission:
		return "the agent lacks a permission"
	case notInstalled:
		return "a program, file or device is missing on this node"
	case notConfigured:
		return "the parameters are wrong"
	case notRunning:
		return "the resource is not running"
	case promoted:
		return "the resource is promoted" + unsupported
	case promotedFailed:
		return "the resource is promoted and has failed" + unsupported
	case degraded:
		return "the resource is running but degraded"
	case promotedDegraded:
		return "the resource is promoted and degraded" + unsupported
	}
	const lastSignal = 64
	if s > bySignal && s <= bySignal+lastSignal {
		return fmt.Sprintf("the agent was killed by signal %d", int(s-bySignal))
	}
	return fmt.Sprintf("the agent ended with status %d, which OCF does not define", int(s))
}

// works reports whether the resource is running, possibly degraded.
func (s status) works() bool { return s == success || s == degraded }

// active reports whether a monitor has found the resource in any state other than stopped.
func (s status) active() bool {
	isPromoted := s == promoted || s == promotedFailed || s == promotedDegraded
	return s.works() || isPromoted
}

// refused reports whether the agent could not even try the action.
func (s status) refused() bool { return s >= invalidArguments && s <= notConfigured }

// Variables of an agent's environment. Times are in milliseconds.
const (
	parameterPrefix     = "OCF_RESKEY_"
	metaPrefix          = "CRM_meta_"
	timeoutVariable     = parameterPrefix + metaPrefix + "timeout"
	intervalVariable    = parameterPrefix + metaPrefix + "interval"
	checkLevel          = "OCF_CHECK_LEVEL"
	startPeriodVariable = "CLINIT_START_PERIOD"
)

// fixedWords is the number of words before the parameters: the program, the action, the agent and the instance.
const fixedWords = 4

// defaultAgentTimeout is the timeout passed to an agent whose line has none. It must be finite, because agents
// calculate with it.
const defaultAgentTimeout = 5 * time.Minute

// Command returns the arguments and the environment for a line that has an agent. The parameters go to
// the environment, because every user can read the arguments.
func Command(l cltab.Line, env []string) (argv, newEnv []string) {
	for _, p := range parameters(l) {
		env = append(env, parameterPrefix+p.name+"="+p.value)
		// Agents read this one without the prefix.
		if p.name == checkLevel {
			env = append(env, p.name+"="+p.value)
		}
	}
	if l.Agent() == innodb.Agent {
		const name = parameterPrefix + "additional_parameters"
		own := resource{env: env}.getenv(name)
		env = slices.DeleteFunc(env, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
		env = append(env, name+"="+strings.TrimSpace(own+" "+innodb.Options))
	}
	// The interval is at least 1 ms, because 0 would mark the monitor as a probe.
	milliseconds := func(name string, d time.Duration) string { return fmt.Sprintf("%s=%d", name, d.Milliseconds()) }
	return l.Own()[:fixedWords], append(env, milliseconds(timeoutVariable, cmp.Or(l.Timeout, defaultAgentTimeout)),
		milliseconds(intervalVariable, max(l.Watch.Interval, time.Millisecond)),
		milliseconds(startPeriodVariable, l.Watch.StartPeriod))
}

type parameter struct{ name, value string }

// parameters returns the parameters of a line that has an agent.
func parameters(l cltab.Line) []parameter {
	var all []parameter
	for _, word := range l.Own()[fixedWords:] {
		name, escaped, _ := strings.Cut(word, "=")
		value, _ := url.QueryUnescape(escaped) // cltab has escaped it
		all = append(all, parameter{name, value})
	}
	return all
}
