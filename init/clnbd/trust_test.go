// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/key"
	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/usertest"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// claimAsBefore is how the supervisors of earlier versions begin.
func claimAsBefore(t *testing.T, dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "pid"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f, lockfile.LockSole(f)
}

// TestUserCannotBlockTheStart follows an upgrade, during which a user has the old file open.
func TestUserCannotBlockTheStart(t *testing.T) {
	t.Parallel()
	dir := usertest.Dir(t)
	old, err := claimAsBefore(t, dir)
	if err := errors.Join(err, old.Chmod(0o644)); err != nil {
		t.Fatal(err)
	}
	users, err := usertest.Open(t, old.Name())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := claim(dir); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Fatalf("beside an older supervisor: %v", err)
	}
	if err := errors.Join(old.Close(), unix.Flock(int(users.Fd()), unix.LOCK_EX)); err != nil {
		t.Fatal(err)
	}
	lock, err := claim(dir)
	if err != nil {
		t.Fatalf("while a user has the lock: %v", err)
	}
	defer lock.Close()
	if _, err := claimAsBefore(t, dir); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("an older supervisor beside this one: %v", err)
	}
	for _, name := range []string{"pid", "..guard"} {
		if _, err := usertest.Open(t, filepath.Join(dir, name)); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("a user opens %s: %v", name, err)
		}
	}
}

// TestFilesOfUsers: the server starts, and the check, the log and the status name the file until it is repaired.
func TestFilesOfUsers(t *testing.T) {
	for _, name := range []string{"data.img", "images", "keys", "key"} {
		t.Run(name, func(t *testing.T) {
			dir, h := usertest.Dir(t), newHost(t)
			h.image = filepath.Join(dir, "images/data.img")
			h.must(errors.Join(os.Mkdir(dir+"/images", 0o755), os.Mkdir(dir+"/keys", 0o755), os.WriteFile(h.image, make([]byte, 512), 0o600), key.Make(dir+"/key")))
			place := strings.Replace(filepath.Join(dir, name), "data.img", "images/data.img", 1)
			h.must(os.Chown(place, usertest.Nobody, 0))
			options := "--allow 127.0.0.1 --tls " + dir + "/key --reservation-file " + dir + "/keys/data"
			fix := "chown root " + place
			check := func() conf.Findings {
				return append(CheckImages(h.configure(options)), CheckKeys(h.configure(options))...)
			}
			if found := check(); len(found) != 1 || found.Err() != nil || !strings.HasSuffix(found[0].Mend, fix) {
				t.Errorf("check: %v", found)
			}
			if s := h.apply(options); s.State != Running || s.Unwell() || strings.Count(s.Untrusted, fix) != 1 {
				t.Errorf("status: %+v", s)
			}
			h.tend()
			if !slices.ContainsFunc(h.log.AllEntries(), func(e *logrus.Entry) bool { return strings.Contains(e.Message, fix) }) {
				t.Error("the log has no warning")
			}
			h.must(os.Chown(place, 0, 0))
			if s, found := h.status(), check(); s.Untrusted != "" || len(found) > 0 {
				t.Errorf("after the fix: %+v, %v", s, found)
			}
		})
	}
}

func TestClientKeyOfUser(t *testing.T) {
	path, h := filepath.Join(usertest.Dir(t), "key"), newHost(t)
	h.must(key.Make(path))
	file := &config.File{Clients: []config.Client{{ID: "data", TLS: path}}}
	for owner, want := range map[int]int{usertest.Nobody: 1, 0: 0} {
		h.must(os.Chown(path, owner, 0))
		_, err := h.start(file, Request{Kind: Servers}) // the disk needs the kernel's driver
		if got, found := h.report().Untrusted, CheckKeys(file); err != nil || len(got) != want || len(found) != want {
			t.Errorf("owner %d: %v, %q, %v", owner, err, got, found)
		}
	}
}

// TestPublicImage: the check and the status agree with what a user can do.
func TestPublicImage(t *testing.T) {
	dir, h := usertest.Dir(t), newHost(t)
	h.image = filepath.Join(dir, "data.img")
	h.must(os.WriteFile(h.image, make([]byte, 512), 0o600))
	for _, c := range []struct {
		dir, image fs.FileMode
		want       bool
	}{{0o755, 0o644, true}, {0o700, 0o644, false}, {0o755, 0o600, false}} {
		h.must(errors.Join(os.Chmod(dir, c.dir), os.Chmod(h.image, c.image)))
		_, err := usertest.Open(t, h.image)
		s, found := h.apply("--allow 127.0.0.1"), CheckImages(h.configure("--allow 127.0.0.1"))
		if (err == nil) != c.want || s.Public != c.want || s.Unwell() || (len(found) > 0) != c.want || c.want && found[0].Mend != "type chmod 600 "+h.image {
			t.Errorf("%+v: open: %v, status: %+v, check: %v", c, err, s, found)
		}
	}
}
