// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// oldnames PREFIX COUNT leaves the files of COUNT locks that have issued a token. It copies the
// block of one lock, which is much faster than the library.
func oldNames(d *libo2dlm.Domain, args []string) error {
	count, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	h, err := d.Lock(context.Background(), args[0], libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	h.Token()
	block, err := h.RawValue()
	err = errors.Join(err, h.Release())
	create := func(name string, block []byte) error {
		fd, err := unix.Open("/dlm/"+domain+"/"+name, unix.O_CREAT|unix.O_RDWR, 0o600)
		if err != nil {
			return err
		}
		if block != nil {
			_, err = unix.Write(fd, block)
		}
		return errors.Join(err, unix.Close(fd))
	}
	for i := 1; i < count && err == nil; i++ {
		name := fmt.Sprint(args[0], "-", i)
		err = errors.Join(create(name, block), create(libo2dlm.Gate(name), nil))
	}
	return err
}

// TestOldNames stops the master of ten values, which are spread among many locks with only a token.
func TestOldNames(t *testing.T) {
	rig.Soak(t)
	for _, count := range []int{25_000, 100_000} {
		t.Run(fmt.Sprint(count), func(t *testing.T) { testOldNames(t, count) })
	}
}

func testOldNames(t *testing.T, count int) {
	c := lab.Start(t, lab.Nodes(2), lab.Memory("1G"), lab.Disk("data", "64M"))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	tool, stays, stops := rig.Tool(t, "o2cb_ctl"), c.Node(0), c.Node(1)
	heartbeat := lab.Command{Args: []string{tool, "heartbeat", "start", c.Disk(0)}}
	for _, p := range []*lab.Process{stays.Start(heartbeat), stops.Start(heartbeat)} {
		good(t, p)
	}
	var counters []string
	for i := range 10 { // the other node joins later, so a new name needs no message
		counters = append(counters, fmt.Sprint(i, "-counter"))
		good(t, stops.StartSelf("stamp", counters[i]))
		good(t, stops.StartSelf("oldnames", fmt.Sprint(i, "-order"), fmt.Sprint(count/10)))
	}
	job := []string{"small", "job", "echo", "ran"}
	for _, n := range []*lab.Node{stops, stays, stops} {
		good(t, n.StartSelf("stamp", counters...))
		once(t, n, job...)
	}
	stays.MustShell("rm /run/o2cb/dlm/.once.* /var/lib/o2cb/once/*") // the record itself must survive

	timed := func(args string) lab.Result {
		began := time.Now()
		r := stops.Shell(tool + " " + args)
		t.Logf("%s took %v: %s%s", args, time.Since(began), r.Stdout, r.Stderr)
		if r.Status != 0 {
			t.Fatalf("%s: status %d", args, r.Status)
		}
		return r
	}
	timed("locks small")
	if r := timed("locks " + domain + " | grep -c order"); r.Stdout != fmt.Sprintln(count) {
		t.Errorf("locks shows %q of %d names", r.Stdout, count)
	}

	// Each status lists the domain. This one is stopped for a moment while it has the directory open.
	status := stops.Start(lab.Command{Args: []string{"bash", "-c", fmt.Sprintf(`
		is_listing() { for fd in /proc/$!/fd/*; do [ $fd -ef /dlm/%s ] && return; done; }
		while :; do
			%s status >/dev/null &
			while kill -STOP $! 2>&-; do
				if is_listing; then echo listing; sleep 3; kill -CONT $!; wait $!; exit 0; fi
				kill -CONT $!; sleep 0.01
			done
		done`, domain, tool)}})
	defer status.Kill(syscall.SIGKILL)
	status.WaitLine("listing")
	warning := timed(fmt.Sprintf("heartbeat stop %s && %s offline", c.Disk(0), tool)).Stderr

	kept := strings.Count(stays.RunSelf("stamp", counters...).Stdout, "kept")
	t.Logf("%d of %d values have survived", kept, len(counters))
	if strings.Contains(warning, "incomplete") && !strings.Contains(warning, "values not restored: 0,") {
		t.Error("a value was read, and not restored")
	}
	if kept < len(counters) && !strings.Contains(warning, "values may be lost") {
		t.Error("values were lost without a warning")
	}
	if r := once(t, stays, job...); r.Status != 0 || r.Stdout != "" {
		t.Errorf("the job of the small domain: status %d, %q, %q", r.Status, r.Stdout, r.Stderr)
	}
}
