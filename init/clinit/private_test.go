// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
)

// logToFile makes the daemon log to the file "log" of the test.
func (r *rig) logToFile() {
	file, err := os.Create(filepath.Join(filepath.Dir(r.config.Table), "log"))
	do(r.t, err)
	r.t.Cleanup(func() { _ = file.Close() })
	r.config.Log.(*logrus.Logger).SetOutput(file)
}

// newSecret returns a password that no other test has in a command line.
func newSecret(t *testing.T) string { return fmt.Sprintf("%s%d", t.Name()[4:], os.Getpid()) }

// inCommandLines returns the command line of a process that contains a text, or "".
func inCommandLines(text string) string {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range all {
		if line, _ := os.ReadFile(path); strings.Contains(string(line), text) {
			return string(line)
		}
	}
	return ""
}

// The log has the place and the code of each error in the table, at the start and at a reload, but not its text.
func TestLogQuotesNoTable(t *testing.T) {
	t.Parallel()
	const (
		right = "web:a:run:once:true\n"
		wrong = right + ":::check:web=postgres://app:SECRET@127.0.0.1/db\n:::check:web=--intervall=5s mysqladmin -pSECRET ping\n" +
			"web:dump:once:mysqldump -pSECRET shop\n:::check web=ask -pSECRET host:3306\n"
	)
	r := newRig(t, wrong)
	r.logToFile()
	if err := Run(r.context(), r.config); !errors.As(err, new(*TableError)) {
		t.Fatal(err)
	}
	r.write(right)
	r.start()
	r.write(wrong)
	if err := r.client.Reread(r.context()); !strings.Contains(fmt.Sprint(err), "SECRET") {
		t.Errorf("root is not shown the text: %v", err)
	}
	if log := r.file("log"); strings.Contains(log, "SECRET") || strings.Count(log, "cltab:4:1: error [cltab-fields]") != 2 {
		t.Errorf("the log is\n%s", log)
	}
}

// Nothing of a private table shows in the log, in the files that every user can read, or in ps.
// Root can still read why a check or the hook has failed.
func TestPrivateTable(t *testing.T) {
	t.Parallel()
	for name, hide := range map[string]func(table string) error{
		"by its mode": func(table string) error { return os.Chmod(table, 0o640) },
		"by its directory": func(table string) error {
			dir := filepath.Join(filepath.Dir(table), "closed")
			return errors.Join(os.Mkdir(dir, 0o700), os.Rename(table, dir+"/cltab"), os.Symlink(dir+"/cltab", table))
		},
	} {
		secret := newSecret(t)
		t.Run(name, func(t *testing.T) {
			r := newRig(t, strings.ReplaceAll(`web:a:run,:respawn:PASSWORD=SECRET sh -c 'echo "$PASSWORD$CLINIT_COMMAND" >DIR/got'; sleep 1000; true
odd:a:run,:once:true
:::check:web=--interval=20ms --retries=1 --start-period=0s test ! -e DIR/sick || { echo SECRET is wrong; exit 3; }
:::restarts:web=1/1h
:::hook:PASSWORD=SECRET; grep -ac "$PASSWORD" /proc/$$/cmdline >>DIR/hook; echo SECRET; exit 4
:::cluster odd ask -pSECRET host:3306
`, "SECRET", secret))
			do(t, hide(r.config.Table))
			r.logToFile()
			r.start()
			if err := r.client.Tell(r.context(), "web", "run"); !errors.As(err, new(*TableError)) {
				t.Fatal(err)
			}
			r.await("got", secret)
			eventually(t, "the check has passed", func() bool { return r.group("web").State == Done })
			eventually(t, "the hook has failed", func() bool { return strings.Contains(r.file("log"), "exit status 4") })
			if line := inCommandLines("PASSWORD=" + secret); line != "" || strings.Contains(r.file("hook"), "1") {
				t.Errorf("ps shows the line %q; of the hook: %q", line, r.file("hook"))
			}
			touch(t, filepath.Dir(r.config.Table), "sick")
			eventually(t, "the group was restarted", func() bool { return strings.Contains(r.file("run/report.json"), "failed 1 times") })
			for file, want := range map[string]string{"run/private/web.check": secret + " is wrong", "run/private/web.hook": secret} {
				eventually(t, "root can read the output in "+file, func() bool {
					return strings.Contains(r.file(file), want) && strings.Contains(r.file("log"), file)
				})
				if info, err := os.Stat(filepath.Join(filepath.Dir(r.config.Table), file)); err != nil || info.Mode().Perm() != 0o600 {
					t.Errorf("%s is not private: %v", file, err)
				}
			}
			for _, file := range []string{"log", "run/report.json", "run/clstat"} {
				if text := r.file(file); strings.Contains(text, secret) {
					t.Errorf("%s has the password:\n%s", file, text)
				}
			}
		})
	}
}

// The URL of a check reaches the server, and does not show in ps.
func TestCheckURLIsHidden(t *testing.T) {
	t.Parallel()
	secret, seen := newSecret(t), make(chan [2]string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		_, password, _ := request.BasicAuth()
		select {
		case seen <- [2]string{password, inCommandLines(secret)}:
		default:
		}
	}))
	defer server.Close()
	r := newRig(t, "web:a:run,:respawn:exec sleep 1000\n:::check:web=--timeout=1m "+strings.Replace(server.URL, "//", "//app:"+secret+"@", 1))
	r.start()
	r.tell("web", "run", Done)
	if got := <-seen; got != [2]string{secret, ""} {
		t.Errorf("the server got the password %q, and ps shows %q", got[0], got[1])
	}
}

// failingLines has a group for each mode, whose line fails with a message.
const failingLines = `:::log:DIR/lines
test:a:run:test:echo starting; printf 'no\tMESSAGE\n' >&2; exit 3
wait:a:run:wait:echo no MESSAGE; exit 3
once:a:run:once:echo no MESSAGE; exit 3
respawn:a:run:respawn:echo no MESSAGE; exit 3
`

// failLines runs these groups. It waits until each line has an output in the report, and --wait has said the message.
func failLines(r *rig, output string, message func(group string) string) {
	notices := make(chan string, 1)
	r.client.Notice = func(text string) { notices <- text }
	r.start()
	for _, name := range []string{"test", "wait", "once", "respawn"} {
		do(r.t, r.client.Tell(r.context(), name, "run"))
		eventually(r.t, "the failure of "+name+" has its message", func() bool {
			g := r.group(name)
			if name == "respawn" {
				return g.Cause == "line a ended with status 3: "+message(name)
			}
			return slices.ContainsFunc(g.Lines, func(l LineReport) bool { return l.Status == 3 && l.Output == output })
		})
	}
	for _, name := range []string{"test", "wait"} {
		if state, err := r.client.Wait(r.context(), name, "run"); state != Failed {
			r.t.Fatalf("%s: %s, %v", name, state, err)
		}
		if got := <-notices; got != "group "+name+": line a ended with status 3: "+message(name) {
			r.t.Errorf("--wait says %q", got)
		}
	}
}

func TestFailedLineShowsItsMessage(t *testing.T) {
	t.Parallel()
	failLines(newRig(t, failingLines), "no MESSAGE", func(string) string { return "no MESSAGE" })
}

func TestPrivateTableHidesMessages(t *testing.T) {
	t.Parallel()
	r := newRig(t, failingLines)
	do(t, os.Chmod(r.config.Table, 0o600))
	r.logToFile()
	failLines(r, "no MESSAGE", func(string) string { return "no MESSAGE" })
	eventually(t, "root finds the message in the report", func() bool {
		report, err := ReadReport(r.config)
		return err == nil && strings.Count(fmt.Sprintf("%+v", report), "no MESSAGE") >= 4
	})
	public, err := ReadPublicReport(r.config)
	if text := fmt.Sprintf("%+v", public); err != nil || !strings.Contains(text, "see "+r.config.privateDir()+"/wait.line") {
		t.Errorf("the public report is %s, %v", text, err)
	}
	if got := r.file("run/private/wait.line"); got != "a: no MESSAGE" {
		t.Errorf("root reads %q", got)
	}
	for _, file := range []string{"log", "run/report.json"} {
		if text := r.file(file); text == "" || strings.Contains(text, "MESSAGE") {
			t.Errorf("%s has:\n%s", file, text)
		}
	}
}

// A line that clinit stops ends with the status of the signal. That is not worth a warning.
func TestStopIsNoFailure(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:respawn:exec sleep 1000\nweb:b:stop:wait:exit 3\n")
	r.logToFile()
	r.start()
	r.tell("web", "run", Done)
	r.tell("web", "stop", Failed)
	if log := r.file("log"); strings.Count(log, "ended with status") != 1 || !strings.Contains(log, "ended with status 3") {
		t.Errorf("the log is\n%s", log)
	}
}

// A command that searches the command lines of processes finds neither its shell nor its helper, even in a public table.
func TestCommandDoesNotFindItself(t *testing.T) {
	t.Parallel()
	name := newSecret(t)
	search := "! echo " + name + " | grep -qsf - /proc/[0-9]*/cmdline\n"
	r := newRig(t, name+":a:run,:test:"+search+name+":b:run,:wait:"+search+":::check:"+name+"="+search)
	r.start()
	r.tell(name, "run", Done)
}

// Each text has its own reference, also within one millisecond, and keeps it.
func TestReferences(t *testing.T) {
	var h hiddenOutputs
	now := time.Now()
	first, second := h.hide("f", `a "b"`, now), h.hide("f", "c", now)
	if again := h.hide("f", `a "b"`, now.Add(time.Hour)); again != first {
		t.Errorf("the reference %q has become %q", first, again)
	}
	if got := string(h.reveal(fmt.Appendf(nil, "[%q,%q]", first, second))); got != `["a \"b\"","c"]` {
		t.Errorf("got %s", got)
	}
	for i := range maxOutputs {
		h.hide("f", fmt.Sprint(i), now)
	}
	if got := string(h.reveal([]byte(second))); got != second {
		t.Errorf("an old text is still kept: %s", got)
	}
}
