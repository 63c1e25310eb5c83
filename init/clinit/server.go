// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/control"
)

// slowness is how long a client may take to read an answer.
const slowness = 5 * time.Second

// listen makes the socket, which only this user and root may use. What a daemon that was
// killed left there is replaced; anything else is not.
func (d *daemon) listen() (*net.UnixListener, error) {
	info, err := os.Lstat(d.Socket)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := os.MkdirAll(filepath.Dir(d.Socket), 0o755); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	case info.Mode().Type() != fs.ModeSocket:
		return nil, fmt.Errorf("%s is no socket; move it away, or set another path: :::socket:/PATH in %s", d.Socket, d.Table)
	case int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid():
		return nil, fmt.Errorf("%s belongs to another user; set another path: :::socket:/PATH in %s", d.Socket, d.Table)
	default:
		if conn, err := net.Dial("unix", d.Socket); err == nil {
			_ = conn.Close()
			return nil, fmt.Errorf("%w and listens on %s", ErrRunning, d.Socket)
		}
		if err := os.Remove(d.Socket); err != nil {
			return nil, err
		}
	}
	return control.Listen(d.Socket)
}

// converse answers one request after the other.
func (d *daemon) converse(conn *net.UnixConn) {
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-d.done:
			_ = conn.SetReadDeadline(time.Unix(1, 0)) // no more requests
		case <-ended:
		}
	}()
	in := bufio.NewReaderSize(conn, maxRequest)
	for {
		_ = conn.SetReadDeadline(time.Now().Add(d.silence))
		if closed(d.done) {
			return
		}
		line, err := in.ReadSlice('\n') // a longer line is an error
		if errors.Is(err, io.EOF) && len(line) == 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		var r request
		if err == nil {
			err = json.Unmarshal(line, &r)
		}
		a := refuse(codeRequest, fmt.Errorf("no request: one JSON document a line, of at most %d bytes", maxRequest))
		if err == nil {
			r.conn = conn
			a = d.answer(r)
		}
		_ = conn.SetWriteDeadline(time.Now().Add(slowness))
		if json.NewEncoder(conn).Encode(a) != nil || err != nil {
			return
		}
	}
}

// answer does what a request wants.
func (d *daemon) answer(r request) answer {
	switch r.Do {
	case "wait", "moved", "drained", "evacuated", "returned":
		return d.wait(r)
	case "move", "freeze", "thaw", "freeze-all", "thaw-all", "drain", "evacuate", "undrain", "halt", "form":
		return d.command(r, answer{Version: protocolVersion, OK: true})
	case "clear":
		return d.forgive(r)
	case "reread":
		d.vetAgents(d.do)
	case "tell":
		d.vetAgents(d.do)
		if refusal, ok := d.mayTell(r); !ok {
			return refusal
		}
	}
	var a answer
	var shown chan struct{} // closed when the status has what the request changed; nil: it has
	if !d.do(func() {
		a = d.obey(r)
		if d.dirty && !d.halting {
			shown = d.changed
		}
	}) {
		return refuse(codeHalting, ErrHalting)
	}
	if shown != nil {
		select {
		case <-shown:
		case <-d.done:
		}
	}
	if a.cluster {
		return d.command(r, a)
	}
	return a
}

// obey is answer in the loop.
func (d *daemon) obey(r request) answer {
	done := answer{Version: protocolVersion, OK: true}
	switch r.Do {
	case "report":
		report := d.report()
		done.Report = &report
		return done
	case "shutdown":
		d.halt(r.KeepFrozen)
		done.Message = ErrHalting.Error()
		return done
	case "tell", "reread":
	default:
		return refuse(codeRequest, fmt.Errorf("unknown request %q", r.Do))
	}
	if d.halting {
		return refuse(codeHalting, ErrHalting)
	}
	done.Findings = d.reread()
	if r.Do == "reread" {
		d.checkAgain()
		return done
	}
	g, known := d.engine.Group(r.Group)
	_, placed := d.placement.Group(r.Group)
	if !known || g.Final && (!placed || len(d.table.Group(r.Group)) == 0) { // one of the cluster may only be leaving this node
		a := refuse(codeUnknown, &UnknownGroupError{r.Group})
		if a.Findings = done.Findings; len(a.Findings) > 0 { // the file may have the group
			a.Notice = "the table has errors, so its changes are not used; to see them: clinit check"
		}
		return a
	}
	if r.Level == "" {
		return refuse(codeRequest, errors.New("no level"))
	}
	if why := d.table.Unclear(r.Group); why != "" && r.Level != group.StopLevel {
		return refuse(codeRequest, fmt.Errorf("group %s does not start: %s", r.Group, why))
	}
	var err error
	if done.Notice, err = checkLevel(r.Group, d.table.Group(r.Group), r.Level); err != nil {
		return refuse(codeRequest, err)
	}
	done.Message = "level transition started"
	if placed {
		done.cluster = true
		return done
	}
	if g.Wanted != r.Level {
		d.Log.Infof("group %s: asked for level %s", g.Name, r.Level)
		d.engine.Ask(g.Name, r.Level)
	}
	return done
}
