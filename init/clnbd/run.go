// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/init/clnbd/identity"
	"github.com/o2cb-go/o2cb/internal/control"
	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
)

// ErrRunning means that another supervisor is already running.
var ErrRunning = errors.New("another clnbd runs")

// ConfigError reports errors in the configuration.
type ConfigError struct{ Findings conf.Findings }

func (e *ConfigError) Error() string {
	return "errors in the configuration: " + e.Findings.Err().Error()
}

// supervisor has the disks and servers of a machine.
type supervisor struct {
	config Config
	kernel kernel
	ctx    context.Context // of the disks

	mu      sync.Mutex
	disks   map[string]*disk
	lacking map[string]config.Client // disks that wait for the kernel's driver
	why     error                    // the driver is missing
	// untrusted has the clients' key files that broke the rule of trust at the last start. A status cannot
	// check them again: they may be on a disk that waits for this supervisor.
	untrusted []string

	// The servers have a lock of their own: the disks must not wait for a server that hangs.
	serving sync.Mutex
	servers map[string]*server
	exits   chan struct{} // a server's process has ended
}

// Run supervises the disks and servers of the configuration until ctx ends. It adopts the disks
// that an earlier supervisor has attached, without interrupting them. The disks stay attached when
// it returns.
func Run(ctx context.Context, c Config) error {
	c = c.complete()
	lock, err := claim(c.Dir)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrRunning
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := os.WriteFile(lock.Name(), fmt.Appendln(nil, os.Getpid()), 0o600); err != nil {
		return err
	}
	file, err := readConfig(c.File)
	if err != nil {
		return err
	}
	warnOfUntrusted(c)
	s := &supervisor{config: c, ctx: ctx, disks: make(map[string]*disk), lacking: make(map[string]config.Client),
		servers: make(map[string]*server), exits: make(chan struct{}, 1)}
	if err := s.adopt(); err != nil {
		return err
	}
	defer startRelay(ctx, c)()
	listener, err := s.listen()
	if err != nil {
		return err
	}
	defer s.leave()
	defer listener.Close()
	begun, err := s.start(file, Request{})
	if err != nil {
		c.Log.Error(err) // a server that does not start is no reason to leave the others
	}
	go control.Serve(listener, c.Log, s.converse)
	settle(ctx, begun)
	c.Notify("READY=1")
	s.lock()
	return s.watch()
}

// claim locks the file "pid", as the supervisors of all versions do. Earlier ones have created it with mode 0644.
func claim(dir string) (*os.File, error) {
	lockfile.RemovePublic(filepath.Join(dir, "pid"))
	return control.Claim(dir, "pid")
}

// readConfig reads the configuration, which must have no mistakes.
func readConfig(path string) (*config.File, error) {
	file, findings, err := config.Load(path)
	if err != nil {
		return nil, err
	}
	if findings.Err() != nil {
		return nil, &ConfigError{findings}
	}
	return file, nil
}

// adopt takes over what an earlier supervisor has left.
func (s *supervisor) adopt() error {
	all, err := load(s.config.Dir)
	if err != nil {
		s.config.Log.Error(err) // the others are still there
	}
	for _, left := range all {
		if err := s.open(); err != nil {
			return err
		}
		d := newDisk(s.config, s.kernel, left)
		if !d.attached() {
			_ = left.remove(s.config.Dir)
			continue
		}
		d.log.Infof("%s taken over", left.Client.Path())
		s.disks[left.Client.ID] = d
		d.start(s.ctx)
	}
	return nil
}

// add begins to attach a disk. The caller holds mu, and the driver is open.
func (s *supervisor) add(c config.Client) {
	d := newDisk(s.config, s.kernel, saved{Client: c, Timeout: s.config.timeout(c)})
	s.disks[c.ID] = d
	delete(s.lacking, c.ID)
	d.start(s.ctx)
}

// retry attaches the disks that wait for the driver, when the kernel has it.
func (s *supervisor) retry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.lacking) == 0 {
		return
	}
	if s.why = s.open(); s.why != nil {
		return
	}
	for _, c := range s.lacking {
		s.add(c)
	}
}

// open finds the driver when the first disk needs it: a machine that only has servers may
// lack it.
func (s *supervisor) open() error {
	if s.kernel != nil {
		return nil
	}
	if err := recent(); err != nil {
		return err
	}
	k, err := s.config.open()
	if err != nil {
		return err
	}
	s.kernel = k
	go func() {
		for {
			index, err := k.Dead()
			if s.ctx.Err() != nil {
				return
			}
			if err != nil { // messages were lost: look at all
				index = -1
				_ = patience.Sleep(s.ctx, s.config.pace.retry)
			}
			s.look(index)
		}
	}()
	return nil
}

// recent refuses a kernel that makes an I/O error of a single request that takes too long
// (nbd_xmit_timeout in drivers/block/nbd.c, before Linux 5.14).
func recent() error {
	k, err := kernelfault.Running("/")
	if err != nil || k.Version.AtLeast(5, 14) {
		return nil
	}
	return fmt.Errorf("this is Linux %s, whose nbd driver answers a slow server with I/O errors: clnbd needs 5.14 or newer; use iSCSI there", k.Release)
}

// look looks at the connection of a disk, by its index, or at all.
func (s *supervisor) look(index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.disks {
		if index < 0 || d.index == index {
			d.look()
		}
	}
}

// watch looks at everything, once in a while, until the end. The kernel tells of dead
// connections, but can lose a message.
func (s *supervisor) watch() error {
	t := time.NewTicker(s.config.pace.look)
	defer t.Stop()
	var tending sync.WaitGroup
	defer tending.Wait()
	tending.Go(s.watchServers)
	for {
		select {
		case <-s.ctx.Done():
			return nil
		case <-t.C:
			s.look(-1)
			s.retry()
		}
	}
}

// watchServers tends the servers until the end.
func (s *supervisor) watchServers() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.exits:
		case <-time.After(s.config.pace.look):
		}
		s.tend()
	}
}

// serverExited has watchServers look at the servers soon.
func (s *supervisor) serverExited() {
	select {
	case s.exits <- struct{}{}:
	default:
	}
}

// leave ends the supervision. Nothing is detached.
func (s *supervisor) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.disks {
		d.stop()
	}
	if s.kernel != nil {
		_ = s.kernel.Close()
	}
}

// lock keeps the supervisor's pages in memory once it has run: a page that has to be read
// from a disk could wait for this very program. Pages that were never used stay away.
func (s *supervisor) lock() {
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT); err != nil {
		s.config.Log.Warnf("keep this program in memory: %v", err)
	}
}

// reconcile compares what there is with the configuration. What is not in use takes its new line. The
// rest keeps the old one, and its report says so. The caller holds mu.
func (s *supervisor) reconcile(file *config.File) {
	clients := make(map[string]config.Client)
	for _, c := range file.Clients {
		clients[c.ID] = c
	}
	for id, d := range s.disks {
		line, there := clients[id]
		if there {
			d.expect(line)
		}
		if there && line.String() == d.snapshot().Client.String() {
			d.outdate(d.renewKey())
			continue
		}
		if !d.attached() {
			d.stop() // it can have been attached meanwhile
			if !d.attached() {
				left := d.snapshot()
				_ = left.remove(s.config.Dir) // what there is of it
				if there {
					s.add(line) // also if the request is for another line
				} else {
					delete(s.disks, id)
				}
				continue
			}
			d.start(d.parent)
		}
		advice := fmt.Sprintf("%s has another line for this disk: to use it, type clnbd detach %s and clnbd attach %[2]s", s.config.File, id)
		if !there {
			advice = fmt.Sprintf("%s has no line for this disk any more: clnbd detach %s takes it away", s.config.File, id)
		}
		d.outdate(advice)
	}
	for id := range s.lacking {
		if _, there := clients[id]; !there {
			delete(s.lacking, id)
		}
	}
}

// reconcileServers compares the servers with their lines. This includes those that an earlier supervisor
// or a group has started, also if their line was removed since. The caller holds serving.
func (s *supervisor) reconcileServers(file *config.File) {
	entries, err := os.ReadDir(s.config.Dir)
	if err != nil {
		s.config.Log.Errorf("find the servers that run: %v", err)
	}
	for _, e := range entries {
		name, ours := strings.CutPrefix(e.Name(), "server-")
		id, conf := strings.CutSuffix(name, ".conf")
		if ours && conf && s.servers[id] == nil {
			if v := newServer(s.config, config.Server{ID: id}, s.serverExited); v.exists() {
				s.servers[id] = v
			}
		}
	}
	for id, v := range s.servers {
		i := slices.IndexFunc(file.Servers, func(line config.Server) bool { return line.ID == id })
		if v.removed = i < 0; !v.removed {
			v.line = file.Servers[i]
		} else if !v.exists() {
			delete(s.servers, id)
			continue
		}
		v.compare()
	}
}

// expect takes over the UUID of a line that is otherwise the old one. While an attached disk waits for its server, a
// person says with it which disk is the right one: clnbd cannot know that when the server has stopped during a format.
func (d *disk) expect(line config.Client) {
	s := d.snapshot()
	same := s.Client
	same.Identity = line.Identity
	if s.Backend == "" || s.Client.Identity == line.Identity || same.String() != line.String() {
		return
	}
	d.stop()
	defer d.look()
	defer d.start(d.parent)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.saved.Client.Identity = line.Identity
	if d.state != Attached && line.Identity != "" {
		d.saved.Identity = identity.Identity{UUID: line.Identity}
	}
	if err := d.saved.write(d.config.Dir); err != nil {
		d.log.Error(err)
	}
}

// outdate notes that the disk is not attached as the configuration says; "": it is.
func (d *disk) outdate(advice string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.outdated = advice
}
