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
)

func replace(t *testing.T, folder, name, script string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(folder, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
}

// TestLoginShells: a command arrives unchanged through each login shell, also behind a password of sudo.
func TestLoginShells(t *testing.T) {
	for _, shell := range []string{"sh", "bash", "tcsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				t.Skip(err)
			}
			s, folder := dial(t, "1000")
			replace(t, folder, "ssh", `for last; do :; done; case " $* " in *" -O "*) exit;; esac; HOME=`+folder+` PATH=`+folder+`:$PATH exec `+shell+` -c "$last"`)
			replace(t, folder, "sudo", `[ "$1" != -n ] || { echo 'sudo-rs: interactive authentication is required'; exit 1; }; shift 3; exec "$@"`)
			s.Password.set("secret")
			h, err := s.Login(t.Context(), "beta", netip.Addr{})
			if err != nil {
				t.Fatal(err)
			}
			for _, word := range []string{"o'clock", `a\\b\n`, "hi!there", "two\nlines \\n $HOME"} {
				if out, err := h.Run(t.Context(), nil, "printf %s "+shellword.Quote(word)); string(out) != word || err != nil {
					t.Errorf("%q arrived as %q, %v", word, out, err)
				}
			}
		})
	}
}

// TestClassicProgram: the o2cb_ctl of ocfs2-tools is not taken for this one.
func TestClassicProgram(t *testing.T) {
	s, folder := dial(t, "0")
	replace(t, folder, "o2cb_ctl", `printf 'Extraneous arguments: "%s"\nUsage: o2cb_ctl -C -n <object>\n' "$*" >&2; exit 234`)
	h, err := s.Login(t.Context(), "beta", netip.Addr{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Run(t.Context(), nil, h.Program()+" init-step settle"); err == nil || !strings.Contains(err.Error(), "o2cb is not installed there") {
		t.Error(err)
	}
}

// TestKnownAddress: a key that ssh knows only under the address is used, and the advice needs no resolver. The real
// ssh only prints its configuration here.
func TestKnownAddress(t *testing.T) {
	if _, err := exec.LookPath("ssh-keygen"); err != nil {
		t.Skip(err)
	}
	t.Setenv("SUDO_USER", "")
	const name, key = "no-such-machine.invalid", " ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl\n"
	const byAddress, byAlias = "try: ssh 192.0.2.2 true", "try: ssh -o HostKeyAlias=" + name + " 192.0.2.2 true"
	for known, want := range map[string]string{"192.0.2.2": byAddress, "[192.0.2.2]:2222": byAddress, name + ",192.0.2.2": byAlias, "other": byAlias} {
		s, folder := dial(t, "0")
		if err := os.WriteFile(filepath.Join(folder, "known"), []byte(known+key), 0o600); err != nil {
			t.Fatal(err)
		}
		replace(t, folder, "ssh", `case " $* " in *" -G "*) exec ssh -F none -p 2222 -o UserKnownHostsFile=`+folder+`/known "$@";; esac
echo "$*" >>`+folder+`/calls; echo 'Host key verification failed.' >&2; exit 255`)
		_, err := s.Login(t.Context(), name, netip.MustParseAddr("192.0.2.2"))
		calls, _ := os.ReadFile(filepath.Join(folder, "calls"))
		refused, is := errors.AsType[*LoginError](err)
		if !is || refused.Fix != want || !refused.NeedsAnswer || strings.Contains(string(calls), "HostKeyAlias") != (want == byAlias) {
			t.Errorf("%s: %v\n%s", known, err, calls)
		}
	}
}

// TestWrongPasswordIsSentOnce: after a wrong password, sudo -S takes the next line for another one. PAM counts each.
func TestWrongPasswordIsSentOnce(t *testing.T) {
	s, folder := dial(t, "1000")
	attempts := filepath.Join(folder, "attempts")
	replace(t, folder, "sudo", `[ "$1" != -n ] || { echo 'sudo: a password is required'; exit 1; }; cat >>`+attempts+`; exit 1`)
	s.Password.set("of another node")
	if _, err := s.Login(t.Context(), "beta", netip.Addr{}); err == nil {
		t.Fatal("the login has succeeded")
	}
	if text, _ := os.ReadFile(attempts); string(text) != "of another node\n" {
		t.Errorf("sudo has tried these passwords: %q", text)
	}
}
