// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"
)

// overdueError says that a command ran longer than its limit.
type overdueError struct{ limit time.Duration }

func (e overdueError) Error() string { return fmt.Sprintf("still running after %v", e.limit) }

// confession is how long an overdue command has to say where it hangs.
const confession = 30 * time.Second

// showBlocked prints the stacks of the tasks that sleep uninterruptibly, on the console and in short on its output.
const showBlocked = `echo w >/proc/sysrq-trigger
for t in /proc/[0-9]*/task/*; do
	if grep -qs '^State:.D' $t/status; then echo $t $(cat $t/comm; sed 's/.*>. //; s/+.*//' $t/stack); fi
done`

// BlockedTasks returns the stacks of the node's tasks that sleep uninterruptibly, for the report of a failure.
func (n *Node) BlockedTasks() string {
	if ask, err := n.Launch(Command{Args: []string{"sh", "-c", showBlocked}}); err == nil {
		select {
		case <-ask.done:
			return "\n" + ask.Stdout()
		case <-time.After(confession):
		}
	}
	return "unknown, the guest does not answer"
}

// interrogate returns why an overdue command is ended, with what it says when
// SIGQUIT asks it: a Go program prints its goroutines. What hangs in the kernel
// cannot answer, so the error also has the stacks of the node's blocked tasks.
func (p *Process) interrogate(cause error) error {
	if _, ok := errors.AsType[overdueError](cause); !ok {
		return cause
	}
	blocked := p.node.BlockedTasks()
	ctx, cancel := context.WithTimeout(context.Background(), confession)
	defer cancel()
	p.Kill(syscall.SIGQUIT)
	select {
	case <-p.done:
	case <-ctx.Done():
	}
	return fmt.Errorf("%w; its output: %q; its errors, SIGQUIT's answer last:\n%s\nblocked tasks: %s", cause, p.Stdout(), p.Stderr(), blocked)
}
