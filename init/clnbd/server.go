// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/process"
	text "github.com/o2cb-go/o2cb/init/clnbd/server"
)

// server is a disk that this machine gives to others, by a process of nbd-server that
// outlives the supervisor.
type server struct {
	line   config.Server
	config Config
	pid    int
	why    string
	tried  time.Time

	removed bool // its line is not in the configuration any more
	stopped bool // a stop has left processes behind; tend must not start it again

	outdated   string // how to have it run with the line that the configuration has now
	excess     string // the access that its settings give and its line does not
	unenforced error  // why clients that are not allowed may still have access

	killed []process.Process // by the last enforce, so that each is logged once
}

// path returns that of a file of the server.
func (v *server) path(suffix string) string {
	return filepath.Join(v.config.Dir, "server-"+v.line.ID+suffix)
}

// start runs the server, unless it runs.
func (v *server) start() error {
	v.stopped = false
	if v.running() != 0 {
		return nil
	}
	v.tried = time.Now()
	err := v.run()
	v.why = ""
	if err != nil {
		v.why = err.Error()
		return fmt.Errorf("server %s: %w", v.line.ID, err)
	}
	v.config.Log.Infof("server %s gives %s at port %d", v.line.ID, v.line.Resource, v.line.Port)
	return nil
}

func (v *server) run() error {
	if !filepath.IsAbs(v.config.Dir) {
		return fmt.Errorf("the current directory is unknown: give --dir an absolute path instead of %s", v.config.Dir)
	}
	v.pid, v.outdated, v.excess = 0, "", ""
	if err := v.clear(); err != nil {
		return err
	}
	if err := Servable(v.line.Resource); err != nil {
		return err
	}
	program, err := exec.LookPath("nbd-server")
	if err != nil {
		return errors.New("nbd-server is not installed: apt-get install nbd-server")
	}
	if err := v.writeList(text.Clients(v.line)); err != nil {
		return err
	}
	if v.line.TLS != "" {
		if err := copyServerKey(v.line.TLS, v.path(".key")); err != nil {
			return err
		}
	}
	if err := os.WriteFile(v.path(".conf"), []byte(v.text()), 0o600); err != nil {
		return err
	}
	out, err := exec.Command(program, "-C", v.path(".conf"), "-p", v.path(".pid")).CombinedOutput()
	if err != nil {
		return fmt.Errorf("nbd-server: %w: %s", err, strings.TrimSpace(string(out)))
	}
	// The command returns before its process listens.
	for i := 0; i < 500 && v.exists(); i++ {
		if p, ok := v.first(); ok && p.Ready() {
			v.pid = p.PID
			v.enforce(v.config.pace.exit) // the list depends on the sockets that it could open
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	return errors.Join(fmt.Errorf("nbd-server has ended at once: another program may have port %d; see the system's log", v.line.Port), v.clear())
}

// clear kills what an earlier first process has left in the way of a new one: processes that hold the
// port, and all processes if the settings have changed. Other connections continue.
func (v *server) clear() error {
	if served, _ := v.served(); !sameSettings(served, v.text()) {
		return v.killAll()
	}
	sockets, err := v.sockets()
	if err != nil {
		return err
	}
	var listeners []process.Process
	for _, s := range sockets {
		if s.Listening {
			listeners = append(listeners, s.Process)
		}
	}
	return v.kill(listeners, v.config.pace.exit)
}

// text returns the configuration of nbd-server, which gets a copy of the key file.
func (v *server) text() string {
	line := v.line
	if line.TLS != "" {
		line.TLS = v.path(".key")
	}
	return text.Text(line, v.path(".allow"))
}

// stop ends all processes of the server. Its clients wait for it.
func (v *server) stop() error {
	v.stopped = true
	if err := v.killAll(); err != nil {
		v.why = err.Error()
		return fmt.Errorf("stop server %s: %w", v.line.ID, err)
	}
	_ = os.Remove(v.path(".pid")) // a stale one does no harm
	_ = os.Remove(v.path(".key")) // the next start copies it again
	return nil
}

// tend starts servers again that have died, and keeps their lists of clients in force.
func (s *supervisor) tend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, v := range s.servers {
		if v.removed && !v.exists() {
			delete(s.servers, id)
			continue
		}
		if _, err := os.Stat(v.path(".allow")); v.unenforced != nil || err != nil && (v.pid != 0 || v.running() != 0) {
			v.enforce(s.config.pace.retry / 10) // the disks of this machine wait for mu
		}
		if v.line.Group != "" || v.removed || v.stopped || v.pid != 0 && unix.Kill(v.pid, 0) == nil || time.Since(v.tried) < s.config.pace.recheck {
			continue
		}
		before := v.why
		if err := v.start(); err != nil && v.why != before {
			s.config.Log.Warn(err)
		}
	}
}

// report says how the server is.
func (v *server) report() Server {
	r := Server{ID: v.line.ID, Port: v.line.Port, Resource: v.line.Resource, State: Running, PID: v.running()}
	if v.unenforced != nil {
		r.Exposed = v.unenforced.Error()
	}
	if r.Group = v.line.Group; r.PID == 0 {
		r.State, r.Why = Failed, v.why
		if r.Group != "" {
			r.State = Standby
		}
		return r
	}
	if r.PID == v.pid && v.outdated != "" { // otherwise its group has restarted it, with the new line
		if served, err := v.served(); err == nil {
			r.Resource = text.Resource(served)
		}
		r.Outdated, r.Exposed = v.outdated, strings.TrimSpace(v.excess+"\n"+r.Exposed)
	}
	if v.line.TLS != "" {
		r.Warning = expiry(v.line.TLS, v.path(".key"))
	}
	return r
}

// Servable reports why a server could not give a resource: nbd-server itself finds out only
// when a client comes.
func Servable(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not there; an image of 10 GB is made by: truncate -s 10G %[1]s", path)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() || info.Mode()&(fs.ModeCharDevice|fs.ModeNamedPipe|fs.ModeSocket) != 0 {
		return fmt.Errorf("%s is neither an image nor a block device", path)
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if size == 0 || size%512 != 0 {
		return fmt.Errorf("%s has %d bytes, and a disk has a multiple of 512; truncate -s gives an image another size", path, size)
	}
	return nil
}
