// SPDX-License-Identifier: Apache-2.0

package reexec

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

const echo = "reexec-test echo"

func init() {
	Register(echo, func(args []string) error {
		parent, err := Parent()
		if err != nil {
			return err
		}
		var name string
		files, err := parent.Receive(&name)
		if err != nil {
			return err
		}
		if _, err := os.NewFile(uintptr(files[0]), name).WriteString(strings.Join(args, " ")); err != nil {
			return err
		}
		comm, err := os.ReadFile("/proc/self/comm")
		return errors.Join(err, parent.Send(strings.TrimSpace(string(comm)), nil))
	})
}

// TestJob: a job gets its arguments, messages and open files, and has its name in ps(1).
func TestJob(t *testing.T) {
	out, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	conn, ended, err := Start(Command(echo, "a", "b c"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Send(out.Name(), []int{int(out.Fd())}); err != nil {
		t.Fatal(err)
	}
	var name string
	if _, err := conn.Receive(&name); err != nil {
		t.Fatal(err)
	}
	<-ended
	text, err := os.ReadFile(out.Name())
	if got := fmt.Sprintf("%s: %s", name, text); got != "reexec-test: a b c" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	var more string
	if _, err := conn.Receive(&more); err == nil {
		t.Errorf("after the end of the job it says %q", more)
	}
}
