// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Root returns the directory of the agents and their libraries.
func Root() string { return cmp.Or(os.Getenv("OCF_ROOT"), "/usr/lib/ocf") }

// Path returns the executable of the agent PROVIDER:KIND.
func Path(name string) string { return newAgent(Root(), name).path() }

// agent is an executable below a root.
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
	case "systemd", "service", "lsb":
		return "write respawn:unit:" + strings.TrimSuffix(a.kind, ".service") + ".service instead"
	case "pacemaker":
		return "use an agent of the package resource-agents: most of Pacemaker's own agents need Pacemaker"
	}
	return "install it as " + a.path()
}

// outcome turns the error of an agent's command into a status. The reason is empty if the agent has run.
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
