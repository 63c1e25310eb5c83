// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/innodb"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The tests are not parallel: a fork while an agent is being written makes its file busy.

// bench is a root with agents of the provider "test".
type bench struct {
	*testing.T
	root string
}

func newBench(t *testing.T, script string) bench {
	b := bench{t, fixture.TrustedDir(t)}
	b.install("test:A", "#!/bin/sh\n"+script, 0o755)
	return b
}

func (b bench) install(name, text string, mode os.FileMode) {
	b.Helper()
	path := newAgent(b.root, name).path()
	_ = os.Remove(path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		b.Fatal(err)
	}
}

func (b bench) parse(text string) *cltab.Table {
	b.Helper()
	table, findings := cltab.Parse("cltab", text)
	if len(findings) > 0 {
		b.Fatal(findings)
	}
	return table
}

// do performs an action as the daemon does, and returns the line's status and output.
func (b bench) do(action, words string) (status, string) {
	b.Helper()
	lines := b.parse("db:a:run,:ocf:test:A " + words).Lines
	line := lines[slices.IndexFunc(lines, func(l cltab.Line) bool { return l.Own()[1] == action })]
	argv, env := Command(line, []string{"PATH=" + os.Getenv("PATH"), "HA_RSCTMP=" + filepath.Join(b.root, "state")})
	var out strings.Builder
	return run(b.root, argv[1:], env, &out), strings.TrimSpace(out.String())
}

// obedient ends each action with the status in the parameter of that name.
const obedient = `eval "exit \${OCF_RESKEY_$1:-0}"`

// TestStatuses: every exit status of the API, and some that it lacks, from a start and from a monitor.
func TestStatuses(t *testing.T) {
	b := newBench(t, obedient)
	for code, says := range map[status]string{0: "", 1: "reports an error", 2: "not valid on this node", 3: "does not implement", 4: "lacks a permission",
		5: "missing on this node", 6: "parameters are wrong", 7: "not running", 8: "is promoted, and clinit does not", 9: "promoted and has failed",
		190: "running but degraded", 191: "promoted and degraded", 42: "status 42, which OCF does not define", 255: "status 255"} {
		want := code
		if code == 190 {
			want = 0
		}
		for _, c := range [][2]string{{"monitor", "monitor"}, {"start", "monitor"}, {"start", "start"}} {
			got, out := b.do(c[0], fmt.Sprintf("%s=%d", c[1], int(code)))
			if got != want || want != 0 && !strings.HasPrefix(out, "test:A "+c[1]) || (want != 0 || c[1] == "monitor") && !strings.Contains(out, says) {
				t.Errorf("%s, whose %s ends with %d: status %d, %q; want %d, %q", c[0], c[1], code, got, out, want, says)
			}
		}
	}
	if got, out := newBench(t, "kill -9 $$").do("monitor", ""); got != 137 || !strings.Contains(out, "killed by signal 9") {
		t.Errorf("a killed agent: %d, %s", got, out)
	}
}

// TestStop: a stop succeeds only if the resource cannot be running.
func TestStop(t *testing.T) {
	for _, c := range []struct {
		stop, probe    []int
		fresh, started bool // whether the line succeeds before and after a successful start
	}{
		{[]int{0, 7}, []int{7}, true, true},
		{[]int{1, 2, 3, 4, 5, 6, 8, 9, 190, 191}, []int{7}, true, false},
		{[]int{0, 1, 5, 7, 190}, []int{0, 8, 9, 190, 191}, false, false},
		{[]int{0, 7}, []int{2, 3, 4, 5, 6}, true, true},
		{[]int{0, 7}, []int{1, 42}, true, false},
		{[]int{2, 3, 4, 5, 6}, []int{5, 6}, true, false},
		{[]int{1, 8, 9, 42, 190, 191}, []int{1, 5}, false, false},
		{[]int{6}, []int{1}, false, false},
	} {
		for _, stop := range c.stop {
			for _, probe := range c.probe {
				b, words := newBench(t, obedient), fmt.Sprintf("stop=%d monitor=%d", stop, probe)
				for _, start := range []string{"", "start=1", "start=0"} {
					if start != "" {
						b.do("start", start)
					}
					if got, out := b.do("stop", words); got == 0 != (c.started || c.fresh && start != "start=0") || got == 0 != (out == "") {
						t.Errorf("%s, after %q: status %d, %s", words, start, got, out)
					}
				}
			}
		}
	}
}

// TestStopCalls: only a resource that may run is stopped, and a failed stop is repeated until it succeeds.
func TestStopCalls(t *testing.T) {
	b := newBench(t, `echo $1 >>"$OCF_ROOT/calls"; `+obedient)
	calls := filepath.Join(b.root, "calls")
	for i, step := range []struct {
		action, words, calls string
		want                 status
	}{
		{"stop", "monitor=7", "monitor", success},
		{"stop", "monitor=1", "monitor stop monitor", success},
		{"start", "start=1", "start", genericError},
		{"stop", "monitor=7", "stop monitor", success}, // removes what the start has left
		{"stop", "monitor=7", "monitor", success},

		{"start", "", "start monitor", success},
		{"stop", "stop=1 monitor=7", "stop", genericError},
		{"start", "start=1", "start", genericError},
		{"stop", "stop=1 monitor=7", "stop", genericError},
		{"stop", "monitor=7", "stop monitor", success},
		{"stop", "stop=1 monitor=7", "monitor", success},

		{"stop", "stop=1", "monitor stop", genericError}, // it was started by hand
		{"stop", "stop=1 monitor=7", "stop", genericError},
		{"follow the advice", "", "", success},
		{"stop", "stop=1 monitor=7", "monitor", success},
	} {
		if step.calls == "" {
			_, out := b.do("stop", "stop=1")
			_, rest, _ := strings.Cut(out, "by hand and remove ")
			if err := os.Remove(strings.Fields(rest)[0]); err != nil {
				t.Fatal(err)
			}
			continue
		}
		_ = os.Remove(calls)
		got, out := b.do(step.action, step.words)
		if text, _ := os.ReadFile(calls); got != step.want || strings.Join(strings.Fields(string(text)), " ") != step.calls {
			t.Errorf("step %d, %+v: status %d after the calls %q: %s", i, step, got, text, out)
		}
	}
}

// TestBrokenAgent: an agent that cannot run is explained. It blocks the stop only if its resource was started.
func TestBrokenAgent(t *testing.T) {
	for says, damage := range map[string]func(bench){
		"is not installed":       func(b bench) { _ = os.Remove(newAgent(b.root, "test:A").path()) },
		"chmod +x":               func(b bench) { b.install("test:A", "#!/bin/sh\n", 0o644) },
		"interpreter":            func(b bench) { b.install("test:A", "#!/bin/sh\r\n", 0o755) },
		"does not begin with #!": func(b bench) { b.install("test:A", "exit 0\n", 0o755) },
	} {
		never, running, stopped := newBench(t, obedient), newBench(t, obedient), newBench(t, obedient)
		running.do("start", "")
		stopped.do("start", "")
		stopped.do("stop", "monitor=7")
		for _, b := range []bench{never, running, stopped} {
			damage(b)
			if got, out := b.do("start", ""); got == 0 || !strings.Contains(out, says) {
				t.Errorf("start: %d, %q, want %q", got, out, says)
			}
			if got, out := b.do("stop", ""); got != 0 != (b == running) || got != 0 != strings.Contains(out, "may still run") {
				t.Errorf("%s: stop, running %t: %d, %s", says, b == running, got, out)
			}
		}
	}
}

func TestEnvironment(t *testing.T) {
	b := newBench(t, `test -d "$HA_RSCTMP" -a -d "$OCF_ROOT/resource.d" || exit 1
echo "$* $OCF_RESOURCE_INSTANCE $OCF_RESOURCE_PROVIDER:$OCF_RESOURCE_TYPE $OCF_RA_VERSION_MAJOR.$OCF_RA_VERSION_MINOR" \
	"$OCF_RESKEY_CRM_meta_timeout/$OCF_RESKEY_CRM_meta_interval [$OCF_CHECK_LEVEL] $OCF_RESKEY_dir"
test "$1 $OCF_RESKEY_CRM_meta_interval" != "monitor 0" || exit 7`)
	const same = " db.a test:A 1.1 "
	b.do("start", "")
	for action, want := range map[string]string{
		"start":   "start" + same + "120000/0 [] /my $HOME\nmonitor" + same + "120000/5000 [] /my $HOME",
		"monitor": "monitor" + same + "60000/5000 [10] /my $HOME",
		"stop":    "stop" + same + "30000/0 [] /my $HOME\nmonitor" + same + "30000/0 [] /my $HOME",
	} {
		if got, out := b.do(action, `--interval=5s --stop-timeout=30 --depth=10 dir="/my $HOME"`); got != 0 || out != want {
			t.Errorf("%s: status %d\n%s\nwant\n%s", action, got, out, want)
		}
	}
}

func TestName(t *testing.T) {
	b := newBench(t, `echo $OCF_RESOURCE_INSTANCE; test "$1 $OCF_RESKEY_CRM_meta_interval" != "monitor 0" || exit 7`)
	for _, action := range []string{"start", "monitor", "stop"} {
		if got, out := b.do(action, "--name=p_LUN-0.a"); got != 0 || !slices.Equal(slices.Compact(strings.Fields(out)), []string{"p_LUN-0.a"}) {
			t.Errorf("%s: status %d, %s", action, got, out)
		}
	}
}

// TestReason: the last line has the agent's reason, and no line has a password.
func TestReason(t *testing.T) {
	for script, want := range map[string]string{
		`echo "ocf-exit-reason:first" >&2; echo "ocf-exit-reason:no login with $OCF_RESKEY_db_passwd on 1" >&2; echo ERROR: later`: "no login with *** on 1",
		`printf 'Jan 1 ERROR: mysql -pSEC'; printf 'RET failed'`:                                                                   "mysql -p*** failed",
		`yes "$OCF_RESKEY_db_passwd" | head -n 20000; echo ocf-exit-reason:at last`:                                                "at last",
	} {
		_, out := newBench(t, script+"; exit 1").do("monitor", "db_passwd=SECRET use_password=1")
		if !strings.HasSuffix(out, "\ntest:A monitor: the agent reports an error: "+want) || strings.Contains(out, "SECRET") {
			t.Errorf("%s: %s", script, out[max(0, len(out)-300):])
		}
	}
}

// TestDaemonKeepsOutput: the start ends although the resource has the agent's output open.
func TestDaemonKeepsOutput(t *testing.T) {
	_, out := newBench(t, `test $1 = monitor || { sleep 3600 & echo $!; }`).do("start", "")
	pid, err := strconv.Atoi(out)
	if err != nil || syscall.Kill(pid, syscall.SIGKILL) != nil {
		t.Errorf("no daemon is left: %q", out)
	}
}

// TestStartPeriod: with that option the start waits for a resource that is slower than its agent says.
func TestStartPeriod(t *testing.T) {
	const slow = `test $1 = start || test -e "$HA_RSCTMP/up" || { touch "$HA_RSCTMP/up"; exit 7; }`
	for words, want := range map[string]status{"": notRunning, "--start-period=10m": success} {
		if got, out := newBench(t, slow).do("start", words); got != want {
			t.Errorf("%q: status %d, %s", words, got, out)
		}
	}
}

// TestStopWithoutMarker: a failed stop of an active resource is a failure, also if no marker can be written.
func TestStopWithoutMarker(t *testing.T) {
	b := newBench(t, `cd "$OCF_ROOT"; test $1 = stop && touch half && exit 1; test ! -e half || exit 7`)
	fixture.Write(t, b.root, map[string]string{"state": "not a directory"})
	if got, out := b.do("stop", ""); got == success {
		t.Errorf("the stop counts as complete: %s", out)
	}
}

// An agent adds no address while NetworkManager waits for the link.
func TestAddressAwaitsLink(t *testing.T) {
	b := newBench(t, obedient)
	b.install("test:IPaddr2", "#!/bin/sh\necho called", 0o755)
	for _, c := range []struct {
		agent, nic string
		starts     bool
	}{{"IPaddr2", "eth1", false}, {"IPaddr2", "eth2", true}, {"IPaddr2", "", true}, {"A", "eth1", true}} {
		var out strings.Builder
		env := []string{"HA_RSCTMP=" + t.TempDir(), parameterPrefix + "nic=" + c.nic}
		r := resource{agent: newAgent(b.root, "test:"+c.agent), instance: "ip", env: env, out: &out}
		r.checkLink = func(name string) error {
			if name == "eth2" {
				return nil
			}
			return fmt.Errorf("the link of %s is down", name)
		}
		end := r.start()
		refused := strings.Contains(end.reason, "eth1 is down") && out.Len() == 0
		if end.status.works() != c.starts || refused == c.starts {
			t.Errorf("%+v: %v, with the output %q", c, end, out.String())
		}
	}
}

// The options against direct I/O come after the administrator's own, and so override them.
func TestOptionsOfMySQL(t *testing.T) {
	table, _ := cltab.Parse("cltab", ":::service:db\ndb:a::ocf:heartbeat:mysql additional_parameters=--port=1\n")
	_, env := Command(table.Lines[slices.IndexFunc(table.Lines, func(l cltab.Line) bool { return l.Agent() != "" })], nil)
	if got := (resource{env: env}).getenv("OCF_RESKEY_additional_parameters"); got != "--port=1 "+innodb.Options {
		t.Errorf("got %q", got)
	}
}
