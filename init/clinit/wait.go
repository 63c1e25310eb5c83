// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"io"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
)

// wait answers when what was asked for has come about, or cannot any more.
func (d *daemon) wait(r request) answer {
	conn, gone := r.conn, make(chan struct{})
	_ = conn.SetReadDeadline(time.Time{})
	go func() {
		defer close(gone)
		_, _ = conn.Read(make([]byte, 1)) // a client says nothing while it waits
	}()
	defer func() { // the next request is for converse to read
		_ = conn.SetReadDeadline(time.Now())
		<-gone
	}()
	var w *await.Wait
	if !d.do(func() { w = d.await(r) }) {
		return refuse(codeHalting, ErrHalting)
	}
	for {
		var changed chan struct{}
		var a *answer
		var pause time.Duration
		if !d.do(func() { changed, a, pause = d.changed, d.look(w), w.Pause() }) {
			return refuse(codeHalting, ErrHalting)
		}
		if a != nil {
			return *a
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-gone:
			return refuse(codeRequest, io.ErrUnexpectedEOF)
		case <-d.done:
			return refuse(codeHalting, ErrHalting)
		}
	}
}

// await begins a wait.
func (d *daemon) await(r request) *await.Wait {
	return await.New(d.placement, await.Request{For: await.Goal(r.Do), Group: r.Group, Level: r.Level, Node: r.Node, Groups: r.Groups, Limited: r.Limited})
}

// look returns the answer to a wait if there is one yet. There is none before the status file has it,
// because the client may read that next.
func (d *daemon) look(w *await.Wait) *answer {
	if d.dirty {
		return nil
	}
	r := w.Look()
	if r == nil {
		return nil
	}
	switch r.Refusal {
	case await.UnknownGroup:
		return new(refuse(codeUnknown, &UnknownGroupError{w.Group}))
	case await.Superseded:
		a := refuse(codeSuperseded, &SupersededError{w.Group, r.Level})
		a.Level = r.Level
		return &a
	case await.Stuck:
		return new(refuse(codeStuck, errors.New(r.Why)))
	case await.NotMigrated:
		return new(refuse(codeMigration, errors.New(r.Why)))
	case await.Impossible:
		return new(refuse(codeCluster, errors.New(r.Why)))
	}
	return &answer{Version: protocolVersion, OK: true, State: r.State, Node: r.Node, Notice: r.Why, Groups: w.Groups}
}
