// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/internal/legacy"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// server is a disk that this machine gives to others, by a process that outlives the supervisor.
type server struct {
	line   config.Server // as the configuration has it
	config Config
	files  serverFiles
	old    legacy.Server
	census legacy.Census
	exited func() // called when a process that this supervisor has started ends

	why   string // the last start or stop has failed
	tried time.Time

	removed bool // its line is not in the configuration any more
	stopped bool // a stop has left processes behind; tend must not start it again
	hasOld  bool // processes of nbd-server may exist; this saves a search in /proc

	pid        int    // of the process that compare has seen; the next three are about it
	outdated   string // how to have it run with the line that the configuration has now
	excess     string // the access that its settings give and its line does not
	unenforced error  // why clients that are not allowed may still have access
}

func newServer(c Config, line config.Server, exited func()) *server {
	files := filesOf(c.Dir, line.ID)
	v := &server{line: line, config: c, files: files, old: files.legacy(c.Root), exited: exited}
	v.hasOld = v.old.Exists()
	return v
}

// running returns the ID of the process that accepts connections, or 0.
func (v *server) running() int {
	if pid := v.files.pid(); pid != 0 {
		return pid
	}
	return v.old.PID()
}

// exists reports whether the server has any process.
func (v *server) exists() bool { return v.running() != 0 || v.oldExists() }

// oldExists reports whether nbd-server has a process. A group can start one at any time after a downgrade.
func (v *server) oldExists() bool {
	v.hasOld = (v.hasOld || v.old.PID() != 0) && v.old.Exists()
	return v.hasOld
}

// settings returns the line with which the server runs. If its process does not answer, the error says
// so, and the line is the one with which it was started.
func (v *server) settings() (config.Server, error) {
	if v.files.pid() == 0 {
		return v.recorded(), nil
	}
	a, err := v.files.ask(serverRequest{Do: "status"}, v.config.pace.contact)
	if err != nil {
		return v.recorded(), err
	}
	return a.Line, nil
}

// recorded returns the line with which the server was last started, by any version.
func (v *server) recorded() config.Server {
	if line, err := readSettings(v.files); err == nil {
		return line
	}
	line, _ := v.old.Settings(v.line) // without the file, the configuration is all that is known
	line.Group = v.old.Group()
	return line
}

func readSettings(files serverFiles) (line config.Server, err error) {
	text, err := os.ReadFile(files.path(".conf"))
	if err == nil {
		err = json.Unmarshal(text, &line)
	}
	return line, err
}

// start runs the server, unless it runs.
func (v *server) start() error {
	v.stopped = false
	if v.running() != 0 {
		return nil
	}
	if v.oldExists() {
		defer v.compare() // its settings need not be those of the line
		return v.takeOver()
	}
	v.pid, v.outdated, v.excess, v.unenforced = 0, "", "", nil
	return v.started(v.line, v.run())
}

// started notes the result of a start.
func (v *server) started(line config.Server, err error) error {
	v.tried, v.why = time.Now(), ""
	if err != nil {
		v.why = err.Error()
		return fmt.Errorf("server %s: %w", line.ID, err)
	}
	v.config.Log.Infof("server %s gives %s at port %d", line.ID, line.Resource, line.Port)
	return nil
}

func (v *server) run() error {
	if err := v.checkNoGroup(); err != nil {
		return err
	}
	if err := v.prepare(); err != nil {
		return err
	}
	return v.files.spawn(v.config.pace, v.exited)
}

// prepare writes the files from which the server starts with its line.
func (v *server) prepare() error {
	if !filepath.IsAbs(v.config.Dir) {
		return fmt.Errorf("the current directory is unknown: give --dir an absolute path instead of %s", v.config.Dir)
	}
	if err := servable(v.line.Resource, v.servedBefore()); err != nil {
		return err
	}
	markRaw(v.line)
	if err := os.MkdirAll(v.config.Dir, 0o755); err != nil {
		return err
	}
	if v.line.TLS != "" {
		if err := copyServerKey(v.line.TLS, v.files.path(".key")); err != nil {
			return err
		}
	}
	return v.record(v.line)
}

func (v *server) record(line config.Server) error {
	text, err := json.Marshal(line)
	if err != nil {
		return err
	}
	return smallfile.Write(v.files.path(".conf"), text, 0o600)
}

// servedBefore reports whether the resource was served since the last boot, but could not be marked as raw:
// an earlier version has served it, or its file system has no extended attributes.
func (v *server) servedBefore() bool {
	line, err := v.old.Settings(v.line)
	if _, possible := markedRaw(v.line.Resource); err != nil && !possible {
		line, err = readSettings(v.files)
	}
	return err == nil && line.Resource == v.line.Resource
}

// stop ends all processes of the server. Its clients wait for it.
func (v *server) stop() error {
	v.stopped = true
	if err := errors.Join(v.files.terminate(v.config.pace.exit), v.old.Stop(v.config.pace.exit)); err != nil {
		v.why = err.Error()
		return fmt.Errorf("stop server %s: %w", v.line.ID, err)
	}
	v.pid, v.outdated, v.excess, v.unenforced, v.why = 0, "", "", nil, ""
	_ = os.Remove(v.files.path(".key")) // the next start copies it again
	return nil
}

// tend starts servers again that have died, and fetches their logs.
func (s *supervisor) tend() {
	s.noticeGroups()
	s.serving.Lock()
	defer s.serving.Unlock()
	for id, v := range s.servers {
		if v.removed && !v.exists() {
			delete(s.servers, id)
			continue
		}
		v.tend()
	}
}

func (v *server) tend() {
	switch {
	case v.unenforced == nil:
	case v.stopped && v.line.Group != "": // evict has sent SIGKILL
		if v.recorded().Group != "" || !v.exists() {
			v.unenforced = nil
		}
	default:
		v.enforce(v.config.pace.retry / 10) // commands wait for the supervisor meanwhile
	}
	if v.files.pid() != 0 {
		a, _ := v.files.ask(serverRequest{Do: "log"}, v.config.pace.retry) // the report says if it does not answer
		for _, line := range a.Log {
			v.config.Log.WithFields(nil).Logf(line.Level, "server %s: %s", v.line.ID, line.Text)
		}
		v.moveClients()
		return
	}
	if v.line.Group != "" || v.removed || v.stopped || v.running() != 0 || time.Since(v.tried) < v.config.pace.recheck {
		return
	}
	before := v.why
	if before == "" {
		v.config.Log.Warnf("server %s has ended, and is started again%s", v.line.ID, suffix(v.files.lastError()))
		_ = os.Rename(v.files.path(".log"), v.files.path(".crash")) // the start would empty it
	}
	if err := v.start(); err != nil && v.why != before {
		v.config.Log.Warn(err)
	}
}

// suffix returns a cause for the end of a message.
func suffix(cause string) string {
	if cause == "" {
		return ""
	}
	return ": " + cause
}

// report says how the server is.
func (v *server) report() Server {
	r := Server{ID: v.line.ID, Port: v.line.Port, Resource: v.line.Resource, Group: v.line.Group, State: Running, PID: v.running()}
	if v.unenforced != nil {
		r.Exposed = v.unenforced.Error()
	}
	if r.PID == 0 {
		r.State, r.Why, r.Warning = Failed, v.why, v.oldWarning()
		if r.Group != "" {
			r.State = Standby
		}
		return r
	}
	if r.PID == v.pid { // otherwise its group has restarted it, with the new line
		r.Outdated, r.Exposed = v.outdated, lines(v.excess, r.Exposed)
	}
	served := v.recorded()
	if v.files.pid() != 0 {
		a, err := v.files.ask(serverRequest{Do: "status", Timeout: v.config.pace.retry}, v.config.pace.contact)
		if err != nil {
			r.State, r.Why = Stalled, fmt.Sprintf("%v; check whether it is stopped, or whether %s hangs", err, served.Resource)
		} else {
			served, r.DiskError, r.Untrusted, r.Public = a.Line, a.DiskError, a.Untrusted, a.Public
		}
		if a.Replaced {
			r.Exposed = lines(r.Exposed, fmt.Sprintf("%s was replaced or removed, and this server still writes to the old disk: move that one back, or type %s",
				served.Resource, v.restartCommand()))
		}
	}
	r.Port, r.Resource = served.Port, served.Resource
	r.Warning = lines(v.oldWarning(), v.programWarning(r.PID))
	if served.TLS != "" && v.line.TLS != "" {
		r.Warning = lines(r.Warning, expiry(v.line.TLS, v.files.path(".key")))
	}
	return r
}

// acknowledge has the server forget the errors of its disk.
func (v *server) acknowledge() {
	if v.files.pid() != 0 {
		_, _ = v.files.ask(serverRequest{Do: "acknowledge"}, v.config.pace.contact) // otherwise the report still shows them
	}
}

// programWarning says that a process still runs the program from before an upgrade; "" if it does not.
func (v *server) programWarning(pid int) string {
	if v.files.pid() != pid || !replaced(v.config.Root, pid) {
		return ""
	}
	advice := v.restartCommand()
	if v.line.Group == "" && replaced(v.config.Root, os.Getpid()) { // it would start its own program again
		advice = fmt.Sprintf("kill -USR1 %d, start the supervisor again, and type %s", os.Getpid(), advice)
	}
	return "this server still runs the program from before an upgrade: to use the new one, type " + advice + "; " + restartCost
}

// restartCost is what a person has to know before a restart.
const restartCost = "clients with clnbd then wait, and other clients get I/O errors"

func (v *server) restartCommand() string {
	if v.line.Group != "" {
		return "clinit restart " + v.line.Group
	}
	return fmt.Sprintf("clnbd stop server %s and clnbd start server %[1]s", v.line.ID)
}

// lines joins the texts that are not empty.
func lines(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "\n")
}

// Earlier versions ran nbd-server. Our server takes its port at once. The state of a connection cannot be
// moved to another process, so the connections of clients that run clnbd are ended, and these connect again.
// All other connections continue: nbd-client and qemu do not survive the loss of one.

// takeOver starts the server beside the connections of nbd-server, with the settings that these have.
func (v *server) takeOver() error {
	line := v.recorded()
	line.Allow = v.allowed(line)
	return v.started(line, v.replaceListener(line))
}

func (v *server) replaceListener(line config.Server) error {
	// nbd-server keeps its port if our server could not start.
	if err := servable(line.Resource, true); err != nil {
		return err
	}
	disk, err := openDisk(line, true)
	if err != nil {
		return err
	}
	_ = disk.Close() // nothing was written
	markRaw(line)
	if err := v.old.ReleasePort(v.config.pace.exit); err != nil {
		return err
	}
	if err := v.record(line); err != nil {
		return err
	}
	_ = os.Remove(v.files.path(".allow")) // only the first process has read it
	return v.files.spawn(v.config.pace, v.exited)
}

// moveClients ends the connections to nbd-server of the clients that are known to connect again.
func (v *server) moveClients() {
	if v.stopped || !v.oldExists() {
		return
	}
	clients, _ := v.census.Sample(v.old, v.files.pid()) // after an error they stay, and the report names them
	for _, client := range clients {
		v.config.Log.Infof("server %s moves %s from nbd-server to its own process", v.line.ID, client)
		// Until a process has ended, the client still has its connection.
		if err := v.old.Disconnect(client, v.config.pace.retry); err != nil {
			v.config.Log.Warn(err)
		}
	}
	if len(clients) > 0 {
		if _, err := v.files.ask(serverRequest{Do: "sync"}, v.config.pace.contact); err != nil {
			v.config.Log.Warnf("server %s: %v", v.line.ID, err)
		}
	}
}

// oldWarning says what nbd-server still serves; "" if nothing.
func (v *server) oldWarning() string {
	if !v.oldExists() {
		return ""
	}
	const harm = "it can hide write errors of the disk, and cannot fence a node"
	if v.old.PID() != 0 && v.line.Group != "" {
		return fmt.Sprintf("this server is still nbd-server from before an upgrade: %s; the next move of the group replaces it, and so does %s", harm, v.restartCommand())
	}
	if v.old.PID() != 0 {
		return fmt.Sprintf("this server is still nbd-server from before an upgrade: %s; it could not be replaced%s", harm, suffix(v.why))
	}
	var clients []string
	for _, address := range v.old.Clients() {
		clients = append(clients, address.String())
	}
	if len(clients) == 0 {
		return ""
	}
	return fmt.Sprintf("nbd-server from before an upgrade still serves %s: %s\nto end it, type %s; %s",
		strings.Join(clients, ", "), harm, v.restartCommand(), restartCost)
}
