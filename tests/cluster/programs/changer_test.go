// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

const changerPort = "7000"

// A change is one turn of the changer. It has a script or an action.
type change struct {
	Dir    string
	Script string // for sh
	Action string // a key of actions
	Bytes  int    // for the action
}

// actions are what a script cannot do to the file f. The changer writes the letter A.
var actions = map[string]func(bytes int) string{
	"show":      func(int) string { return readFile("f") },
	"append":    writeWith(unix.O_APPEND),
	"overwrite": writeWith(0),
	"direct":    writeWith(unix.O_DIRECT),
	"map": func(bytes int) string {
		fd := must(unix.Open("f", unix.O_RDWR, 0))
		defer unix.Close(fd)
		mapping := must(unix.Mmap(fd, 0, bytes, unix.PROT_WRITE, unix.MAP_SHARED))
		copy(mapping, letters('A', bytes))
		return outcome("", unix.Munmap(mapping))
	},
	"xattr": func(bytes int) string { return outcome("", unix.Setxattr("f", "user.x", letters('A', bytes), 0)) },
	"fcntl": func(int) string {
		fd := must(unix.Open("f", unix.O_RDWR, 0))
		defer unix.Close(fd)
		return outcome("granted", unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	},
	"open": func(int) string {
		fd, err := unix.Open("f", unix.O_WRONLY|unix.O_NONBLOCK, 0)
		if err == nil {
			unix.Close(fd)
		}
		return outcome("opened", err)
	},
	"connect": func(int) string {
		conn, err := net.Dial("unix", "f")
		if err == nil {
			conn.Close()
		}
		return outcome("connected", err)
	},
}

func writeWith(flags int) func(int) string {
	return func(bytes int) string {
		fd := must(unix.Open("f", unix.O_WRONLY|flags, 0))
		defer unix.Close(fd)
		must(unix.Write(fd, letters('A', bytes)))
		return ""
	}
}

// changer is the role that makes the changes that one observer asks for.
func changer([]string) int {
	turns := joinTurns()
	defer turns.domain.Close()
	listener := must(net.Listen("tcp", ":"+changerPort))
	fmt.Println("listening")
	conn := must(listener.Accept())
	for requests := json.NewDecoder(conn); ; {
		var c change
		if requests.Decode(&c) != nil {
			return 0
		}
		turns.take()
		output := c.apply()
		turns.pass()
		check(json.NewEncoder(conn).Encode(output))
	}
}

func (c change) apply() string {
	check(os.Chdir(c.Dir))
	if c.Action != "" {
		return actions[c.Action](c.Bytes)
	}
	output, _ := exec.Command("sh", "-c", c.Script).CombinedOutput() // a failure shows in the result of the case
	return string(output)
}

// turns is the lock under which the two programs take turns.
type turns struct {
	domain *libo2dlm.Domain
	hold   *libo2dlm.Hold
}

func joinTurns() *turns {
	return &turns{domain: must(libo2dlm.Join(context.Background(), "programs", nil))}
}

func (t *turns) take() {
	t.hold = must(t.domain.Lock(context.Background(), "turn", libo2dlm.Exclusive))
}
func (t *turns) pass() { check(t.hold.Release()) }
