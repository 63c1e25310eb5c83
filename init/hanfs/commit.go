// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/commit"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/daemon"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/exports"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file runs the committer, which holds the server's replies until their changes are on the disk. Once it has added
// its rule, clients get no replies without it. So the monitor restarts it at once, and gives up if they wait for too long.
// A committer that cannot add the rule does not fail a start, just as a kernel without the queue does not.

// committerLimit is how long a start and a stop wait for the committer's child, which may wait for a stalled volume.
const committerLimit = 5 * time.Second

const lostChanges = "a crash can lose the last changes of clients, such as renames"

func (p *Package) committerState() commit.State { return commit.ReadState(p.run("commit.state")) }

// committerConfig describes a server that exports a table. It does not touch the volumes.
func committerConfig(s *settings.Settings, table exports.Table) commit.Config {
	config := commit.Config{Lease: s.Lease(), NFSv3: s.NFSv3, Directories: table.Directories(), Crossmnt: table.Crossmnt()}
	if table == "" { // the first release keeps none
		config.Directories = s.Directories()
	}
	// The order in a table depends on name resolution, which is no reason for a new committer.
	slices.Sort(config.Directories)
	slices.Sort(config.Crossmnt)
	for _, ip := range s.IPs() {
		if a, err := netip.ParseAddr(ip); err == nil { // no interface can have any other
			config.Addresses = append(config.Addresses, a.Unmap())
		}
	}
	return config
}

// servedConfig describes the server as it runs now.
func (p *Package) servedConfig(s *settings.Settings) commit.Config {
	table, _ := p.servedTable()
	return committerConfig(s, table)
}

// committerRuns reports whether a committer runs with this configuration. That of an older version never does.
func (p *Package) committerRuns(config commit.Config) bool {
	d := p.daemon(commit.Name)
	return d.Runs() && slices.Equal(d.Args(), config.Args())
}

// startCommitter replaces the committer, unless it runs with this configuration. The rule stays meanwhile, so no reply
// passes. The caller holds the package's lock, and has entered its namespace.
func (p *Package) startCommitter(config commit.Config) error {
	if p.committerRuns(config) {
		return nil
	}
	if err := p.daemon(commit.Name).Stop(); err != nil {
		return err
	}
	if err := os.RemoveAll(p.run("commit.log")); err != nil { // the previous child may still have it locked
		return err
	}
	state, err := commit.NewState(p.run("commit.state"))
	if err != nil {
		return err
	}
	defer state.Close()
	log, err := os.OpenFile(p.run("commit.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	// The committer and its child inherit this lock. See stopCommitter.
	if err := unix.Flock(int(log.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return &os.PathError{Op: "lock", Path: log.Name(), Err: err}
	}
	cmd := commit.Command(state, config)
	cmd.Stderr = log // it must not keep the pipes of a caller such as clbuild open
	began := time.Now()
	err = p.daemon(commit.Name).Start(cmd, func(daemon.Daemon) bool {
		state := p.committerState()
		return state == commit.Holding || state == commit.Waiting && time.Since(began) > committerLimit
	})
	if p.committerState() == commit.Unsupported {
		return nil
	}
	if message := p.committerError(); message != "" {
		return errors.New(message)
	}
	return err
}

// stopCommitter ends the committer of a server that has stopped. It waits a moment for the child too, whose open
// directories would prevent an unmount. A child that hangs in a sync is left behind, because it cannot harm the next server.
func (p *Package) stopCommitter() error {
	if err := p.daemon(commit.Name).Stop(); err != nil {
		return err
	}
	if state := p.committerState(); state != "" && state != commit.Unsupported {
		_ = commit.Remove() // a rule that stays affects only the package's addresses, and the next start replaces it
	}
	if log, err := os.Open(p.run("commit.log")); err == nil {
		program.Poll(committerLimit, func() bool { return unix.Flock(int(log.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil })
		log.Close()
	}
	return os.RemoveAll(p.run("commit.log"))
}

// committerError returns the first line that the committer has printed, or "".
func (p *Package) committerError() string {
	text, _ := smallfile.Read(p.run("commit.log"))
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// needsCommitter reports whether the committer has ended, or an older version has started the package.
func (p *Package) needsCommitter(s *settings.Settings) bool {
	return p.committerState() != commit.Unsupported && !p.committerRuns(p.servedConfig(s))
}

// reviveCommitter starts the committer if the package needs one. The caller holds the package's lock.
func (p *Package) reviveCommitter(s *settings.Settings) error {
	if !p.needsCommitter(s) {
		return nil
	}
	ended := p.committerState() != "" && !p.daemon(commit.Name).Runs()
	cause := cmp.Or(p.committerError(), "it was stopped or killed")
	if err := p.inside(func() error { return p.startCommitter(p.servedConfig(s)) }); err != nil {
		return p.committerFailure(err)
	}
	if ended {
		p.logf("%s: restarted %s: %s", p.name, commit.Name, cause)
	}
	return nil
}

// maxWait is the number of seconds for which all replies may wait before the monitor counts that as a fault. It is long,
// because a sync beside a busy local writer is slow, and would be as slow on another node.
const maxWait = 240

// watchCommitter restarts the committer until ctx ends, also while the monitor's checks wait for a volume. It returns a
// function that fails while the replies have waited for too long. stopped is the result of watchForStop.
func (p *Package) watchCommitter(ctx context.Context, s *settings.Settings, stopped func() bool) (health func() error) {
	var waited atomic.Int64 // it counts rounds, so a pause of the machine adds nothing
	go func() {
		var failures errorlog.Filter
		pause := 0 // the rounds until the next attempt, for a committer that keeps failing
		for patience.Sleep(ctx, time.Second) == nil {
			maintenance := smallfile.Exists(p.run("maintenance"))
			if maintenance || p.clientsWait() == nil {
				waited.Store(0)
			} else {
				waited.Add(1)
			}
			pause--
			if maintenance || pause > 0 || !p.needsCommitter(s) {
				continue
			}
			held, err := lock(p.lockFile(), 0)
			if err != nil {
				continue // a start or a stop is under way
			}
			if !stopped() {
				failures.Report(p.logf, p.name, p.reviveCommitter(s))
			}
			held.Close()
			pause = 5
		}
	}()
	return func() error {
		if waited.Load() < maxWait {
			return nil
		}
		return fmt.Errorf("the NFS server %w, because %s has finished no sync for %d minutes", errNoAnswer, commit.Name, maxWait/60)
	}
}

func (p *Package) committerFailure(err error) error {
	if p.committerState().HasRule() {
		return fmt.Errorf("%s does not start, so the clients wait: %w", commit.Name, err)
	}
	return fmt.Errorf("%s does not start, so %s: %w", commit.Name, lostChanges, err)
}

// warnOfCommitter logs the error of startCommitter.
func (p *Package) warnOfCommitter(err error) {
	if err != nil {
		p.logf("%s: %v", p.name, p.committerFailure(err))
	}
}

// clientsWait returns why the server's replies do not reach the clients now, or nil. It never waits for a volume.
func (p *Package) clientsWait() error {
	switch state := p.committerState(); {
	case !state.HasRule():
		return nil
	case !p.daemon(commit.Name).Runs():
		return errors.New(commit.Name + " does not run, so the clients wait")
	case state == commit.Waiting:
		return errors.New("the clients wait until a slow or failed disk has stored their changes")
	}
	return nil
}

// CommitFault says why the clients of a package that is served here get no replies, or get them before their changes are
// on the disk. Otherwise it returns "". It never waits for a volume.
func (p *Package) CommitFault() string {
	switch state, wait := p.committerState(), p.clientsWait(); {
	case !p.served() || state == "" || state == commit.Unsupported:
		return ""
	case wait != nil:
		return wait.Error()
	case state != commit.Holding:
		return commit.Name + " holds no replies, so " + lostChanges
	}
	return ""
}

// warnOfCommitFault warns if a package is served here without a committer that works. It never waits for a volume.
func (p *Package) warnOfCommitFault() {
	active, err := p.servedSettings()
	switch fault := p.CommitFault(); {
	case fault != "" && p.committerState() == commit.Waiting && p.daemon(commit.Name).Runs():
		p.logf("%s: %s: if that lasts, repair the disk, or move the package to another node", p.name, fault)
	case fault != "":
		p.logf("%s: %s: if that lasts, type hanfs start %[1]s", p.name, fault)
	case err == nil && p.needsCommitter(active):
		p.logf("%s: an older version has started the package, so %s: type hanfs start %[1]s, which interrupts no client", p.name, lostChanges)
	}
}

// printKernelLimit says if this kernel cannot run a committer. That is no warning, because the package's settings
// cannot change it. Only root can ask the kernel.
func (p *Package) printKernelLimit() error {
	unsupported := p.committerState() == commit.Unsupported
	if !unsupported && os.Geteuid() == 0 {
		unsupported = errors.Is(commit.Probe(), commit.ErrUnsupported)
	}
	if !unsupported {
		return nil
	}
	_, err := fmt.Fprintf(p.out, "%s: this kernel cannot hold replies until their changes are on the disk, so %s; see POWER CUTS in hanfs(8)\n",
		p.name, lostChanges)
	return err
}
