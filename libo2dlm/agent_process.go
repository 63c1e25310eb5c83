// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"os/signal"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/reexec"
)

// agentName is the job of an agent.
const agentName = "libo2dlm-agent"

// joinForAgent joins the domain of an agent.
var joinForAgent = func(ctx context.Context, mount, domain string) (*Domain, error) {
	return Join(ctx, domain, &JoinOptions{Mount: mount})
}

// A process that waits in the kernel cannot end, and nobody who waits for its end goes on. So
// the calls of leases that may hang while a node is dying are made by another process, which
// is this very program: it must not depend on anything that is installed. It becomes an
// agent before its main function, and before it has read anything of its own.
func init() {
	reexec.Register(agentName, func(args []string) error {
		if len(args) != 2 {
			return errors.New("only libo2dlm calls this program")
		}
		return serveAgent(args[0], args[1])
	})
}

// serveAgent carries out orders until the process that gives them has ended. What is
// granted then is given back, and leases that pass on are given up.
func serveAgent(mount, domain string) error {
	// It ends with its owner, after what it still has to do for him.
	signal.Ignore(unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
	conn, err := reexec.Parent()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	d, err := joinForAgent(ctx, mount, domain)
	if err != nil {
		return refuse(conn, err)
	}
	a, err := newAgent(d)
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	var pending sync.Map // the context.CancelFunc of each running order, by ID
	for {
		var o order
		files, err := conn.Receive(&o)
		if err != nil {
			cancel()
			a.endCustody()
			all.Wait()
			a.endCustody()
			return nil
		}
		switch o.Op { // in order: what comes next may be about the same lease
		case settleLease:
			all.Go(a.settle(string(o.Name), o.Refused))
			continue
		case entrustLease:
			a.accept(string(o.Name), files)
			continue
		case cancelOrder:
			if cancel, running := pending.Load(o.ID); running {
				cancel.(context.CancelFunc)()
			}
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		pending.Store(o.ID, cancel)
		all.Go(func() {
			defer pending.Delete(o.ID)
			defer cancel()
			defer reexec.Close(files)
			a.answer(ctx, conn, o, files)
		})
	}
}

// refuse answers an order with the error.
func refuse(conn reexec.Conn, why error) error {
	var o order
	files, err := conn.Receive(&o)
	if err != nil {
		return err
	}
	reexec.Close(files)
	return conn.Send(answer{ID: o.ID, Failure: reexec.Describe(why, errorKinds()...)}, nil)
}

// answer carries out an order and sends what came of it.
func (a *agent) answer(ctx context.Context, conn reexec.Conn, o order, files []int) {
	r, err := a.do(ctx, o, files)
	r.ID, r.Failure, r.Files = o.ID, reexec.Describe(err, errorKinds()...), len(r.files)
	if o.Op == takeLease && err == nil {
		if a.handOver(conn, o, r) != nil { // who wanted the lease is no more
			a.settle(string(o.Name), true)()
		}
		return
	}
	_ = conn.Send(r, r.files)
	reexec.Close(r.files)
}
