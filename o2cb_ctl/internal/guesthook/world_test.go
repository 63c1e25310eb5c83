// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// world is a directory that its hosts take for an OCFS2 volume. flock works between processes as
// it does between hosts. The holders are real, and a shell plays QEMU.
type world struct {
	*testing.T
	volume string
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	return &world{t, fixture.TrustedDir(t)}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) write(path, text string) {
	w.Helper()
	w.must(os.MkdirAll(filepath.Dir(path), 0o755))
	w.must(os.WriteFile(path+"~", []byte(text), 0o644))
	w.must(os.Rename(path+"~", path))
}

func (w *world) await(what string, done func() bool) {
	w.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.Fatal("timeout: " + what)
		}
	}
}

// machine is a host, with the part of libvirt played by the test.
type machine struct {
	Host
	w    *world
	qemu map[string]*exec.Cmd
	job  string // in the status of a guest that is launched
}

func (w *world) machine(name string) *machine {
	m := &machine{New(fixture.TrustedDir(w)), w, map[string]*exec.Cmd{}, ""}
	w.write(m.path("proc/sys/kernel/hostname"), name+".example.org\n")
	w.must(os.Mkdir(m.path("run"), 0o755))
	m.mount("ocfs2", "rw")
	w.Cleanup(func() {
		fifos, _ := filepath.Glob(m.path(stateDir, "*.fifo"))
		for _, fifo := range fifos {
			w.must(m.stopHolder(context.Background(), strings.TrimSuffix(filepath.Base(fifo), ".fifo"), cmdQuit))
		}
	})
	return m
}

func (m *machine) mount(kind, options string) {
	var stat unix.Stat_t
	m.w.must(unix.Stat(m.w.volume, &stat))
	m.w.write(m.path("proc/self/mountinfo"), fmt.Sprintf("30 1 %d:%d / %s rw - %s /dev/sdb %s\n",
		unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)), m.w.volume, kind, options))
}

type guest struct{ name, uuid, disks string }

// guest returns the guest "vmN".
func (w *world) guest(n int, disks ...string) guest {
	return guest{fmt.Sprint("vm", n), fmt.Sprintf("11111111-2222-4333-8444-%012d", n), strings.Join(disks, "")}
}

// image returns the path of an image, which it creates if necessary.
func (w *world) image(name string) string {
	path := filepath.Join(w.volume, name)
	if _, err := os.Stat(path); err != nil {
		w.write(path, "")
	}
	return path
}

func (w *world) disk(name string, extra ...string) string {
	return fmt.Sprintf("<disk type='file' device='disk'><source file='%s'/>%s</disk>", w.image(name), strings.Join(extra, ""))
}

func (g guest) xml() string {
	return fmt.Sprintf("<domain><name>%s</name><uuid>%s</uuid><devices>%s</devices></domain>", g.name, g.uuid, g.disks)
}

func (m *machine) call(operation, text string) (string, error) {
	var out bytes.Buffer
	err := m.Hook(m.w.Context(), operation, strings.NewReader(text), &out)
	return out.String(), err
}

// launch starts QEMU without calling the hook.
func (m *machine) launch(g guest) {
	cmd := exec.Command("sh", "-c", "read line", "-name", "guest="+g.name+",debug-threads=on")
	_, err := cmd.StdinPipe()
	m.w.must(err)
	m.w.must(cmd.Start())
	m.qemu[g.name] = cmd
	m.w.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	m.setStatus(g, m.job)
	m.w.write(m.path(guestlock.RunDir, g.name+".pid"), fmt.Sprint(cmd.Process.Pid))
	m.w.await("QEMU's command line", func() bool { _, runs := m.Process(g.name); return runs })
}

func (m *machine) setStatus(g guest, job string) {
	m.w.write(m.path(guestlock.RunDir, g.name+".xml"), "<domstatus>"+job+g.xml()+"</domstatus>")
}

func (m *machine) startWith(g guest, text string) error {
	for _, operation := range []string{"prepare", "start"} {
		if _, err := m.call(operation, text); err != nil {
			_, released := m.call("release", text)
			m.w.must(released)
			return err
		}
	}
	m.launch(g)
	_, err := m.call("started", text)
	return err
}

func (m *machine) start(g guest) error { return m.startWith(g, g.xml()) }

func (m *machine) receive(g guest) {
	m.w.Helper()
	text, err := m.call("migrate", g.xml())
	m.w.must(err)
	m.w.must(m.startWith(g, text))
}

// crash ends QEMU without calling the hook.
func (m *machine) crash(g guest) { _, _ = m.qemu[g.name].Process.Kill(), m.qemu[g.name].Wait() }

// stop ends QEMU, and calls the hook as libvirt does. A daemon runs meanwhile, because a holder that finds neither QEMU
// nor a daemon does not wait for the call.
func (m *machine) stop(g guest) {
	if len(m.daemons()) == 0 {
		daemon := m.daemon("echo; read line")
		defer func() {
			_ = daemon.Process.Kill()
			_ = daemon.Wait()
			m.w.must(os.Remove(m.path("run/libvirtd.pid")))
		}()
	}
	m.crash(g)
	_, err := m.call("release", g.xml())
	m.w.must(err)
}

func (m *machine) refuses(g guest, want string) {
	m.w.Helper()
	if err := m.start(g); err == nil || !strings.Contains(err.Error(), want) {
		m.w.Fatalf("the start of %s on %s: %v; want an error with %q", g.name, m.Name(), err, want)
	}
}

func (m *machine) perform(steps []Step, err error) (texts []string) {
	m.w.Helper()
	m.w.must(err)
	for _, step := range steps {
		m.w.must(step.Do(m.w.Context()))
		texts = append(texts, step.Text)
	}
	return texts
}

func (m *machine) enable() []string { return m.perform(m.Enable(m.w.Context(), reexec.Program)) }

// only returns the state of the host's one running guest.
func (m *machine) only() Guest {
	m.w.Helper()
	s, err := m.Survey(m.w.Context())
	if err != nil || len(s.Guests) != 1 {
		m.w.Fatalf("survey: %+v, %v", s, err)
	}
	return s.Guests[0]
}
