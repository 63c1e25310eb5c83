// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// What leads nowhere, as when its process ended, is no use of anything.
func TestMountOfNothing(t *testing.T) {
	if _, err := MountOf(filepath.Join(t.TempDir(), "gone")); err != unix.ENOENT {
		t.Errorf("mountOf = %v", err)
	}
}

func TestWithin(t *testing.T) {
	for _, c := range []struct {
		path, dir string
		want      bool
	}{
		{"/mnt/volume", "/mnt/volume", true},
		{"/mnt/volume/file", "/mnt/volume", true},
		{"/mnt/volume (deleted)", "/mnt/volume", true},
		{"/mnt/volume2", "/mnt/volume", false},
		{"/mnt", "/mnt/volume", false},
		{"/anything", "/", true},
		{"/", "/", true},
		{"relative", "/", false},
	} {
		if got := Within(c.path, c.dir); got != c.want {
			t.Errorf("Within(%q, %q) = %v", c.path, c.dir, got)
		}
	}
}

func TestDecimal(t *testing.T) {
	for text, want := range map[string]string{"08:01": "8:1", "fd:10": "253:16", "103:0000a": "259:10", "x:1": "", "": ""} {
		if got := decimal(text); got != want {
			t.Errorf("decimal(%q) = %q, want %q", text, got, want)
		}
	}
}

// A process whose first thread has ended has its files all the same, and a thread of the kernel none.
func TestPrograms(t *testing.T) {
	files := fixture.Machine()
	for name, state := range map[string]string{"proc/20": "Z", "proc/20/task/20": "Z", "proc/20/task/21": "S", "proc/30": "S", "proc/31": "Z", "proc/31/task/31": "Z"} {
		files[name+"/stat"] = "1 (x) " + state + " 1 1 1 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4711 1 1\n"
	}
	files["proc/2/stat"] = "2 (kthreadd) S 0 0 0 0 -1 2129984 0 0 0 0 0 0 0 0 20 0 1 0 2 0 0\n"
	root := fixture.Lay(t, files, nil)
	want := map[int]string{20: "proc/20/task/21", 30: "proc/30", 31: "proc/31"}
	err := New(root).Programs(t.Context(), func(p Program) {
		if p.Dir != filepath.Join(root, want[p.PID]) {
			t.Errorf("the files of %d are in %s, want %s", p.PID, p.Dir, want[p.PID])
		}
		delete(want, p.PID)
	})
	if err != nil || len(want) > 0 {
		t.Errorf("%v; missing: %v", err, want)
	}
}

func TestReadStat(t *testing.T) {
	root := fixture.Lay(t, fixture.Mounted(40), nil)
	p := New(root)
	got, err := ReadStat(p.Process(20))
	if want := (Stat{State: "D", Parent: 7, Session: 19, Start: "4711", threads: 1}); err != nil || got != want {
		t.Errorf("readStat = %+v, %v, want %+v", got, err, want)
	}
	if err := os.WriteFile(filepath.Join(root, "proc/20/stat"), []byte("20 (a) D 7"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadStat(p.Process(20)); err == nil {
		t.Error("readStat took half a line")
	}
}

func TestUnescape(t *testing.T) {
	for text, want := range map[string]string{`a\040b`: "a b", `a\`: `a\`, `\0`: `\0`, `\134`: `\`, `\999`: `\999`, "plain": "plain"} {
		if got := Unescape(text); got != want {
			t.Errorf("Unescape(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestParseInfo(t *testing.T) {
	for _, test := range []struct {
		text string
		info Info
		good bool
	}{
		{"flags:\t02500002\nmnt_id:\t35\nlock:\t1: FLOCK  ADVISORY  WRITE 12 00:1e:7 0 EOF\n", Info{Flags: 0o2500002, WriteLock: true}, true},
		{"flags:\t02500000\nmnt_id:\t35\nlock:\t1: FLOCK  ADVISORY  READ 12 00:1e:7 0 EOF\n", Info{Flags: 0o2500000, ReadLock: true}, true},
		{"flags:\t02500002\nmnt_id:\t35\n", Info{Flags: 0o2500002}, true},
		{"mnt_id:\t35\nlock:\t1: POSIX  ADVISORY  WRITE 12 00:1e:7 0 EOF\n", Info{}, true},
		{"flags:\t01\n", Info{}, false},
		{"flags:\t9\nmnt_id:\t35\n", Info{}, false},
	} {
		info, mount, err := ParseInfo([]byte(test.text))
		if info != test.info || (err == nil) != test.good || test.good && mount != 35 {
			t.Errorf("%q: %+v, %d, %v", test.text, info, mount, err)
		}
	}
	if place := (Info{Flags: 0o12600000}); !place.Place() {
		t.Errorf("%+v is no place", place)
	}
}

// FuzzInfo: whatever a kernel writes, an error comes alone.
func FuzzInfo(f *testing.F) {
	for _, text := range []string{"flags:\t02500002\nmnt_id:\t35\nlock:\t1: FLOCK  ADVISORY  WRITE 758 00:1e:437 0 EOF\n", "flags:", "lock:\t1: FLOCK\n", "mnt_id:\t-1\nlock: a FLOCK b READ\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if info, mount, err := ParseInfo([]byte(text)); err != nil && (info != Info{} || mount != 0) {
			t.Errorf("%+v, %d, %v", info, mount, err)
		}
	})
}

func TestOverload(t *testing.T) {
	for _, c := range [][3]string{
		{"0.10 0.20 0.30 1/200 4711\n", "some avg10=0.00 avg60=90.00 avg300=0.00 total=1\n", ""},
		{"9000.00 0.20 0.30 1/9200 4711\n", "", ""}, // they wait for a disk
		{"0.10 0.20 0.30 9000/9200 4711\n", "", "9000 tasks compete for its processors"},
		{"", "some avg10=35.20 avg60=0.00 avg300=0.00 total=1\n", "tasks wait for memory 35% of the time"},
	} {
		f := New(t.TempDir())
		for _, err := range []error{os.MkdirAll(f.Path("proc/pressure"), 0o755),
			os.WriteFile(f.Path("proc/loadavg"), []byte(c[0]), 0o644), os.WriteFile(f.Path("proc/pressure/memory"), []byte(c[1]), 0o644)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := f.Overload(); got != c[2] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

// TestOverloadOfPinnedDaemon: the kernel counts the tasks of all processors, also of those that this process may not use.
func TestOverloadOfPinnedDaemon(t *testing.T) {
	f, usable := New(t.TempDir()), runtime.NumCPU()
	err := errors.Join(os.Mkdir(f.Path("proc"), 0o755), os.WriteFile(f.Path("proc/loadavg"), fmt.Appendf(nil, "1 1 1 %d/9999 1\n", 5*usable), 0o644))
	for i := range 2 * usable {
		err = errors.Join(err, os.MkdirAll(f.Path(fmt.Sprintf("sys/devices/system/cpu/cpu%d/topology", i)), 0o755))
	}
	if got := f.Overload(); got != "" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// awaitStopped waits until a process is stopped by the cause, and returns the command that resumes it.
func awaitStopped(t *testing.T, pid int, want string) string {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		cause, resume := New("/").Stopped(pid)
		if cause == want {
			return resume
		}
		if time.Now().After(deadline) {
			t.Fatalf("the cause is %q, want %q", cause, want)
		}
	}
}

// debug is a debugger that starts a program, stops it, and prints its PID.
func debug() {
	runtime.LockOSThread()
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	if cmd.Start() != nil {
		os.Exit(1)
	}
	_, _ = syscall.Wait4(cmd.Process.Pid, nil, 0, nil)
	fmt.Println(cmd.Process.Pid)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func TestStopped(t *testing.T) {
	if os.Getenv("BE_DEBUGGER") != "" {
		debug()
		return
	}
	debugger := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestStopped$")
	debugger.Env = append(os.Environ(), "BE_DEBUGGER=1")
	_, _ = debugger.StdinPipe() // these fail only after Start
	out, _ := debugger.StdoutPipe()
	if err := debugger.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = debugger.Wait() })
	pid := 0
	if _, err := fmt.Fscan(out, &pid); err != nil {
		t.Skipf("this host does not allow ptrace(2): %v", err)
	}
	defer syscall.Kill(pid, syscall.SIGKILL)
	resume := func(cause string) {
		t.Helper()
		command := awaitStopped(t, pid, cause)
		if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		awaitStopped(t, pid, "")
	}
	resume("debugger")
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	resume("signal")
}
