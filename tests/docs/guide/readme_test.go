// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/usertest"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// An example is a command of the README after a prompt, with the lines below it.
type example struct {
	command string
	output  []string // omitted matches one or more lines
}

const (
	omitted     = "…"
	questionEnd = "]:" // what follows it on a line is typed
)

func readme(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(repo.Path("README.md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// examples returns the examples with a prompt: # for root on a node, $ for a user in the clone.
func examples(t *testing.T, prompt string) []example {
	t.Helper()
	var found []example
	open := false
	for line := range strings.SplitSeq(readme(t), "\n") {
		line, indented := strings.CutPrefix(line, "    ")
		command, prompted := strings.CutPrefix(line, prompt+" ")
		switch {
		case !indented:
			open = false
		case prompted:
			found, open = append(found, example{command: command}), true
		case open:
			last := &found[len(found)-1]
			last.output = append(last.output, line)
		}
	}
	if len(found) == 0 {
		t.Fatalf("README.md has no command after %s", prompt)
	}
	return found
}

// answers returns the lines that the example types.
func (e example) answers() (typed string) {
	for _, line := range e.output {
		if _, answer, asks := strings.Cut(line, questionEnd); asks {
			typed += strings.TrimSpace(answer) + "\n"
		}
	}
	return typed
}

// compare checks the whole output of the command, which does not echo the answers.
func (e example) compare(t *testing.T, printed string) {
	t.Helper()
	var pattern string
	for _, line := range e.output {
		if line == omitted {
			pattern += `(.*\n)+`
		} else {
			pattern += regexp.QuoteMeta(strings.SplitAfter(line, questionEnd)[0]) + `\n`
		}
	}
	printed = strings.NewReplacer("\r\n", "\n", questionEnd+" ", questionEnd+"\n").Replace(printed)
	if !regexp.MustCompile("^" + pattern + "$").MatchString(printed) {
		t.Errorf("%s prints\n%sand README.md shows\n%s", e.command, printed, strings.Join(e.output, "\n"))
	}
}

// TestTryIt types the README's commands that need only Go. Root runs the product as an ordinary user.
func TestTryIt(t *testing.T) {
	checkout, user := t.TempDir(), (*syscall.Credential)(nil)
	if os.Geteuid() == 0 {
		checkout, user = usertest.Dir(t), &syscall.Credential{Uid: usertest.Nobody, Gid: usertest.Nobody}
	}
	for _, e := range examples(t, "$") {
		if strings.HasPrefix(e.command, "go ") { // it needs the caller's caches, and must not replace the bin/o2cb_ctl of other tests
			command := strings.Replace(e.command, "-o bin/", `-o "$1"/bin/`, 1)
			e.compare(t, output(t, "env", "--chdir", repo.Path("."), "TMPDIR="+t.TempDir(), "sh", "-c", command, "sh", checkout))
			if user != nil {
				output(t, "chown", "-R", fmt.Sprint(user.Uid), checkout)
			}
			continue
		}
		cmd := exec.CommandContext(t.Context(), "sh", "-c", e.command)
		cmd.Dir, cmd.Env, cmd.SysProcAttr = checkout, []string{"PATH=/usr/bin:/bin"}, &syscall.SysProcAttr{Credential: user}
		printed, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v", e.command, err)
		}
		e.compare(t, string(printed))
	}
}

// TestReadme types the README's examples for root and compares their output. TestWebGuide in packaging/distributions types
// its service.
func TestReadme(t *testing.T) {
	program := buildLockExample(t)

	c := lab.Start(t, lab.Nodes(1), lab.Names("alpha"), lab.Disk("data", "64M"), lab.BootLimit(patience), lab.RunLimit(patience))
	n := c.Node(0)
	rig.Install(t, n)
	n.Push(repo.Path("init/sysv/o2cb"), "/etc/init.d/o2cb")
	n.WriteFile("/etc/default/o2cb", []byte("O2CB_ENABLED=false\nO2CB_BOOTCLUSTER=ocfs2\n"), 0o644) // as Debian's ocfs2-tools does
	for _, e := range examples(t, "#") {
		answers := e.answers()
		if answers != "" {
			answers += "\n\n\n\n" // Enter keeps each timeout
		}
		const atTerminal = `cd /root && printf %s "$1" | script --quiet --return --echo never --command "$2" /dev/null`
		r := n.Run("sh", "-c", atTerminal, "sh", answers, strings.ReplaceAll(e.command, "192.0.2.1", n.Addr()))
		e.compare(t, r.Stdout+r.Stderr)
		if r.Status != 0 {
			t.Errorf("%s: status %d", e.command, r.Status)
		}
	}
	n.MustShell("/etc/init.d/o2cb stop && /etc/init.d/o2cb start && /etc/init.d/o2cb status") // as a reboot does

	rig.Format(c)
	rig.Heartbeat(t, c)
	n.Push(program, "/root/example")
	if got := n.MustRun("/root/example").Stdout; got != "exit status 1\n" {
		t.Errorf("a second process asks for the example's lock: got %q, want exit status 1", got)
	}
}

// lockProgram surrounds the README's lines of Go.
const lockProgram = `package main

import ("context"; "fmt"; "os/exec"; "github.com/o2cb-go/o2cb/libo2dlm")

func main() {
	ctx := context.Background()
%s
	fmt.Println(exec.Command("o2cb_ctl", "lock", "-n", "shop", "invoices", "--", "true").Run())
}
`

func buildLockExample(t *testing.T) (program string) {
	t.Helper()
	lines := regexp.MustCompile(`    .*libo2dlm\.Join.*\n(    .*\n)+`).FindString(readme(t))
	source := fmt.Sprintf(lockProgram, strings.ReplaceAll(lines, omitted, "if err != nil { panic(err) }"))
	program = filepath.Join(t.TempDir(), "example")
	if err := os.WriteFile(program+".go", []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	output(t, "go", "-C", repo.Path("."), "build", "-o", program, program+".go")
	return program
}
