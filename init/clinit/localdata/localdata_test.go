// SPDX-License-Identifier: Apache-2.0

package localdata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The IDs of the mounts in mountTable.
const (
	rootDisk = 1 + iota
	volume
	movingDisk
	secondDisk
	memory
)

const mountTable = `1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:16 / /srv/data rw - ocfs2 /dev/sdb rw
3 1 8:32 / /srv/db rw - ext4 /dev/sdc rw
4 1 8:48 / /data rw - xfs /dev/sdd rw
5 1 0:20 / /memory rw - tmpfs tmpfs rw
`

// machine is a root folder with a /proc.
type machine struct {
	*testing.T
	root    string
	files   string            // a path of root without "tmp", which would make every file temporary
	outputs map[string]string // of the programs, by the start of their command line
}

func newMachine(t *testing.T) *machine {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{
		"proc/self/mountinfo": mountTable,
		"etc/fstab":           "/dev/sdc /srv/db ext4 noauto 0 0\n/dev/sdd /data xfs defaults 0 0\n",
	})
	dir, err := os.Open(root)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dir.Close() })
	return &machine{T: t, root: root, files: fmt.Sprint("/proc/self/fd/", dir.Fd()), outputs: map[string]string{}}
}

// openFile is a file that process 100 has open.
type openFile struct {
	cgroup, path, text string
	fd, flags, mount   int
}

func (m *machine) open(f openFile) (link string) {
	link = fmt.Sprint(m.root, "/proc/100/fd/", f.fd)
	fixture.Write(m.T, m.root, map[string]string{
		f.path:                               f.text,
		"proc/100/stat":                      "100 (db) S 1 100 100 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 5 1000 100\n",
		"proc/100/cgroup":                    "0::" + f.cgroup + "\n",
		"proc/100/mountinfo":                 mountTable,
		fmt.Sprint("proc/100/fdinfo/", f.fd): fmt.Sprintf("flags:\t0%o\nmnt_id:\t%d\n", f.flags, f.mount),
	})
	if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(m.files+f.path, link)); err != nil {
		m.Fatal(err)
	}
	return link
}

func (m *machine) finder() *Finder {
	return New(m.root, func(_ context.Context, words ...string) (string, error) {
		for start, output := range m.outputs {
			if strings.HasPrefix(strings.Join(words, " "), start) {
				return output, nil
			}
		}
		return "", os.ErrNotExist
	})
}

func parse(t *testing.T, lines string) *cltab.Table {
	t.Helper()
	table, findings := cltab.Parse("cltab", ":::service:db\n"+lines)
	if len(findings) > 0 {
		t.Fatal(findings)
	}
	return table
}

func TestOpenFiles(t *testing.T) {
	const lines = "db:a::respawn:unit:db.service\ndb:start::wait:server --fork\ndb:nfs::respawn:hanfs monitor db\n" +
		"db:job::respawn:unit:job.service\n:::check:db=true\n"
	for name, c := range map[string]struct {
		change func(*openFile)
		want   bool
	}{
		"a table":                    {func(*openFile) {}, true},
		"a second disk":              {func(f *openFile) { f.mount = secondDisk }, true},
		"a journal named like a log": {func(f *openFile) { f.path = "/db/0001.log" }, true},
		"an append-only file":        {func(f *openFile) { f.flags = syscall.O_WRONLY | syscall.O_APPEND }, true},
		"a server that has forked":   {func(f *openFile) { f.cgroup = "/system.slice/clinit.service/lines/db.start.12" }, true},
		"without systemd":            {func(f *openFile) { f.cgroup = "/clinit/lines/db.start.3" }, true},

		"a volume":          {func(f *openFile) { f.mount = volume }, false},
		"a disk that moves": {func(f *openFile) { f.mount = movingDisk }, false},
		"memory":            {func(f *openFile) { f.mount = memory }, false},
		"a configuration":   {func(f *openFile) { f.flags = syscall.O_RDONLY }, false},
		"an empty lock":     {func(f *openFile) { f.text = "" }, false},
		"a pid file":        {func(f *openFile) { f.path = "/db/server.pid" }, false},
		"its output":        {func(f *openFile) { f.fd = 1 }, false},
		"/var/log":          {func(f *openFile) { f.path = "/var/log/db/audit" }, false},
		"/var/cache":        {func(f *openFile) { f.path = "/var/cache/db/index" }, false},
		"/tmp":              {func(f *openFile) { f.path = "/tmp/sort" }, false},
		"a deleted file":    {func(f *openFile) { f.path = "/db/sort (deleted)" }, false},
		"a log":             {func(f *openFile) { f.path, f.flags = "/db/error.log", syscall.O_WRONLY }, false},
		"another unit":      {func(f *openFile) { f.cgroup = "/system.slice/other.service" }, false},
		"a unit of a user":  {func(f *openFile) { f.cgroup = "/user.slice/user@1000.service/app.slice/db.service" }, false},
		"a timer's job":     {func(f *openFile) { f.cgroup = "/system.slice/job.service" }, false},
		"NFS":               {func(f *openFile) { f.cgroup = "/clinit/lines/db.nfs.3" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				fixture.Write(t, m.root, map[string]string{
					"etc/systemd/system/job.service": "[Service]\nExecStart=/bin/true\n",
					"etc/systemd/system/job.timer":   "[Timer]\nOnCalendar=daily\n",
				})
				f := openFile{cgroup: "/system.slice/db.service", path: "/db/table", text: "rows", fd: 3, flags: syscall.O_RDWR, mount: rootDisk}
				c.change(&f)
				m.open(f)
				var want []string
				if c.want {
					want = []string{m.files + "/db"}
				}
				table := parse(t, lines)
				if got := m.finder().Running(t.Context(), table, "db")["db"]; !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
				confirmed := parse(t, lines+Confirmation(table, "db", m.files+"/db"))
				if got := m.finder().Running(t.Context(), confirmed, "db"); len(got) > 0 {
					t.Errorf("after the confirmation, got %q", got)
				}
			})
		})
	}
}

func TestBrieflyOpenFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		link := m.open(openFile{cgroup: "/db.service", path: "/db/new", text: "x", fd: 3, flags: syscall.O_RDWR, mount: rootDisk})
		time.AfterFunc(secondLook/2, func() { os.Remove(link) })
		if got := m.finder().Running(t.Context(), parse(t, "db:a::respawn:unit:db.service"), "db"); len(got) > 0 {
			t.Errorf("got %q", got)
		}
	})
}

func TestExpected(t *testing.T) {
	const (
		mariadb  = "db:a::respawn:unit:mariadb.service\n"
		postgres = "db:a::respawn:unit:postgresql@15-main.service\n"
		compose  = "db:a::wait:docker compose -f /srv/data/c.yml up -d\ndb:b:stop,:wait:docker compose -p c down\n"
		list     = "docker ps --quiet --filter label=com.docker.compose.project.config_files=/srv/data/c.yml"
		named    = "/var/lib/docker/volumes/c_db/_data"
	)
	type outputs = map[string]string
	for name, c := range map[string]struct {
		lines   string
		outputs outputs
		want    string
	}{
		"MariaDB's default": {mariadb, outputs{"my_print_defaults": "--port=1\n"}, "/var/lib/mysql"},
		"its last setting":  {mariadb, outputs{"my_print_defaults": "--datadir=/var/lib/mysql\n--datadir=/srv/data/mysql\n"}, ""},
		"a link":            {mariadb, outputs{"my_print_defaults": "--datadir=/link\n"}, ""},
		"a missing volume":  {mariadb, outputs{"my_print_defaults": "--datadir=/srv/other/mysql\n"}, ""},
		"no tool":           {mariadb, nil, ""},
		"disposable":        {mariadb + "db:disposable:run,:off:/var/lib/mysql/ # a replica\n", outputs{"my_print_defaults": ""}, ""},
		"another folder":    {mariadb + "db:disposable:run,:off:/var/lib/my\n", outputs{"my_print_defaults": ""}, "/var/lib/mysql"},
		"PostgreSQL":        {postgres, outputs{"pg_conftool -s 15 main": "/data/pg\n"}, "/data/pg"},
		"a Docker volume":   {compose, outputs{list: "1f\n", "docker inspect": named + "\n\n"}, named},
		"one with a log":    {compose, outputs{list: "1f\n", "docker inspect": "/var/lib/docker/volumes/c_web/_data\n"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.outputs = c.outputs
			fixture.Write(t, m.root, map[string]string{
				"var/lib/mysql/ibdata1":                         "rows",
				"srv/data/mysql/ibdata1":                        "rows",
				"data/pg/base/1/112":                            "rows",
				named + "/table":                                "rows",
				"var/lib/docker/volumes/c_web/_data/access.log": "GET /",
			})
			if err := os.Symlink("/srv/data/mysql", m.root+"/link"); err != nil {
				t.Fatal(err)
			}
			if got := m.finder().Expected(t.Context(), parse(t, c.lines), "db"); strings.Join(got, " ") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestStateDirectory(t *testing.T) {
	for name, c := range map[string]struct{ settings, want string }{
		"with data":        {"StateDirectory=empty %p:link", "/var/lib/db"},
		"a dynamic user":   {"StateDirectory=dynamic", "/var/lib/private/dynamic"},
		"only a log":       {"StateDirectory=logged", ""},
		"a link":           {"StateDirectory=linked", ""},
		"reset":            {"StateDirectory=db\nStateDirectory=", ""},
		"bound":            {"StateDirectory=db\nBindPaths=-/srv/data/db:/var/lib/db/:rbind", ""},
		"bound, dynamic":   {"StateDirectory=dynamic\nBindPaths=/srv/data/db:/var/lib/private/dynamic", ""},
		"bound to a disk":  {"StateDirectory=db\nBindPaths=/data:/var/lib", "/data/db"},
		"another is bound": {"StateDirectory=db\nBindPaths=/srv/data/db /srv/data/db:/var/lib/d", "/var/lib/db"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			fixture.Write(t, m.root, map[string]string{
				"etc/systemd/system/db.service": "[Service]\n" + c.settings + "\n",
				"var/lib/db/count":              "1",
				"var/lib/private/dynamic/count": "1",
				"var/lib/logged/db.log":         "started",
				"srv/data/db/count":             "2",
				"data/db/count":                 "2",
			})
			err := errors.Join(os.Symlink("private/dynamic", m.root+"/var/lib/dynamic"), os.Symlink("/srv/data/db", m.root+"/var/lib/linked"))
			if err != nil {
				t.Fatal(err)
			}
			const line = "db:a::respawn:unit:db.service\n"
			table := parse(t, line)
			if got := m.finder().Expected(t.Context(), table, "db"); strings.Join(got, " ") != c.want {
				t.Errorf("before the start: got %q, want %q", got, c.want)
			}
			if got := m.finder().Running(t.Context(), table, "db")["db"]; strings.Join(got, " ") != c.want {
				t.Errorf("while it runs: got %q, want %q", got, c.want)
			}
			confirmed := parse(t, line+Confirmation(table, "db", cmp.Or(c.want, "/var/lib/db")))
			if got := m.finder().Running(t.Context(), confirmed, "db"); len(got) > 0 {
				t.Errorf("after the confirmation, got %q", got)
			}
		})
	}
}

// TestConfirmation: the advised lines are valid, and leave the volumes that the group needs.
func TestConfirmation(t *testing.T) {
	lines := "db:a::respawn:server\n"
	folders := []string{"/var/lib/docker/volumes", "/var/lib/my app", "/opt/a:b&"}
	for _, folder := range folders {
		lines += Confirmation(parse(t, lines), "db", folder) + "\n"
	}
	table := parse(t, lines)
	if left := Unconfirmed(table, "db", folders); len(left) > 0 || table.Lines[0].Tag != cltab.VolumesTag {
		t.Errorf("%q are not confirmed, or the volumes are not tested:\n%s", left, table)
	}
	if left := Unconfirmed(table, "web", folders); len(left) != len(folders) {
		t.Errorf("another group has only %q left", left)
	}
}

func TestDirectIO(t *testing.T) {
	const direct = syscall.O_RDWR | syscall.O_DIRECT
	table := parse(t, "db:a::respawn:unit:db.service\ndb:b::ocf:heartbeat:mysql datadir=/srv/data/a\n")
	for name, c := range map[string]struct {
		program, cgroup, argument string
		flags, mount              int
		want                      bool
	}{
		"a unit":          {"mariadbd", "/system.slice/db.service", "", direct, volume, true},
		"the agent":       {"mysqld", "/user.slice/session-1.scope", "--datadir=/srv/data/a", direct, volume, true},
		"a container":     {"mariadbd", "/system.slice/docker-1f2e.scope", "", direct, volume, true},
		"another server":  {"mariadbd", "/system.slice/own.service", "--datadir=/srv/data/b", direct, volume, false},
		"buffered":        {"mariadbd", "/system.slice/db.service", "", syscall.O_RDWR, volume, false},
		"a local disk":    {"mariadbd", "/system.slice/db.service", "", direct, rootDisk, false},
		"another program": {"dd", "/system.slice/db.service", "", direct, volume, false},
	} {
		m := newMachine(t)
		m.open(openFile{cgroup: c.cgroup, path: "/srv/data/a/ibdata1", fd: 3, flags: c.flags, mount: c.mount})
		fixture.Write(t, m.root, map[string]string{"proc/100/comm": c.program + "\n", "proc/100/cmdline": c.program + "\x00" + c.argument + "\x00"})
		if got := m.finder().DirectIO(t.Context(), table, []string{"db"}, map[string]string{"1f2e": "db"}); (len(got) == 1) != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// TestAnonymousVolume: the advised line also holds for the volume of the next container, but not for a named volume.
func TestAnonymousVolume(t *testing.T) {
	const line, named = "db:a::respawn:server\n", "/var/lib/docker/volumes/carts/_data"
	volume := func(digit string) string { return "/var/lib/docker/volumes/" + strings.Repeat(digit, 64) + "/_data" }
	table := parse(t, line+Confirmation(parse(t, line), "db", volume("a")))
	if left := Unconfirmed(table, "db", []string{volume("a"), volume("1"), named}); len(left) != 1 || left[0] != named {
		t.Errorf("%q are not confirmed by:\n%s", left, table)
	}
}
