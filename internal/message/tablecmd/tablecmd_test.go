// SPDX-License-Identifier: Apache-2.0

package tablecmd

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
)

// Common health commands pass while their service is up, and fail while it is down.
func TestHealthCommands(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	up := strings.NewReplacer("PORT", fmt.Sprint(server.Addr().(*net.TCPAddr).Port), "STATE", "true", "NAME", os.Args[0])
	down := strings.NewReplacer("PORT", "0", "STATE", "false", "NAME", fmt.Sprint("absent", os.Getpid()))
	for _, text := range []string{
		"</dev/tcp/127.0.0.1/PORT", `exec 6<>"/dev/tcp/127.0.0.1/PORT"`, "bash -c '</dev/tcp/127.0.0.1/PORT'",
		"STATE &>/dev/null", "STATE >& /dev/null", "[[ STATE = t* ]]", `if [ "STATE" == true ]; then exit 0; else exit 1; fi`,
		"grep -q true <<<STATE", "source /dev/null && STATE", "set -eo pipefail; STATE | cat", "STATE; (( $? == 0 ))",
		"echo NAME | grep -qsFf - /proc/$$/cmdline /proc/$PPID/cmdline",
	} {
		for state, passes := range map[*strings.Replacer]bool{up: true, down: false} {
			c := Command{Text: state.Replace(text)}
			for _, c := range []Command{c, {Text: c.Export()}} {
				if out, err := c.Cmd(t.Context(), nil).CombinedOutput(); (err == nil) != passes || c.CheckSyntax() != nil {
					t.Errorf("%s: %v: %s", c.Text, err, out)
				}
			}
		}
	}
}

func TestPortableCommandsKeepTheirShell(t *testing.T) {
	for _, text := range []string{"server &>/log", "grep [[:digit:]] f", `echo '<<<' "; [[ a"`, "cp source target", "echo $((1 == 1)) >&2"} {
		if got := (Command{Text: text, Starts: true}).shell(); got != sh {
			t.Errorf("%s runs in %s", text, got)
		}
	}
}

func TestEnvironment(t *testing.T) {
	t.Setenv("LOGIN", "leaks")
	daemon := []string{"PATH=/opt:/bin", "NOTIFY_SOCKET=/n", "USER=kept", "CLINIT_GROUP=outer"}
	for text, want := range map[string]string{
		"echo $CLINIT_GROUP $CLINIT_TAG $CLINIT_LEVEL $PWD $USER": "web a b stop / kept",
		"cat; echo $LOGIN$NOTIFY_SOCKET$CLINIT_COMMAND":           "",
		"echo $PATH": "/opt:/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin",
		"echo $HOME": "",
	} {
		c := Command{Text: text, Group: "web", Tag: "a b", Level: "stop"}
		for _, c := range []Command{c, {Text: c.Export()}} {
			if out, err := c.Cmd(t.Context(), daemon).Output(); err != nil || string(out) != want+"\n" {
				t.Errorf("%s: %q, %v; want %q", c.Text, out, err, want)
			}
		}
	}
}

func TestFinds(t *testing.T) {
	for text, want := range map[string][2]bool{
		"pkill -f app.py || true": {true, true}, "pkill -9 -f 'python3 app'": {true, true}, `! pgrep -af "app"`: {true, false},
		"pkill -f '^python3 app'": {}, "pkill -x -f app": {}, "pkill -u www -f app": {}, "pkill app": {},
	} {
		if finds, kills := (Command{Text: text}).Finds("sudo clinit add app --stop " + text); [2]bool{finds, kills} != want {
			t.Errorf("%s: finds %v, kills %v", text, finds, kills)
		}
	}
}
