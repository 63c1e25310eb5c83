// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/export"
	"github.com/o2cb-go/o2cb/internal/control"
)

// Kind selects the disks or the servers of a configuration.
type Kind string

// The kinds of lines. The empty Kind selects both.
const (
	Disks   Kind = "client"
	Servers Kind = "server"
)

// Request is a client's request to the supervisor.
type Request struct {
	Do    string `json:"do"` // "start", "stop" or "status"
	Kind  Kind   `json:"kind,omitempty"`
	ID    string `json:"id,omitempty"`    // empty selects all of the kind
	Force bool   `json:"force,omitempty"` // detach a disk even if it is in use; its users get I/O errors
}

func (r Request) wants(kind Kind, id string) bool {
	return (r.Kind == "" || r.Kind == kind) && (r.ID == "" || r.ID == id)
}

// UnknownError reports a request for a disk or server that does not exist.
type UnknownError struct {
	Kind Kind
	ID   string
	File string
}

func (e *UnknownError) Error() string {
	return fmt.Sprintf("no %s %s; %s names them all", cmp.Or(e.Kind, "client or server"), e.ID, e.File)
}

// firstAttempt has the channels of a disk as they were under the supervisor's lock. Another
// request may restart the disk, which replaces done.
type firstAttempt struct{ tried, done <-chan struct{} }

// start attaches disks and starts servers that do not run yet. It returns the attempts that it
// has begun.
func (s *supervisor) start(file *config.File, r Request) ([]firstAttempt, error) {
	begun, isDisk, missing := s.startDisks(file, r)
	isServer, wrong := s.startServers(file, r) // they need no driver
	if r.ID != "" && !isDisk && !isServer {
		return nil, &UnknownError{r.Kind, r.ID, s.config.File}
	}
	return begun, errors.Join(missing, wrong)
}

func (s *supervisor) startDisks(file *config.File, r Request) (begun []firstAttempt, found bool, missing error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reconcile(file)
	s.untrusted = nil
	for _, c := range file.Clients {
		for _, v := range violations(c.TLS) {
			s.config.Log.Warn(v)
			s.untrusted = append(s.untrusted, v.Error()+"; then type clnbd start")
		}
		if !r.wants(Disks, c.ID) {
			continue
		}
		found = true
		if s.disks[c.ID] == nil {
			if missing = s.open(); missing != nil {
				s.lacking[c.ID], s.why = c, missing
				continue
			}
			s.add(c)
		}
		d := s.disks[c.ID]
		begun = append(begun, firstAttempt{d.tried, d.done})
	}
	return begun, found, missing
}

func (s *supervisor) startServers(file *config.File, r Request) (found bool, wrong error) {
	s.serving.Lock()
	defer s.serving.Unlock()
	s.reconcileServers(file)
	for _, v := range file.Servers {
		if !r.wants(Servers, v.ID) {
			continue
		}
		found = true
		if s.servers[v.ID] == nil {
			s.servers[v.ID] = newServer(s.config, v, s.serverExited)
		}
		if v.Group == "" {
			wrong = errors.Join(wrong, s.servers[v.ID].start())
		} else if r.ID != "" {
			wrong = errors.Join(wrong, groupError(v))
		}
	}
	for id, v := range s.servers {
		if r.wants(Servers, id) {
			wrong = errors.Join(wrong, v.unenforced)
			if r.Kind == Servers { // not at a start of the service
				v.acknowledge()
			}
		}
	}
	return found, wrong
}

// settle waits until the first attempt of each disk has a result.
func settle(ctx context.Context, attempts []firstAttempt) {
	for _, a := range attempts {
		select {
		case <-a.tried:
		case <-a.done:
		case <-ctx.Done():
			return
		}
	}
}

// stop detaches disks and ends servers. Disks in use stay, unless it is forced.
func (s *supervisor) stop(r Request) error {
	isDisk, inUse := s.stopDisks(r)
	isServer, wrong := s.stopServers(r)
	if r.ID != "" && !isDisk && !isServer {
		return &UnknownError{r.Kind, r.ID, "clnbd status"}
	}
	return errors.Join(inUse, wrong)
}

func (s *supervisor) stopDisks(r Request) (found bool, wrong error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, d := range s.disks {
		if !r.wants(Disks, id) {
			continue
		}
		found = true
		if err := d.detach(r.Force); err != nil {
			wrong = errors.Join(wrong, err)
			continue
		}
		delete(s.disks, id)
	}
	for id := range s.lacking {
		if r.wants(Disks, id) {
			found = true
			delete(s.lacking, id)
		}
	}
	return found, wrong
}

func (s *supervisor) stopServers(r Request) (found bool, wrong error) {
	s.serving.Lock()
	defer s.serving.Unlock()
	for id, v := range s.servers {
		if !r.wants(Servers, id) {
			continue
		}
		found = true
		if v.line.Group != "" {
			if r.ID != "" {
				wrong = errors.Join(wrong, groupError(v.line))
			}
			continue
		}
		if err := v.stop(); err != nil {
			wrong = errors.Join(wrong, err)
			continue
		}
		delete(s.servers, id)
		if err := v.files.lastFlush(); err != nil {
			wrong = errors.Join(wrong, fmt.Errorf("server %s has stopped, but %w", id, err))
		}
	}
	return found, wrong
}

// report says how everything is.
func (s *supervisor) report() Report {
	r := Report{Disks: []Disk{}, Servers: []Server{}}
	s.serving.Lock()
	for _, v := range s.servers {
		r.Servers = append(r.Servers, v.report())
	}
	s.serving.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Untrusted = s.untrusted
	for _, d := range s.disks {
		r.Disks = append(r.Disks, d.report())
	}
	for id, c := range s.lacking {
		r.Disks = append(r.Disks, Disk{ID: id, Device: c.Path(), State: Attaching, Why: s.why.Error(), ReadOnly: c.ReadOnly})
	}
	slices.SortFunc(r.Disks, func(a, b Disk) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(r.Servers, func(a, b Server) int { return strings.Compare(a.ID, b.ID) })
	return r
}

// report says how the disk is.
func (d *disk) report() Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &d.saved
	r := Disk{ID: s.Client.ID, Device: s.Client.Path(), State: d.state, Why: d.why, Size: s.Export.Size, Identity: s.Identity,
		ReadOnly: s.Client.ReadOnly, Reattached: s.Reattached, Resent: s.Resent, Outdated: d.outdated}
	if s.Backend == "" {
		return r
	}
	r.Route = s.Routes[0].String()
	stall := time.Since(d.since)
	if d.state == Attached {
		stall = 0
		if d.socket != nil {
			if h, err := d.socket.Health(); err == nil && h.Waiting && h.Silence > 2*d.config.pace.retry {
				stall = h.Silence
				r.State, r.Why = Stalled, "the server does not answer"
			}
		}
	}
	r.Stall = stall.Round(100 * time.Millisecond).Seconds()
	if r.State != Attached {
		r.FenceIn = fence(d.config.Root, s.Client.Device, stall)
	}
	r.Warning = d.warning()
	if s.Cipher != 0 {
		r.Cipher = tls.CipherSuiteName(s.Cipher)
	}
	return r
}

// warning says what may go wrong with an attached disk. The caller holds mu.
func (d *disk) warning() string {
	var all []string
	if d.saved.Export.Flags&(export.Flush|export.ReadOnly) == 0 {
		if d.offered&export.Flush != 0 {
			all = append(all, fmt.Sprintf("this disk was attached when its server offered no flush, which it does now: type clnbd detach %s and clnbd attach %[1]s", d.saved.Client.ID))
		} else {
			all = append(all, "the server offers no flush: a crash of its machine loses writes that it has acknowledged; nbd-server needs sync = true and flush = true")
		}
	}
	for _, one := range []string{d.doubtful, d.useless, d.saved.unexpected(), expiry(d.saved.Client.TLS, d.saved.Key), slowCipher(d.saved.Cipher)} {
		if one != "" {
			all = append(all, one)
		}
	}
	return strings.Join(all, "\n")
}

// Answer is the supervisor's reply to a Request. Each is sent as one JSON document.
type Answer struct {
	Error  string `json:"error,omitempty"`
	Report Report `json:"report"`
}

// silence is how long a client may say nothing, and trying how long an answer may take.
const (
	silence = 10 * time.Second
	trying  = 30 * time.Second
)

// maxRequest is the longest request, in bytes.
const maxRequest = 4 << 10

// listen makes the socket, which only root can use.
func (s *supervisor) listen() (*net.UnixListener, error) {
	// The lock says that nobody listens on an old one.
	if err := os.Remove(s.config.Socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return control.Listen(s.config.Socket)
}

// converse answers one request.
func (s *supervisor) converse(conn *net.UnixConn) {
	_ = conn.SetReadDeadline(time.Now().Add(silence))
	var r Request
	err := json.NewDecoder(io.LimitReader(conn, maxRequest)).Decode(&r)
	if errors.Is(err, io.EOF) {
		return // a connection without a request is a test whether this daemon runs
	}
	if err == nil {
		var a Answer
		if err := s.obey(r); err != nil {
			a.Error = err.Error()
		}
		a.Report = s.report()
		_ = conn.SetWriteDeadline(time.Now().Add(silence))
		err = json.NewEncoder(conn).Encode(a)
	}
	if err != nil {
		s.config.Log.Warnf("a client: %v", err)
	}
}

// obey does what a client asks.
func (s *supervisor) obey(r Request) error {
	switch r.Do {
	case "status":
		return nil
	case "stop":
		return s.stop(r)
	case "start":
		file, err := readConfig(s.config.File)
		if err != nil {
			return err
		}
		begun, err := s.start(file, r)
		ctx, cancel := context.WithTimeout(s.ctx, trying)
		defer cancel()
		settle(ctx, begun)
		return err
	}
	return fmt.Errorf("this supervisor does not know the request %q: is it older than the command?", r.Do)
}
