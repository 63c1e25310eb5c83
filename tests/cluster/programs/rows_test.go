// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"io"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// A row has the cases for one row of the page's table.
type row struct {
	begins       string     // the first words of that row
	cases        []testCase // each gives the result that the page states
	curedByFstat bool       // the remedy is an fstat after the grant
	remedies     []testCase // the other remedies, which must work on two nodes
}

type testCase struct {
	name string
	want string // what a program may expect, and gets on one node
	play func(*session) any
}

// Sizes of the file before the change. OCFS2 keeps a small file in the block of its inode.
const (
	large = 8192
	small = 10
)

const appended = "8192. 4096A 10B"

var rows = []row{
	{begins: "`O_APPEND` writes", curedByFstat: true, cases: []testCase{
		{"append", appended, writeAfterGrowth(large, unix.O_APPEND, write)},
		{"append-sync", appended, writeAfterGrowth(large, unix.O_APPEND|unix.O_SYNC, write)},
		{"append-small", "10. 20A 10B", func(s *session) any {
			fd := s.file(small, unix.O_WRONLY|unix.O_APPEND)
			s.act("append", 20)
			must(write(fd))
			return s.content()
		}},
		{"append-writev", appended, writeAfterGrowth(large, unix.O_APPEND, func(fd int) (int, error) {
			return unix.Writev(fd, [][]byte{letters('B', 5), letters('B', 5)})
		})},
		{"append-flag", appended, writeAfterGrowth(large, 0, func(fd int) (int, error) {
			return unix.Pwritev2(fd, [][]byte{letters('B', 10)}, 0, unix.RWF_APPEND)
		})},
		{"append-after-fsync", appended, writeAfterGrowth(large, unix.O_APPEND, func(fd int) (int, error) {
			check(unix.Fsync(fd))
			return write(fd)
		})},
		{"append-after-flock", appended, writeAfterGrowth(large, unix.O_APPEND, func(fd int) (int, error) {
			check(unix.Flock(fd, unix.LOCK_EX))
			return write(fd)
		})},
	}, remedies: []testCase{
		{"append-after-open", appended, writeAfterGrowth(large, unix.O_APPEND, func(int) (int, error) {
			fd := must(unix.Open("f", unix.O_WRONLY|unix.O_APPEND, 0))
			defer unix.Close(fd)
			return write(fd)
		})},
		{"append-after-flock-and-fstat", appended, writeAfterGrowth(large, unix.O_APPEND, func(fd int) (int, error) {
			check(unix.Flock(fd, unix.LOCK_EX))
			stat(fd)
			return write(fd)
		})},
	}},

	{begins: "a log starts empty", cases: []testCase{
		{"copytruncate", "10B", func(s *session) any {
			fd := s.file(large, unix.O_WRONLY|unix.O_APPEND)
			s.script("cp f f.1; : >f")
			must(write(fd))
			return s.content()
		}},
	}, remedies: []testCase{
		{"copytruncate-on-own-node", "10B", func(s *session) any {
			fd := s.file(large, unix.O_WRONLY|unix.O_APPEND)
			s.content()
			check(os.Truncate("f", 0))
			must(write(fd))
			return s.content()
		}},
	}},

	{begins: "one node appends", cases: []testCase{
		{"append-beside-reader", "8192. 20B", func(s *session) any {
			fd := s.file(large, unix.O_WRONLY|unix.O_APPEND)
			must(write(fd))
			s.script("cat f >/dev/null; touch f; chmod 600 f")
			must(write(fd))
			return s.content()
		}},
	}},

	{begins: "`read`", cases: []testCase{
		{"read", "4096A", func(s *session) any {
			fd := s.file(large, unix.O_RDONLY)
			must(unix.Read(fd, make([]byte, 2*large)))
			s.act("append", 4096)
			return received(func(b []byte) (int, error) { return unix.Read(fd, b) })
		}},
		{"read-overwritten", "10A 8182.", readAgain(large, change{Action: "overwrite", Bytes: 10})},
		{"read-small", "5A 5.", readAgain(small, change{Action: "overwrite", Bytes: 5})},
		{"read-after-direct-write", "4096A 4096.", readAgain(large, change{Action: "direct", Bytes: 4096})},
		{"read-truncated", "1A", readAgain(large, change{Script: "echo A >f"})},
		{"read-direct", "4096A", func(s *session) any { return pread(s.grown(large, unix.O_RDONLY|unix.O_DIRECT), large) }},
		{"seek-end", "12288", seek(0, unix.SEEK_END)},
		{"seek-data", "8192", seek(large, unix.SEEK_DATA)},
		{"seek-hole", "12288", seek(0, unix.SEEK_HOLE)},
		{"fstat-size", "12288", func(s *session) any { return stat(s.grown(large, unix.O_RDONLY)).Size }},
		{"fstat-mtime", "true", mtimeChanges("overwrite")},
		{"fstat-mtime-direct", "true", mtimeChanges("direct")},
		{"go-copy", "12288", func(s *session) any {
			from := os.NewFile(uintptr(must(unix.Dup(s.grown(large, unix.O_RDONLY)))), "f")
			defer from.Close()
			to := must(os.Create("g"))
			defer to.Close()
			return outcome(io.Copy(to, from))
		}},
	}},

	{begins: "`pwrite`", cases: []testCase{
		{"pwrite-beyond", "8192. 4096A 7712z 10B", writeAfterGrowth(large, 0, pwrite(20000))},
		{"pwrite-beyond-small", "10. 4096A 15894z 10B", writeAfterGrowth(small, 0, pwrite(20000))},
		{"pwrite-within", "5000. 1000A 10B 3086A", writeAfterGrowth(5000, 0, pwrite(6000))},
		{"ftruncate-up", "8192. 4096A 7712z", writeAfterGrowth(large, 0, ftruncate(20000))},
		{"ftruncate-between", "8192. 100A", writeAfterGrowth(large, 0, ftruncate(large+100))},
		{"ftruncate-to-old-size", "8192.", writeAfterGrowth(large, 0, ftruncate(large))},
		{"fallocate", "8192. 4096A", writeAfterGrowth(large, 0, fallocate(0, 0, large+100))},
		{"fallocate-up", "8192. 4096A 7712z", writeAfterGrowth(large, 0, fallocate(0, 0, 20000))},
		{"punch", "8192. 100A 100z 3896A",
			writeAfterGrowth(large, 0, fallocate(unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, large+100, 100))},
	}},

	{begins: "`copy_file_range`", curedByFstat: true, cases: []testCase{
		{"fionread", "12288", func(s *session) any {
			return outcome(unix.IoctlGetUint32(s.grown(large, unix.O_RDONLY), unix.TIOCINQ))
		}},
		{"copy-file-range", "4096", copyNewPart(func(s *session, from int, offset *int64) (int, error) {
			return unix.CopyFileRange(from, offset, s.open("g", unix.O_WRONLY|unix.O_CREAT), nil, 65536, 0)
		})},
	}},

	{begins: "`sendfile`", curedByFstat: true, cases: []testCase{
		{"sendfile", "4096", copyNewPart(func(s *session, from int, offset *int64) (int, error) {
			return unix.Sendfile(s.pipe(), from, offset, 65536)
		})},
		{"splice", "4096", copyNewPart(func(s *session, from int, offset *int64) (int, error) {
			n, err := unix.Splice(from, offset, s.pipe(), nil, 65536, 0)
			return int(n), err
		})},
	}},

	{begins: "a shared mapping shows", cases: []testCase{
		{"map-read", "10A 8182.", func(s *session) any {
			mapping := s.mapped(large)
			s.act("overwrite", 10)
			return runs(mapping[:large])
		}},
		{"map-write", "10A 10. 1B 9. 1B 8161.", func(s *session) any {
			mapping := s.mapped(large)
			mapping[20] = 'B'
			s.act("map", 10)
			mapping[30] = 'B'
			return s.content()
		}},
		{"map-last-page", "5000. 50A 1B 49A", func(s *session) any {
			mapping := s.mapped(5000)
			s.act("append", 100)
			mapping[5050] = 'B'
			return s.content()
		}},
	}},

	{begins: "a shared mapping reaches", curedByFstat: true, cases: []testCase{
		{"map-read-added", "4096A", func(s *session) any {
			mapping := s.mapped(large)
			s.act("append", 4096)
			return runs(mapping[large : large+4096])
		}},
		{"map-write-added", "8192. 1B 4095A", func(s *session) any {
			mapping := s.mapped(large)
			s.act("append", 4096)
			mapping[large] = 'B'
			return s.content()
		}},
	}},

	{begins: "an open file or a running program", cases: []testCase{
		{"removed", "8192.", readOld("rm f")},
		{"replaced", "8192.", readOld("echo A >g; mv g f")},
		{"program-replaced", "status 0, ends well", replaceProgram("cp /bin/ls g; mv g f")},
	}, remedies: []testCase{
		{"replaced-with-link", "8192.", readOld("echo A >g; ln f f.old; mv g f")},
		{"program-replaced-with-link", "status 0, ends well", replaceProgram("cp /bin/ls g; ln f f.old; mv g f")},
	}},

	{begins: "`cp` over", cases: []testCase{
		{"program-overwritten", "status 1, ends well", replaceProgram("cp /bin/ls f")},
	}, remedies: []testCase{
		{"program-moved-aside", "status 0, ends well", replaceProgram("cp /bin/ls g; ln f f.old; mv g f")},
	}},

	{begins: "the next lookup", cases: []testCase{
		{"lookup-failed", "1A", func(s *session) any {
			readFile("f")
			s.script("echo A >f")
			return readFile("f")
		}},
		{"lookup-replaced", "1A", func(s *session) any {
			s.file(large, unix.O_RDONLY)
			s.script("echo A >g; ln f f.old; mv g f")
			return readFile("f")
		}},
		{"lookup-symlink", "2A", func(s *session) any {
			s.script("mkdir 1 2; echo A >1/f; echo AA >2/f; ln -s 1 now")
			readFile("now/f")
			s.script("ln -s 2 new; mv -T new now")
			return readFile("now/f")
		}},
		{"create-exclusive", "file exists", func(s *session) any {
			readFile("f")
			s.script(": >f")
			return outcome(unix.Open("f", unix.O_CREAT|unix.O_EXCL, 0o644))
		}},
		{"mkdir", "file exists", func(s *session) any {
			readFile("d")
			s.script("mkdir d")
			return unix.Mkdir("d", 0o755)
		}},
		{"chmod", "permission denied", func(s *session) any {
			check(unix.Fchmod(s.file(small, unix.O_WRONLY), 0o755))
			s.script("chmod 600 f")
			return unix.Access("f", unix.X_OK)
		}},
		{"chown", "600 7", func(s *session) any {
			fd := s.file(small, unix.O_WRONLY)
			s.script("chmod 600 f; chown 7 f")
			must(write(fd))
			return s.script("stat -c '%a %u' f")
		}},
		{"xattr", "3A", func(s *session) any {
			fd := s.file(small, unix.O_RDONLY)
			check(unix.Fsetxattr(fd, "user.x", []byte("B"), 0))
			s.act("xattr", 3)
			return received(func(b []byte) (int, error) { return unix.Fgetxattr(fd, "user.x", b) })
		}},
	}},

	{begins: "`getcwd`", cases: []testCase{
		{"getcwd", "/p/x", func(s *session) any {
			s.inside("p/d", "mv p/d p/x")
			return s.cwd()
		}},
		{"getcwd-below", "/p/x/e", func(s *session) any {
			s.inside("p/d/e", "mv p/d p/x")
			return s.cwd()
		}},
		{"dot-dot", "1Q", func(s *session) any {
			s.inside("p/d", "echo P >p/f; echo Q >q/f; mv p/d q/d")
			return readFile("../f")
		}},
		{"proc-link", "g", func(s *session) any {
			fd := s.file(small, unix.O_RDONLY)
			s.script("mv f g")
			return filepath.Base(must(os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))))
		}},
	}, remedies: []testCase{
		{"rename-and-enter-again", "/p/x", leaveAndEnter("mv p/d p/x", "/p/x")},
		{"move-and-enter-again", "/q/d", leaveAndEnter("mv p/d q/d", "/q/d")},
	}},

	// testMovedFolder has the failure, because it ends the node.
	{begins: "a folder in use", remedies: []testCase{
		{"move-on-own-node", "/q/d", func(s *session) any {
			s.inside("p/d", "ls p/d")
			check(os.Rename(s.dir+"/p/d", s.dir+"/q/d"))
			s.script("ls q/d")
			check(os.Chdir(s.dir + "/q/d"))
			return s.cwd()
		}},
	}},

	// The size of its buffer is all that matters of a C library's readdir.
	{begins: "`readdir`", cases: []testCase{
		{"readdir-musl", "0 missed", listDuringChange(300, 2048)},
	}, remedies: []testCase{
		{"readdir-go", "0 missed", listDuringChange(300, 8192)},
		{"readdir-glibc", "0 missed", listDuringChange(300, 32768)},
	}},

	{begins: "`flock`", cases: []testCase{
		{"flock", "1", func(s *session) any {
			check(unix.Flock(s.file(small, unix.O_RDONLY), unix.LOCK_EX))
			return s.script("flock -n f true; echo $?")
		}},
	}},

	{begins: "`fcntl` locks", cases: []testCase{
		{"fcntl-lock", "resource temporarily unavailable", func(s *session) any {
			fd := s.file(small, unix.O_RDWR)
			check(unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
			return s.act("fcntl", 0)
		}},
		{"file-lease", "resource temporarily unavailable", func(s *session) any {
			must(unix.FcntlInt(uintptr(s.file(small, unix.O_RDONLY)), unix.F_SETLEASE, unix.F_RDLCK))
			return s.act("open", 0)
		}},
		{"inotify", "events", awaitEvents},
		{"unix-socket", "connected", acceptConnection},
	}, remedies: []testCase{
		{"tail", "second", followWithTail},
	}},

	{begins: "SQLite", cases: []testCase{
		{"sqlite-wal", "1 2 3 4 5", lockEachTransaction("wal")},
	}, remedies: []testCase{
		{"sqlite-delete", "1 2 3 4 5", lockEachTransaction("delete")},
		{"sqlite-wal-closed", "1 2 3 4 5", lockFromOpenToClose},
	}},
}
