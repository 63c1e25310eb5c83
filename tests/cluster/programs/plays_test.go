// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// writeAfterGrowth calls write on a file that the changer has extended, and returns the file's content.
func writeAfterGrowth(size, flags int, write func(fd int) (int, error)) func(*session) any {
	return func(s *session) any {
		must(write(s.grown(size, unix.O_WRONLY|flags)))
		return s.content()
	}
}

func pwrite(offset int64) func(int) (int, error) {
	return func(fd int) (int, error) { return unix.Pwrite(fd, letters('B', 10), offset) }
}

func ftruncate(size int64) func(int) (int, error) {
	return func(fd int) (int, error) { return 0, unix.Ftruncate(fd, size) }
}

func fallocate(mode uint32, offset, length int64) func(int) (int, error) {
	return func(fd int) (int, error) { return 0, unix.Fallocate(fd, mode, offset, length) }
}

// readAgain reads a file before and after a change.
func readAgain(size int, c change) func(*session) any {
	return func(s *session) any {
		fd := s.file(size, unix.O_RDONLY)
		pread(fd, 0)
		s.ask(c)
		return pread(fd, 0)
	}
}

// readOld reads an open file after a script has taken its name away.
func readOld(script string) func(*session) any { return readAgain(large, change{Script: script}) }

func seek(offset int64, whence int) func(*session) any {
	return func(s *session) any { return outcome(unix.Seek(s.grown(large, unix.O_RDONLY), offset, whence)) }
}

func mtimeChanges(action string) func(*session) any {
	return func(s *session) any {
		fd := s.file(large, unix.O_RDONLY)
		longAgo := unix.Timeval{Sec: 1000}
		check(unix.Futimes(fd, []unix.Timeval{longAgo, longAgo}))
		s.act(action, 4096)
		return stat(fd).Mtim.Sec > longAgo.Sec
	}
}

// copyNewPart copies what the changer has appended, and returns the number of bytes.
func copyNewPart(copy func(s *session, from int, offset *int64) (int, error)) func(*session) any {
	return func(s *session) any {
		offset := int64(large)
		return outcome(copy(s, s.grown(large, unix.O_RDONLY), &offset))
	}
}

// listDuringChange reads a part of a folder. The changer then replaces three names at that position with a longer one.
// The result counts the untouched names that the listing misses.
func listDuringChange(count, buffer int) func(*session) any {
	return func(s *session) any {
		nameOf := func(i int) string { return fmt.Sprintf("k%04d", i) }
		check(os.Mkdir("d", 0o755))
		check(os.WriteFile("f", nil, 0o644))
		missing := map[string]bool{}
		for i := range count {
			check(os.Link("f", "d/"+nameOf(i)))
			missing[nameOf(i)] = true
		}
		fd := s.open("d", unix.O_RDONLY)
		names := entries(fd, buffer)
		var last int
		must(fmt.Sscanf(names[len(names)-1], "k%d", &last))
		script := "rm"
		for i := last; i < last+3; i++ {
			script += " d/" + nameOf(i)
			delete(missing, nameOf(i))
		}
		s.script(script + "; : >d/a-name-that-is-longer-than-the-others")
		for ; len(names) > 0; names = entries(fd, buffer) {
			for _, name := range names {
				delete(missing, name)
			}
		}
		return fmt.Sprint(len(missing), " missed")
	}
}

// A dialogue is a running program that answers lines.
type dialogue struct {
	*exec.Cmd
	input  io.WriteCloser
	output *bufio.Reader
}

func converse(program string, args ...string) dialogue {
	cmd := exec.Command(program, args...)
	d := dialogue{Cmd: cmd, input: must(cmd.StdinPipe()), output: bufio.NewReader(must(cmd.StdoutPipe()))}
	check(cmd.Start())
	return d
}

// say ignores errors: in some cases the program has crashed, and the result of the case shows that.
func (d dialogue) say(line string) string {
	fmt.Fprintln(d.input, line)
	return d.answer()
}

func (d dialogue) answer() string {
	line, _ := d.output.ReadString('\n')
	return strings.TrimSpace(line)
}

func (d dialogue) end() error {
	d.input.Close()
	return d.Wait()
}

// replaceProgram lets the changer run a script while the program f runs on the observer's node.
func replaceProgram(script string) func(*session) any {
	return func(s *session) any {
		s.script("cp /bin/cat f")
		cat := converse("./f")
		cat.say("ready")
		status := s.script("{ " + script + "; } 2>/dev/null; echo $?")
		return "status " + status + ", " + outcome("ends well", cat.end())
	}
}

// leaveAndEnter leaves a folder that a script has renamed, and only then looks up its new path.
func leaveAndEnter(script, newPath string) func(*session) any {
	return func(s *session) any {
		s.inside("p/d", script)
		check(os.Chdir("/"))
		check(os.Chdir(s.dir + newPath))
		return s.cwd()
	}
}

func awaitEvents(s *session) any {
	s.file(small, unix.O_RDONLY)
	fd := must(unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC))
	defer unix.Close(fd)
	must(unix.InotifyAddWatch(fd, ".", unix.IN_CREATE|unix.IN_MODIFY))
	s.script("echo A >>f; : >g")
	_, err := unix.Read(fd, make([]byte, 4096))
	return outcome("events", err)
}

func acceptConnection(s *session) any {
	listener := must(net.Listen("unix", "f"))
	defer listener.Close()
	return s.act("connect", 0)
}

// followWithTail returns the line that "tail -f" prints after the changer's append.
func followWithTail(s *session) any {
	check(os.WriteFile("f", []byte("first\n"), 0o644))
	tail := converse("tail", "-f", "f")
	defer tail.end()
	stop := func() { _ = tail.Process.Kill() }
	defer stop()
	defer time.AfterFunc(time.Minute, stop).Stop()
	tail.answer()
	s.script("echo second >>f")
	return tail.answer()
}

func insert(value int) string { return fmt.Sprintf("insert into t values(%d);", value) }

func createDatabase(journal string) {
	check(exec.Command("sqlite3", "db", "pragma journal_mode="+journal+"; create table t(x)").Run())
}

// insertInTurn inserts 1 to 5. The observer takes the odd numbers, and the changer opens the database for each even one.
func (s *session) insertInTurn(observe func(statement string)) {
	for value := 1; value <= 5; value++ {
		if value%2 == 1 {
			observe(insert(value))
		} else {
			s.script(`sqlite3 db "` + insert(value) + `"`)
		}
	}
}

const selectAll = `echo $(sqlite3 db 'select x from t')`

// lockEachTransaction keeps the database open while the changer has the lock.
func lockEachTransaction(journal string) func(*session) any {
	return func(s *session) any {
		createDatabase(journal)
		sqlite := converse("sqlite3", "db")
		s.insertInTurn(func(statement string) { sqlite.say(statement + "\n.print done") })
		_ = sqlite.end() // a crash shows in the missing rows
		return s.script(selectAll)
	}
}

func lockFromOpenToClose(s *session) any {
	createDatabase("wal")
	s.insertInTurn(func(statement string) { check(exec.Command("sqlite3", "db", statement).Run()) })
	return s.script(selectAll)
}
