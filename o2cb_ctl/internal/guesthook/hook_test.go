// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
)

func TestOneHostAtATime(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	beta.refuses(g, "cannot start vm1: it runs on alpha:")
	beta.refuses(w.guest(2, w.disk("a")), "another guest or program uses "+w.image("a"))
	beta.refuses(w.guest(1, w.disk("snapshot")), "it runs on alpha:")
	if got := alpha.only(); got.State != Protected || !slices.Equal(got.Hosts, []string{"alpha"}) {
		t.Errorf("%+v", got)
	}
	alpha.stop(g)
	w.must(beta.start(g))
}

func TestRacingStarts(t *testing.T) {
	w := newWorld(t)
	g := w.guest(1, w.disk("a"), w.disk("b"))
	machines := []*machine{w.machine("alpha"), w.machine("beta"), w.machine("gamma")}
	for range 5 {
		var all sync.WaitGroup
		errs := make([]error, len(machines))
		for i, m := range machines {
			all.Go(func() { _, errs[i] = m.call("prepare", g.xml()) })
		}
		all.Wait()
		if granted := slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return err != nil }); len(granted) != 1 {
			t.Fatalf("want one granted start: %v", errs)
		}
		for _, m := range machines {
			_, err := m.call("release", g.xml())
			w.must(err)
		}
	}
}

func TestMigration(t *testing.T) {
	w := newWorld(t)
	alpha, beta, gamma, g := w.machine("alpha"), w.machine("beta"), w.machine("gamma"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	beta.receive(g)
	gamma.refuses(g, "it runs on alpha and beta:")
	alpha.setStatus(g, "<job type='none' async='migration out'/>")
	if got := alpha.only(); got.State != Protected {
		t.Errorf("during a migration: %+v", got)
	}
	beta.stop(g) // it has failed
	gamma.refuses(g, "it runs on alpha:")
	beta.receive(g)
	alpha.stop(g)
	alpha.refuses(g, "it runs on beta:")
}

func TestTicketExcusesOneMigration(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	for name, spoil := range map[string]func(ticketed string) string{
		"other XML": func(string) string { return g.xml() },
		"offline": func(ticketed string) string {
			w.write(beta.path("etc/libvirt/qemu/vm1.xml"), ticketed)
			return ticketed
		},
		"used": func(ticketed string) string { w.must(beta.startWith(g, ticketed)); beta.stop(g); return ticketed },
		"expired": func(ticketed string) string {
			w.must(os.Chtimes(beta.statePath(g.uuid, ".ticket"), time.Time{}, time.Now().Add(-2*ticketLife)))
			return ticketed
		},
	} {
		ticketed, err := beta.call("migrate", g.xml())
		w.must(err)
		if beta.startWith(g, spoil(ticketed)) == nil {
			t.Fatalf("%s: the guest runs twice", name)
		}
	}
}

func TestOtherGuestsAreUnaffected(t *testing.T) {
	w := newWorld(t)
	alpha, beta := w.machine("alpha"), w.machine("beta")
	check := func(g guest) {
		t.Helper()
		w.must(alpha.start(g))
		w.must(beta.start(g))
		if out, err := beta.call("migrate", g.xml()); out != "" || err != nil {
			t.Errorf("migrate: %q, %v", out, err)
		}
	}
	check(w.guest(1, w.disk("a", "<readonly/>"), w.disk("b", "<shareable/>"), w.disk("c", "<transient/>"),
		"<disk><source file='/no/such/file'/></disk><disk type='block'><source dev='/dev/null'/></disk>"))
	alpha.mount("ext4", "rw")
	beta.mount("ext4", "rw")
	check(w.guest(2, w.disk("a")))
	alpha.mount("ocfs2", "ro,heartbeat=none")
	check(w.guest(3, w.disk("a")))
	for _, path := range []string{alpha.path(stateDir), beta.path(stateDir), guestlock.Volume{Dir: w.volume}.Path()} {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s was created", path)
		}
	}
}

func TestLocalFlocks(t *testing.T) {
	w := newWorld(t)
	alpha, g := w.machine("alpha"), w.guest(1, w.disk("a"))
	alpha.mount("ocfs2", "rw,localflocks")
	alpha.refuses(g, "mounted with localflocks")
	alpha.launch(g)
	alpha.enable()
	if got := alpha.only(); got.State != Unprotected || !strings.Contains(got.Found, "localflocks") {
		t.Errorf("%+v", got)
	}
}

func TestVolumeMountedByALaterHook(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	beta.mount("ext4", "rw")
	_, err := beta.call("prepare", g.xml())
	w.must(err)
	beta.mount("ocfs2", "rw")
	if _, err := beta.call("start", g.xml()); err == nil {
		t.Error("the guest runs twice")
	}
}

func TestPoolVolume(t *testing.T) {
	w := newWorld(t)
	alpha, beta := w.machine("alpha"), w.machine("beta")
	w.write(alpha.path("run/libvirt/storage/p.xml"), "<poolstate><pool><target><path>"+w.volume+"</path></target></pool></poolstate>")
	w.write(beta.path("etc/libvirt/storage/p.xml"), "<pool><target><path>"+w.volume+"</path></target></pool>")
	w.image("a")
	g := w.guest(1, "<disk type='volume'><source pool='p' volume='a'/></disk>")
	w.must(alpha.start(g))
	beta.refuses(g, "it runs on alpha:")
}

func TestBackingFiles(t *testing.T) {
	w := newWorld(t)
	alpha, beta := w.machine("alpha"), w.machine("beta")
	backing := "<backingStore type='file'><source file='" + w.image("base") + "'/></backingStore>"
	w.must(alpha.start(w.guest(1, w.disk("a", backing))))
	w.must(beta.start(w.guest(2, w.disk("b", backing))))
	beta.refuses(w.guest(3, w.disk("base")), "uses "+w.image("base"))

	beta.stop(w.guest(2))
	committing := w.guest(1, w.disk("a", backing, "<mirror><source file='"+w.image("base")+"'/></mirror>"))
	alpha.setStatus(committing, "")
	w.must(alpha.protect(t.Context(), committing.name))
	if got := alpha.only(); got.State != Protected || len(got.Images) != 2 {
		t.Errorf("during a block commit: %+v", got)
	}
}

func TestDisksOfARunningGuestChange(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	other := w.guest(2, w.disk("b"))
	set := func(disks ...string) {
		alpha.setStatus(w.guest(1, disks...), "")
		w.await("the locks follow", func() bool { return len(alpha.readReport(g.uuid).Images) == len(disks) })
	}
	w.must(alpha.start(g))
	set(w.disk("a"), w.disk("b"))
	beta.refuses(other, "uses "+w.image("b"))
	set(w.disk("a"))
	w.must(beta.start(other))
	set(w.disk("a"), w.disk("b"))
	if got := alpha.only(); got.State != Conflict || !strings.Contains(got.Found, w.image("b")) {
		t.Errorf("%+v", got)
	}
	beta.stop(other)
	w.await("the conflict ends", func() bool { return len(alpha.readReport(g.uuid).Conflicts) == 0 })

	w.must(os.Rename(w.image("a"), w.volume+"/renamed"))
	w.must(os.Rename(w.image("b"), w.volume+"/renamed too"))
	w.must(alpha.protect(t.Context(), g.name))
	beta.refuses(w.guest(1, w.disk("c")), "it runs on alpha:")
	beta.refuses(w.guest(2, w.disk("renamed")), "another guest")
}

func TestKilledHolder(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	for range 3 {
		w.must(alpha.protect(t.Context(), g.name))
		w.must(alpha.protect(t.Context(), g.name)) // the holder has finished replacing its standby
		pid := alpha.readReport(g.uuid).PID
		w.must(unix.Kill(pid, unix.SIGKILL))
		beta.refuses(g, "it runs on alpha:")
		w.await("a new keeper", func() bool { return alpha.readReport(g.uuid).PID != pid })
	}
	alpha.stop(g)
	w.must(beta.start(g))
}

func TestLocksLastAsLongAsQEMU(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	alpha.tell(g.uuid, cmdRelease) // libvirt could not kill QEMU
	w.must(alpha.protect(t.Context(), g.name))
	beta.refuses(g, "it runs on alpha:")
	alpha.stop(g)

	w.must(alpha.start(g))
	w.must(alpha.protect(t.Context(), g.name))
	alpha.crash(g) // libvirtd is down
	w.await("the keeper exits", func() bool { return !alpha.hasHolder(g.uuid) })
	w.must(beta.start(g))
}

// daemon starts a process that looks like libvirtd, and has some files open.
func (m *machine) daemon(script string, files ...*os.File) *exec.Cmd {
	program := m.path() + "/libvirtd"
	_ = os.Symlink("/bin/sh", program)
	cmd := exec.Command(program, "-c", script)
	cmd.ExtraFiles = files
	_, err := cmd.StdinPipe()
	m.w.must(err)
	out, err := cmd.StdoutPipe()
	m.w.must(err)
	m.w.must(cmd.Start())
	m.w.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	_, err = out.Read(make([]byte, 1))
	m.w.must(err)
	m.w.write(m.path("run/libvirtd.pid"), fmt.Sprint(cmd.Process.Pid))
	return cmd
}

func TestDaemonDiesDuringAStart(t *testing.T) {
	w := newWorld(t)
	alpha, g := w.machine("alpha"), w.guest(1, w.disk("a"))
	daemon := alpha.daemon("echo; read line")
	_, err := alpha.call("prepare", g.xml())
	w.must(err)
	w.must(daemon.Process.Kill())
	w.await("the keeper exits", func() bool { return !alpha.hasHolder(g.uuid) })
}

// TestHolderCannotReadProc: a failure to look at QEMU does not prove that it has exited.
func TestHolderCannotReadProc(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("a"))
	w.must(alpha.start(g))
	w.must(alpha.protect(t.Context(), g.name))
	pid := alpha.readReport(g.uuid).PID
	var old unix.Rlimit
	w.must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &old))
	w.must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Max: old.Max}, nil))
	fifo, err := os.OpenFile(alpha.statePath(g.uuid, ".fifo"), os.O_RDWR, 0)
	w.must(err)
	defer fifo.Close()
	// The holder reads one command ahead, so it has handled the first when it has read the third.
	alpha.tell(g.uuid, cmdCheck, cmdCheck, cmdCheck)
	w.await("the keeper looks at QEMU", func() bool {
		unread, err := unix.IoctlGetUint32(int(fifo.Fd()), unix.TIOCINQ)
		return err != nil || unread == 0 || unix.Kill(pid, 0) != nil
	})
	w.must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, &old, nil))
	beta.refuses(g, "it runs on alpha:")
}

func TestAdoptionOutlastsAnError(t *testing.T) {
	w := newWorld(t)
	alpha, beta, g := w.machine("alpha"), w.machine("beta"), w.guest(1, w.disk("dir/a"))
	alpha.launch(g)
	w.must(os.Rename(w.volume+"/dir", w.volume+"/away"))
	w.write(w.volume+"/dir", "") // stat now fails for the image
	w.must(alpha.protect(t.Context(), g.name))
	w.must(os.Remove(w.volume + "/dir"))
	w.must(os.Rename(w.volume+"/away", w.volume+"/dir"))
	w.await("the retry", func() bool { return len(alpha.readReport(g.uuid).Images) == 1 })
	beta.refuses(g, "it runs on alpha:")
}
