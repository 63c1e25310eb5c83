// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// runLease NAME INFO HOW works while it owns a lease. SIGTERM ends it as HOW says.
func runLease(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	d, err := libo2dlm.Join(context.Background(), domain, nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("campaigns")
	running := context.Background()
	if args[2] == "return" {
		running = ctx
	}
	err = d.Lease(args[0], often).Run(running, []byte(args[1]), func(context.Context) error {
		fmt.Println("leads", time.Now().UnixMicro())
		<-ctx.Done()
		switch args[2] {
		case "exit":
			os.Exit(3)
		case "full":
			for {
				if _, err := unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
					log.Fatal(err) // as a server does that cannot accept any more
				}
			}
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	return 0
}

// testLeaders: the process of a leader ends in all the ways that there are, and another node has one each time.
func testLeaders(t *testing.T, c *lab.Cluster) {
	const self = "/opt/locks-test"
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		n.Push(program, self)
	}
	// The agent survives here. Package sandbox has real containers, in which it does not.
	const ownRun = `mount -t tmpfs none /run && exec "$0" "$@"`
	for _, test := range []struct {
		how    string
		sign   syscall.Signal
		inside []string // what the leader's command line begins with
	}{
		{"return", syscall.SIGTERM, nil},
		{"kill", syscall.SIGKILL, nil},
		{"exit", syscall.SIGTERM, nil},
		{"full", syscall.SIGTERM, nil},
		{"kill", syscall.SIGKILL, []string{"unshare", "-m", "sh", "-c", ownRun}},
	} {
		name := test.how
		if test.inside != nil {
			name += " with a private run"
		}
		t.Run(name, func(t *testing.T) {
			start := func(n *lab.Node, info string) *lab.Process {
				return n.Start(lab.Command{Args: append(test.inside, self, name, info, test.how), Env: []string{"O2CB_LAB_ROLE=run"}})
			}
			first := start(c.Node(0), "first")
			first.WaitLine("leads")
			others := []*lab.Process{start(c.Node(0), "neighbour"), start(c.Node(1), "elsewhere")}
			for _, p := range others {
				p.WaitLine("campaigns")
			}
			time.Sleep(3 * often.Poll) // they are refused meanwhile
			told := time.Now()
			first.Kill(test.sign)
			first.Wait()
			ended := time.Now()
			leaders := func() (n int) {
				for _, p := range others {
					n += strings.Count(p.Stdout(), "leads")
				}
				return n
			}
			for leaders() == 0 && time.Since(ended) < time.Minute {
				time.Sleep(time.Millisecond)
			}
			t.Logf("a new leader %v after the signal, %v after the end of the old one", time.Since(told), time.Since(ended))
			time.Sleep(3 * often.Poll)
			if n := leaders(); n != 1 {
				t.Errorf("%d new leaders", n)
			}
			for _, p := range others {
				p.Kill(syscall.SIGKILL)
				p.Wait()
			}
		})
	}
}
