// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// page is the page whose programs and commands are tested, in a plain directory.
const page = "docs/locks.md"

// blocks returns the blocks of the page in a language, each with the text block that follows it, if one does.
func blocks(t *testing.T, language string) (all [][2]string) {
	t.Helper()
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		t.Fatal(err)
	}
	form := regexp.MustCompile("(?s)```" + language + "\n(.*?)```(?:\n\n```text\n(.*?)```)?")
	for _, m := range form.FindAllStringSubmatch(string(text), -1) {
		all = append(all, [2]string{m[1], m[2]})
	}
	if len(all) == 0 {
		t.Fatalf("%s has no blocks of %s", page, language)
	}
	return all
}

// buildAsPageSays types the page's go commands in a new directory beside the checkout, and returns the program.
func buildAsPageSays(t *testing.T, source string) string {
	t.Helper()
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`(?m)(^    go .*\n)+`).Find(text)
	const prepare = `ln -s "$1" o2cb; mkdir shop; cd shop; cat >main.go` + "\n"
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", prepare+string(commands), "sh", repo.Path())
	cmd.Dir, cmd.Stdin = t.TempDir(), strings.NewReader(source)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s%v: %s", commands, err, out)
	}
	return filepath.Join(cmd.Dir, "shop", "shop")
}

// isTest reports whether a block of Go is a test, and not a program.
func isTest(source string) bool { return strings.Contains(source, "\nfunc Test") }

// testAsPageSays saves a test of the page in the directory of a built program, and runs it.
func testAsPageSays(t *testing.T, dir, source string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "main_test.go"), []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "test", "-v")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: Test") {
		t.Errorf("go test: %v: %s", err, out)
	}
}

// submitJob types the commands that fill the page's queue, and returns the folder that stands for the volume.
func submitJob(t *testing.T) string {
	t.Helper()
	lines, err := guide.Section(page, "A job queue")
	if err != nil {
		t.Fatal(err)
	}
	volume := t.TempDir()
	script := strings.ReplaceAll(strings.Join(lines, "\n"), "/srv/data", volume)
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return volume
}

// The programs of the page print what it says, and end when they are told to. Its tests pass.
func TestPagePrograms(t *testing.T) {
	all := blocks(t, "go")
	for i, b := range all {
		if isTest(b[0]) {
			continue // it runs with the program before it
		}
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			mount := t.TempDir()
			plain := fmt.Sprintf("&libo2dlm.JoinOptions{SingleNode: true, Mount: %q}", mount)
			source := strings.Replace(b[0], `"shop", nil`, `"shop", `+plain, 1)
			if source == b[0] {
				t.Fatal("it joins no domain called shop")
			}
			if strings.Contains(source, "/srv/data/jobs") {
				source = strings.ReplaceAll(source, "/srv/data", submitJob(t))
			} else {
				source = strings.ReplaceAll(source, "/srv/data", t.TempDir())
			}
			program := buildAsPageSays(t, source)
			if i+1 < len(all) && isTest(all[i+1][0]) {
				testAsPageSays(t, filepath.Dir(program), all[i+1][0])
			}
			cmd := exec.CommandContext(t.Context(), program)
			var said lockedBuffer
			cmd.Stdout, cmd.Stderr = &said, &said
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			rig.Poll(time.Minute, time.Millisecond, func() bool { return said.String() == b[1] })
			if strings.Contains(source, "SIGTERM") { // else it ends by itself
				if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
					t.Error(err)
				}
			}
			if err := cmd.Wait(); err != nil || said.String() != b[1] {
				t.Errorf("%v, it prints %q, and the page says %q", err, said.String(), b[1])
			}
			if left, err := os.ReadDir(filepath.Join(mount, "shop")); err != nil || strings.Contains(source, "ReleaseAndDrop") && len(left) > 0 {
				t.Errorf("it leaves the locks %v: %v", left, err)
			}
		})
	}
}

// The commands of the page work as they are typed, and so does the line for cron.
func TestPageCommands(t *testing.T) {
	dir := t.TempDir()
	tool := rig.Tool(t, "o2cb_ctl")
	for name, text := range map[string]string{
		"o2cb_ctl":   fmt.Sprintf("#!/bin/sh\nverb=$1; shift; exec %s $verb --single-node %s \"$@\"\n", tool, dir),
		"reindex.sh": "#!/bin/sh\necho reindex $@\n",
		"dump.sh":    "#!/bin/sh\necho dump\n",
		"backup.sh":  "#!/bin/sh\necho backup\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	run := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-e", "-c", script)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v: %s", script, err, out)
		}
		return string(out)
	}
	for _, b := range blocks(t, "sh") {
		if got, want := run(b[0]+"gunzip <dump.gz\n"), "reindex\nreindex --all\ndump\n"; got != want {
			t.Errorf("the commands print %q, want %q", got, want)
		}
	}
	for _, b := range blocks(t, "crontab") {
		_, command, _ := strings.Cut(b[0], " root ")
		command = strings.NewReplacer("/usr/sbin/", "", "/usr/local/sbin/backup", "./backup.sh",
			"--once", "--once=87600h").Replace(strings.TrimSpace(command)) // it may be the end of a minute or a day
		if !strings.HasPrefix(b[0], "0 2 * * * root /usr/sbin/") {
			t.Errorf("cron does not look into /usr/sbin for %q", b[0])
		}
		if got := run(command) + run(command); got != "backup\n" {
			t.Errorf("started on two nodes, the job prints %q", got)
		}
	}
}

// testPage: a node shows the holders and waiters that the page shows, but for the numbers of the processes.
func testPage(t *testing.T, c *lab.Cluster) {
	n := c.Node(0)
	tool := rig.Tool(t, "o2cb_ctl")
	n.MustShell("ln -sf /bin/sleep /tmp/billing; printf '#!/bin/sh\\nsleep 999' >/tmp/reindex.sh; chmod +x /tmp/reindex.sh")
	_, want, _ := strings.Cut(blocks(t, "console")[0][0], "# o2cb_ctl locks shop\n")
	shape := func(table string) string {
		return regexp.MustCompile(" +").ReplaceAllString(regexp.MustCompile(`\b\d+ `).ReplaceAllString(table, "PID "), " ")
	}
	var all []*lab.Process
	for _, args := range [][]string{{"--no-fork", "shop", "invoices", "/tmp/billing", "999"}, {"shop", "reindex", "./reindex.sh"}, {"shop", "reindex", "./reindex.sh"}} {
		all = append(all, n.Start(lab.Command{Args: append([]string{tool, "lock"}, args...), Dir: "/tmp"}))
		rig.Await(t, n, "it has the lock or waits for it", fmt.Sprintf("test $(%s locks shop | grep -o '[0-9][0-9]* [a-z]' | wc -l) = %d", tool, len(all)), tool+" locks shop")
	}
	if got := n.MustRun(tool, "locks", "shop").Stdout; shape(got) != shape(want) {
		t.Errorf("the node shows\n%s, and the page\n%s", got, want)
	}
	slices.Reverse(all) // the one that waits first
	for _, p := range all {
		p.Kill(syscall.SIGTERM)
	}
	n.Shell("pkill -x sleep") // the job may have left it
	for _, p := range all {
		p.Wait()
	}
}
