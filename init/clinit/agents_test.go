// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestAgentDoesNotStop: the agent's stop fails, and its monitor then says "not running", as podman's does for a
// container that does not end. The group stays on its node until a stop succeeds.
func TestAgentDoesNotStop(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("OCF_ROOT", dir)
	t.Setenv("HA_RSCTMP", dir)
	do(t, os.MkdirAll(dir+"/resource.d/test", 0o755))
	do(t, os.WriteFile(dir+"/resource.d/test/A", []byte(`#!/bin/sh
cd "$OCF_ROOT"
case $1 in
start) touch $OCF_RESOURCE_INSTANCE ;;
stop) rm $OCF_RESOURCE_INSTANCE; test ! -e hangs || exit 1 ;;
monitor) test -e $OCF_RESOURCE_INSTANCE || exit 7; exit 0 ;;
*) exit 3 ;;
esac
printf '%s ' $1:$OCF_RESOURCE_INSTANCE >>calls`), 0o755))
	const table = "web:box:run,:ocf:test:A --name=NAME\n:::cluster:web\n:::prefer:web=node0\n"
	all, _ := servers(t, 2, table, patient)
	for _, r := range all { // both nodes are this machine
		r.write(strings.ReplaceAll(table, "NAME", r.config.node))
		do(t, r.client.Reread(r.context()))
	}
	calls := func() string { text, _ := os.ReadFile(dir + "/calls"); return string(text) }
	do(t, all[0].client.Tell(all[0].context(), "web", "run"))
	first := where(t, all, "run")
	r, other := all[first], all[1-first].config.node
	touch(t, dir, "hangs")
	do(t, r.client.MoveTo(r.context(), "web", other))
	if _, state, err := r.client.Moved(r.context(), "web", r.config.node); state != Stuck || err != nil || calls() != "start:"+r.config.node+" " {
		t.Fatalf("the move ends with %s, %v, after the calls %q", state, err, calls())
	}
	do(t, os.Remove(dir+"/hangs"))
	do(t, r.client.Clear(r.context(), "web"))
	want := "start:" + r.config.node + " stop:" + r.config.node + " start:" + other + " "
	eventually(t, "the stop is repeated, and the other node starts the group", func() bool { return calls() == want })
}

// TestAgentLines: the daemon starts, restarts and stops resources in order. Their parameters are in no
// command line, and a private table also hides what their monitors print.
func TestAgentLines(t *testing.T) {
	secret := newSecret(t)
	r := newRig(t, "web:a:run,:ocf:test:A dir=DIR\nweb:b:run,:ocf:test:A --interval=50ms dir=DIR login="+secret+"\n")
	dir := filepath.Dir(r.config.Table)
	t.Setenv("OCF_ROOT", dir)
	t.Setenv("HA_RSCTMP", dir)
	do(t, os.Chmod(r.config.Table, 0o600))
	do(t, os.MkdirAll(dir+"/resource.d/test", 0o755))
	do(t, os.WriteFile(dir+"/resource.d/test/A", []byte(`#!/bin/sh
cd "$OCF_RESKEY_dir"
case $1 in
start) touch $OCF_RESOURCE_INSTANCE; cat /proc/$PPID/cmdline >>arguments ;;
stop) rm -f $OCF_RESOURCE_INSTANCE ;;
monitor)
	test -e $OCF_RESOURCE_INSTANCE && exit 0
	test $OCF_RESKEY_CRM_meta_interval = 0 || echo "ocf-exit-reason:no answer for $OCF_RESKEY_login"
	exit 7 ;;
esac
printf '%s ' $1:$OCF_RESOURCE_INSTANCE >>calls`), 0o755))
	r.logToFile()
	r.start()
	const start, stop = "start:web.a start:web.b", " stop:web.b stop:web.a"
	r.tell("web", "run", Done)
	r.await("calls", start)
	table, _ := cltab.Parse("cltab", r.file("cltab"))
	if notice, err := checkLevel("web", table.Lines, "run"); notice != "" || err != nil {
		t.Errorf("the level of the resources is unknown: %s%v", notice, err)
	}
	do(t, os.Remove(dir+"/web.b"))
	r.await("calls", start+stop+" "+start)
	eventually(t, "it works again", func() bool { return r.group("web").State == Done })
	if !strings.Contains(r.file("run/private/web.check"), "no answer for "+secret) {
		t.Errorf("root does not find the monitor's reason: %q", r.file("run/private/web.check"))
	}
	for _, name := range []string{"arguments", "log", "run/report.json"} {
		if text := r.file(name); text == "" || strings.Contains(text, secret) {
			t.Errorf("%s: %q", name, text)
		}
	}

	t.Log("a misspelt agent stops nothing")
	do(t, os.WriteFile(r.config.Table, []byte(strings.Replace(r.file("cltab"), "test:A", "test:B", 1)), 0o600))
	if err := r.client.Reread(r.context()); !errors.As(err, new(*TableError)) || !strings.Contains(err.Error(), "test:B") {
		t.Errorf("reread: %v", err)
	}
	if g := r.group("web"); g.State != Done || r.file("calls") != start+stop+" "+start {
		t.Errorf("%+v after the calls %q", g, r.file("calls"))
	}
	t.Log("the table is used once the group has stopped")
	if err := r.client.Tell(r.context(), "web", "stop"); !errors.As(err, new(*TableError)) {
		t.Errorf("stop: %v", err)
	}
	r.await("calls", start+stop+" "+start+stop)
	do(t, r.client.Reread(r.context()))
}
