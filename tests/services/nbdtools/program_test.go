// SPDX-License-Identifier: Apache-2.0

package nbdtools

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// patience is how long a program may take.
const patience = 3 * time.Minute

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func write(tb testing.TB, path string, data []byte) string {
	tb.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// unpacked returns the one file of tests/packages that matches a pattern.
func unpacked(tb testing.TB, pattern string) string {
	tb.Helper()
	found := must(filepath.Glob(repo.Path(".cache/nbdtools/" + pattern)))
	if len(found) != 1 {
		tb.Fatalf("found %d files .cache/nbdtools/%s; type make packages", len(found), pattern)
	}
	return must(filepath.Abs(found[0]))
}

// command prepares clnbd or one of Debian's programs.
func command(ctx context.Context, tb testing.TB, name string, args ...string) *exec.Cmd {
	tb.Helper()
	if name == "clnbd" {
		cmd := exec.CommandContext(ctx, rig.Tool(tb, name), args...)
		if os.Geteuid() != 0 { // clnbd demands root, but its server needs no privilege
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER,
				UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
				GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}}
		}
		return cmd
	}
	cmd := exec.CommandContext(ctx, unpacked(tb, "usr/bin/"+name), args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "LD_LIBRARY_PATH="+unpacked(tb, "usr/lib/*-linux-gnu"))
	return cmd
}

// try runs a program and returns its output.
func try(tb testing.TB, name string, args ...string) (string, error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), patience)
	defer cancel()
	out, err := command(ctx, tb, name, args...).CombinedOutput()
	if ctx.Err() != nil {
		tb.Fatalf("%s %q has not ended: %s", name, args, out)
	}
	return string(out), err
}

func run(tb testing.TB, name string, args ...string) string {
	tb.Helper()
	out, err := try(tb, name, args...)
	if err != nil {
		tb.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return out
}

// reservePort returns a port that no other program gets by chance during the test. A socket that is bound
// and does not listen keeps it, and SO_REUSEADDR lets the server listen there.
func reservePort(tb testing.TB) string {
	tb.Helper()
	fd := must(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0))
	tb.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		tb.Fatal(err)
	}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		tb.Fatal(err)
	}
	return fmt.Sprint(must(syscall.Getsockname(fd)).(*syscall.SockaddrInet4).Port)
}

// background runs a server until the test ends, and waits until it listens on the port.
func background(tb testing.TB, port, name string, args ...string) {
	tb.Helper()
	cmd := command(tb.Context(), tb, name, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = patience
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // the signal is an error
	}()
	tb.Cleanup(func() {
		if <-ended; tb.Failed() {
			tb.Logf("%s said:\n%s", name, &out)
		}
	})
	for limit := time.After(patience); !listens(port); {
		select {
		case <-ended:
			tb.Fatalf("%s has ended", name)
		case <-limit:
			tb.Fatalf("%s does not listen", name)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func listens(port string) bool {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	return err == nil && conn.Close() == nil
}

// serve has clnbd serve an image as "data", and returns the port.
func serve(tb testing.TB, image string, options ...string) string {
	tb.Helper()
	// Not tb.TempDir: the path of a socket must be short.
	dir := must(os.MkdirTemp("", "clnbd"))
	tb.Cleanup(func() { os.RemoveAll(dir) })
	port := reservePort(tb)
	line := fmt.Sprintf("server data %s %s --listen 127.0.0.1 --allow 127.0.0.0/24 %s\n", port, image, strings.Join(options, " "))
	background(tb, port, "clnbd", "-d", "--dir", filepath.Join(dir, "run"), "-c", write(tb, filepath.Join(dir, "conf"), []byte(line)))
	return port
}
