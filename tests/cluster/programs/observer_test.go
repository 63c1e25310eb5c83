// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// results are what the observer has seen in one case.
type results struct {
	OneNode, TwoNodes string
	AfterFstat        string // on two nodes, with an fstat after each grant; only if that is the row's remedy
}

// observer is the role that plays all cases, and prints their results by name. Its arguments are the address of its
// own node and that of the other one.
func observer(args []string) int {
	turns := joinTurns()
	defer turns.domain.Close()
	own := must(net.Dial("tcp", net.JoinHostPort(args[0], changerPort)))
	other := must(net.Dial("tcp", net.JoinHostPort(args[1], changerPort)))
	all := map[string]results{}
	for _, r := range rows {
		for _, c := range slices.Concat(r.cases, r.remedies) {
			seen := results{
				OneNode:  (&session{turns: turns, changer: own}).play(c),
				TwoNodes: (&session{turns: turns, changer: other}).play(c),
			}
			if r.curedByFstat {
				seen.AfterFstat = (&session{turns: turns, changer: other, fstat: true}).play(c)
			}
			all[c.name] = seen
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(all))
	return 0
}

// A session is one play of one case, in a new folder that is the observer's working directory.
type session struct {
	turns   *turns
	changer net.Conn
	fstat   bool // call fstat on each open file after each grant

	dir      string
	fds      []int
	mappings [][]byte
}

func (s *session) play(c testCase) (result string) {
	s.dir = must(os.MkdirTemp(mountPoint, ""))
	check(os.Chdir(s.dir))
	s.turns.take()
	defer func() {
		switch fault := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			result = "SIGBUS"
		default:
			panic(fmt.Sprintf("case %s: %v", c.name, fault))
		}
		for _, mapping := range s.mappings {
			check(unix.Munmap(mapping))
		}
		for _, fd := range s.fds {
			unix.Close(fd)
		}
		s.turns.pass()
	}()
	debug.SetPanicOnFault(true)
	return fmt.Sprint(c.play(s))
}

// ask passes the lock to the changer for one change, and returns the changer's output.
func (s *session) ask(c change) (output string) {
	c.Dir = s.dir
	s.turns.pass()
	check(json.NewEncoder(s.changer).Encode(c))
	check(json.NewDecoder(s.changer).Decode(&output))
	s.turns.take()
	if s.fstat {
		for _, fd := range s.fds {
			stat(fd)
		}
	}
	return strings.TrimSpace(output)
}

func (s *session) script(text string) string { return s.ask(change{Script: text}) }
func (s *session) act(action string, bytes int) string {
	return s.ask(change{Action: action, Bytes: bytes})
}

// content returns the file f as the changer reads it.
func (s *session) content() string { return s.act("show", 0) }

func (s *session) open(name string, flags int) int {
	fd := must(unix.Open(name, flags|unix.O_CLOEXEC, 0o644))
	s.fds = append(s.fds, fd)
	return fd
}

// file fills f with dots, and opens it.
func (s *session) file(size, flags int) int {
	check(os.WriteFile("f", bytes.Repeat([]byte("."), size), 0o644))
	return s.open("f", flags)
}

// grown is like file. The changer then appends 4096 bytes.
func (s *session) grown(size, flags int) int {
	fd := s.file(size, flags)
	s.act("append", 4096)
	return fd
}

// mapped is like file, and maps more than the file has, as databases do.
func (s *session) mapped(size int) []byte {
	mapping := must(unix.Mmap(s.file(size, unix.O_RDWR), 0, 65536, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED))
	s.mappings = append(s.mappings, mapping)
	runs(mapping[:1]) // brings the first page into this node's cache
	return mapping
}

// pipe returns the writing end of a new pipe.
func (s *session) pipe() int {
	ends := make([]int, 2)
	check(unix.Pipe2(ends, unix.O_CLOEXEC))
	s.fds = append(s.fds, ends...)
	return ends[1]
}

// inside makes the folders p/d/e and q, enters dir, and lets the changer run a script.
func (s *session) inside(dir, script string) {
	check(os.MkdirAll("p/d/e", 0o755))
	check(os.Mkdir("q", 0o755))
	check(os.Chdir(dir))
	s.script(script)
}

// cwd returns the working directory, relative to the folder of the case.
func (s *session) cwd() string {
	dir, err := unix.Getwd()
	return outcome(strings.TrimPrefix(dir, s.dir), err)
}
