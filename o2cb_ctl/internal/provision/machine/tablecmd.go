// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// This file runs the commands of a table with the variables and the umask of clinit's daemon. A command that works in
// the administrator's login may fail in the daemon.

// shell runs a command of a table as clinit's daemon would. The script is a result of tablecmd.Command.Export.
func (m *Machine) shell(ctx context.Context, script string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	environment, umask := m.daemonEnvironment(ctx)
	out, err := tablecmd.Command{Text: "umask " + umask + "; " + script}.Cmd(ctx, environment).CombinedOutput()
	// ErrWaitDelay means that the command has succeeded, and has left a process behind that keeps its output open.
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return fmt.Errorf("%s: %s", tablecmd.Unexport(script), cmp.Or(lines[len(lines)-1], err.Error()))
}

// onlyInLoginPath returns the path of a program that this process finds and the daemon would not, or "".
func (m *Machine) onlyInLoginPath(ctx context.Context, program string) string {
	path, err := exec.LookPath(program)
	if err != nil || filepath.IsAbs(program) || m.shell(ctx, "command -v "+shellword.Quote(program), time.Minute) == nil {
		return ""
	}
	return path
}

const defaultUmask = "0022"

var (
	umaskField = lazy.Regexp(`(?m)^(?:Umask:\s*|UMask=)([0-7]+)$`) // in /proc/PID/status, and from systemctl show
	// assignment matches a variable in a list from systemctl show, which quotes those with special characters.
	assignment = lazy.Regexp(`"((?:\\.|[^"\\])*)"|(\S+)`)
	escaped    = lazy.Regexp(`\\(.)`)
)

// daemonEnvironment returns the variables and the umask of clinit's daemon. If none runs, it returns those that
// the daemon will get, except from an EnvironmentFile.
func (m *Machine) daemonEnvironment(ctx context.Context) (environment []string, umask string) {
	if r := m.report(); r != nil {
		dir := m.path(fmt.Sprint("/proc/", r.Pid))
		status, _ := os.ReadFile(dir + "/status")
		name, _, _ := strings.Cut(string(status), "\n") // the report of a dead daemon may have a PID that was reused
		if text, err := os.ReadFile(dir + "/environ"); err == nil && name == "Name:\tclinit" {
			return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 }), parseUmask(string(status))
		}
	}
	if !m.hasSystemd() {
		return nil, defaultUmask
	}
	// After an error the defaults apply.
	manager, _ := m.output(ctx, "systemctl", "show", "--property=Environment")
	unit, _ := m.output(ctx, "systemctl", "show", "--property=Environment,UMask", "clinit.service")
	return tablecmd.Environment(parseEnvironment(manager), parseEnvironment(unit)), parseUmask(unit)
}

func parseUmask(text string) string {
	if match := umaskField().FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return defaultUmask
}

func parseEnvironment(properties string) (environment []string) {
	for line := range strings.Lines(properties) {
		if list, found := strings.CutPrefix(line, "Environment="); found {
			for _, match := range assignment().FindAllStringSubmatch(list, -1) {
				environment = append(environment, escaped().ReplaceAllString(match[1], "$1")+match[2])
			}
		}
	}
	return environment
}
