// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

func TestOnlyVolumesMayStayJoined(t *testing.T) {
	const uuid, other = "D20CBD740AE24BADBBE238E54A33155D", "0123456789ABCDEF0123456789ABCDEF"
	const heartbeat = "sys/kernel/config/cluster/web/heartbeat/"
	for name, c := range map[string]struct {
		joined                   []string
		mounted, global, refused bool
	}{
		"a volume that is being unmounted":    {joined: []string{uuid}},
		"the same with a truncated name":      {joined: []string{uuid[:11]}},
		"two domains with that name":          {joined: []string{uuid[:11], uuid[:11]}, refused: true},
		"a program beside a mounted volume":   {joined: []string{uuid, "web"}, mounted: true, refused: true},
		"a program whose name is like a UUID": {joined: []string{uuid, other}, mounted: true, refused: true},
		"a prefix of the UUID":                {joined: []string{uuid[:8]}, refused: true},
		"a volume in global mode":             {joined: []string{other}, mounted: true, global: true},
		"a program in global mode":            {joined: []string{other}, global: true, refused: true},
	} {
		files := onlineMachine()
		files[heartbeat+uuid+"/dev"] = "sda1\n"
		if c.global {
			files[heartbeat+"mode"] = "global\n"
		}
		if !c.mounted {
			files["proc/self/mountinfo"] = strings.Replace(files["proc/self/mountinfo"], "- ocfs2 ", "- ext4 ", 1)
		}
		for i, domain := range c.joined {
			files[fmt.Sprintf("proc/%d/comm", 100+i)] = threadPrefix + domain + "\n"
		}
		v, _ := view(t, files)
		synctest.Test(t, func(t *testing.T) {
			if err := v.awaitLeft(t.Context(), "web"); errors.Is(err, unix.EBUSY) != c.refused || err != nil && !c.refused {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

// A claim file that cannot be opened may have claims. Any other kind of file has none, and must not block a shutdown.
func TestLeaveWithUnreadableClaims(t *testing.T) {
	for name, c := range map[string]struct {
		create func(path string) error
		leaves bool
	}{
		"a socket": {func(path string) error { return unix.Mknod(path, unix.S_IFSOCK|0o600, 0) }, true},
		"a link":   {func(path string) error { return os.Symlink("other", path) }, true},
		"a folder": {func(path string) error { return os.Mkdir(path, 0o700) }, true},
		"a running program, which even root cannot write": {func(path string) error {
			if err := exec.Command("cp", "/bin/sh", path).Run(); err != nil {
				return err
			}
			shell := &exec.Cmd{Path: path, Args: []string{"sh"}}
			input, err := shell.StdinPipe()
			if err != nil {
				return err
			}
			t.Cleanup(func() { input.Close(); _ = shell.Wait() })
			return shell.Start()
		}, false},
	} {
		files := onlineMachine()
		files["run/o2cb/dlm/other"] = ""
		v, root := view(t, files)
		if err := c.create(filepath.Join(root, dlmfs.ClaimDir, "idle")); err != nil {
			t.Fatal(err)
		}
		if left, err := v.Leave(t.Context(), []string{"idle"}); (len(left) == 1) != c.leaves || (err == nil) != c.leaves {
			t.Errorf("%s: left %q, %v", name, left, err)
		}
	}
}
