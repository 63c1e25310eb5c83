// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// dial opens a shell whose ssh runs the commands on this machine, after a greeting. What ssh itself
// does is tested in tests/cluster/setup and tests/services/owner.
func dial(t *testing.T, user string) (*Shell, string) {
	t.Helper()
	folder := t.TempDir()
	script := `#!/bin/sh
echo "$@" >>` + folder + `/calls
for last; do :; done
case " $* " in *" -G "*) echo "hostname $last"; exit;; *" -O "*) exit;; esac
echo "Welcome to $0"
PATH=` + folder + `:$PATH exec sh -c "$last"
`
	for name, text := range map[string]string{"ssh": script, "id": "#!/bin/sh\necho " + user + "\n", "sudo": "#!/bin/sh\n[ \"$1\" = -n ] && shift\nSUDO=yes exec \"$@\"\n"} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Open(cli.Streams{In: strings.NewReader(""), Out: t.Output(), Err: t.Output()}, filepath.Join(folder, "ssh")+" -l ann")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s, folder
}

// TestRun: a command gets its input, and its output is returned without the greeting of the shell.
func TestRun(t *testing.T) {
	for user, want := range map[string]string{"0": `o'clock "$x"||input`, "1000": `o'clock "$x"|yes|input`} {
		s, _ := dial(t, user)
		h, err := s.Login(t.Context(), "beta", netip.Addr{})
		if err != nil {
			t.Fatal(err)
		}
		out, err := h.Run(t.Context(), []byte("input"), `printf '%s|%s|' `+shellword.Quote(`o'clock "$x"`)+` "$SUDO"; cat`)
		if string(out) != want || err != nil {
			t.Errorf("user %s: %q, %v", user, out, err)
		}
		_, err = h.Run(t.Context(), nil, "echo first >&2; echo second >&2; exit 3")
		exit, is := errors.AsType[*exec.ExitError](err)
		if !is || exit.ExitCode() != 3 || err.Error() != "first\nsecond" {
			t.Errorf("a command that fails: %v", err)
		}
	}
}

// TestPassword: a command gets its input and never the password, whether sudo reads that or remembers it.
func TestPassword(t *testing.T) {
	s, folder := dial(t, "1000")
	const sudo = `#!/bin/sh
[ "$1" != -n ] || { echo 'sudo: a password is required'; exit 1; }
shift 3
[ -e "$0.remembers" ] || { read -r password; [ "$password" = secret ] || { echo "sudo: wrong: $password" >&2; exit 1; }; touch "$0.remembers"; }
exec "$@"
`
	if err := os.WriteFile(filepath.Join(folder, "sudo"), []byte(sudo), 0o755); err != nil {
		t.Fatal(err)
	}
	s.Password.set("secret")
	h, err := s.Login(t.Context(), "beta", netip.Addr{})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if out, err := h.Run(t.Context(), []byte("first\nsecond"), "cat"); string(out) != "first\nsecond" || err != nil {
			t.Errorf("%q, %v", out, err)
		}
	}
}

// TestUnknownName: ssh gets the address of a machine only if it does not know the name.
func TestUnknownName(t *testing.T) {
	for name, want := range map[string]bool{"localhost": false, "no-such-machine.invalid": true} {
		s, folder := dial(t, "0")
		if _, err := s.Login(t.Context(), name, netip.MustParseAddr("192.0.2.2")); err != nil {
			t.Fatal(err)
		}
		calls, err := os.ReadFile(filepath.Join(folder, "calls"))
		if err != nil || strings.Contains(string(calls), "HostName=192.0.2.2") != want {
			t.Errorf("%s: %v\n%s", name, err, calls)
		}
	}
}

// TestNoSudo: a user who can do nothing there is told what to type.
func TestNoSudo(t *testing.T) {
	s, folder := dial(t, "1000")
	if err := os.WriteFile(filepath.Join(folder, "sudo"), []byte("#!/bin/sh\necho 'ann is not in the sudoers file.'\nexit 1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	_, err := s.Login(t.Context(), "beta", netip.Addr{})
	if refused, is := errors.AsType[*LoginError](err); !is || !strings.Contains(refused.Found, "not in the sudoers file") || refused.Fix == "" {
		t.Errorf("%v", err)
	}
}

// TestSudoWarns: a warning of sudo is not a refusal.
func TestSudoWarns(t *testing.T) {
	s, folder := dial(t, "1000")
	if err := os.WriteFile(filepath.Join(folder, "sudo"), []byte("#!/bin/sh\necho 'sudo: unable to resolve host beta' >&2\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Login(t.Context(), "beta", netip.Addr{}); err != nil {
		t.Error(err)
	}
}
