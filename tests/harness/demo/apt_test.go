// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// TestAptWaits: the real apt, with files of its own, finishes after this process has released each of its locks.
func TestAptWaits(t *testing.T) {
	url := serve(t, mirror(t, "stable", map[string]string{"tcc": ""}))
	for lock, arguments := range map[string]string{
		"state/lists/lock":    "update",
		"dpkg/lock-frontend":  "install",
		"dpkg/lock":           "install",
		"cache/archives/lock": "install --download-only tcc",
	} {
		t.Run(lock, func(t *testing.T) {
			t.Parallel()
			dir := newClone(t, url)
			write(t, dir, map[string]string{lock: "", "state/lists/partial/.keep": "", "cache/archives/partial/.keep": "",
				"apt/apt.conf.d/private": fmt.Sprintf(`Dir::State "%[1]s/state"; Dir::Cache "%[1]s/cache"; APT::Sandbox::User "";`, dir)})
			apt := func(arguments string) *exec.Cmd {
				cmd := exec.CommandContext(t.Context(), repo.Path("tests/apt-wait"), strings.Fields("-qq "+arguments)...)
				cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "APT_CONFIG=" + filepath.Join(dir, "apt/apt.conf"), "DPKG_ADMINDIR=" + filepath.Join(dir, "dpkg")}
				return cmd
			}
			if out, err := apt("update").CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			if out, err := apt("install absent").CombinedOutput(); err == nil || !strings.Contains(string(out), "absent") {
				t.Errorf("another error: %v: %s", err, out)
			}

			held, err := os.OpenFile(filepath.Join(dir, lock), os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer held.Close()
			if err := syscall.FcntlFlock(held.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
				t.Fatal(err)
			}
			cmd := apt(arguments)
			pipe, err := cmd.StderrPipe()
			if err == nil {
				err = cmd.Start()
			}
			if err != nil {
				t.Fatal(err)
			}
			messages := bufio.NewReader(pipe)
			if first, _ := messages.ReadString('\n'); !strings.HasPrefix(first, "apt: waiting for the lock "+held.Name()) {
				t.Errorf("it says %q", first)
			}
			held.Close()
			rest, _ := io.ReadAll(messages)
			if err := cmd.Wait(); err != nil {
				t.Errorf("%v: %s", err, rest)
			}
		})
	}
}

// TestScriptsWaitForApt: only the private apt of debian.sh, which takes no locks, is called directly.
func TestScriptsWaitForApt(t *testing.T) {
	for _, script := range []string{".ci/run", "tests/packages"} {
		if call := regexp.MustCompile(`apt-get -.*`).FindString(read(t, repo.Path(script))); call != "" {
			t.Errorf("%s: %s; use tests/apt-wait", script, call)
		}
	}
}
