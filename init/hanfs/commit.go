// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/hanfs/internal/commit"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/daemon"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/program"
	"github.com/o2cb-go/o2cb/init/hanfs/internal/settings"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file runs the committer, which holds the server's replies until their changes are on the disk. The package
// works without it, so a failure of the committer never fails a start, a stop or the monitor.

// A start and a stop wait this long for the committer's child, which may wait for a stalled volume.
const (
	committerStartLimit = 30 * time.Second
	committerStopLimit  = 5 * time.Second
)

const lostChanges = "a crash can lose the last changes of clients, such as renames"

func (p *Package) committerState() commit.State { return commit.ReadState(p.run("commit.state")) }

// startCommitter replaces the committer with one for the exported directories. The caller holds the package's lock,
// and has entered its namespace.
func (p *Package) startCommitter(s *settings.Settings, dirs []string) error {
	if err := p.stopCommitter(); err != nil {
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
	cmd := commit.Command(state, s.Lease(), dirs)
	cmd.Stderr = log // it must not keep the pipes of a caller such as clbuild open
	began := time.Now()
	err = p.daemon(commit.Name).Start(cmd, func(daemon.Daemon) bool {
		return p.committerState() != commit.Starting || time.Since(began) > committerStartLimit
	})
	if p.committerState() == commit.Unsupported {
		return nil
	}
	if message := p.committerError(); message != "" {
		return errors.New(message)
	}
	return err
}

// stopCommitter ends the committer. It waits a moment for the child too, whose open directories would prevent an
// unmount. A child that hangs in a sync is left behind, because it cannot harm the next server.
func (p *Package) stopCommitter() error {
	if err := p.daemon(commit.Name).Stop(); err != nil {
		return err
	}
	if state := p.committerState(); state == commit.Holding || state == commit.Overdue {
		_ = commit.RemoveRule() // a rule that stays is harmless
	}
	if log, err := os.Open(p.run("commit.log")); err == nil {
		program.Poll(committerStopLimit, func() bool { return unix.Flock(int(log.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil })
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

// reviveCommitter starts the committer if it has ended, or if an older version has started the package. The caller
// holds the package's lock.
func (p *Package) reviveCommitter(s *settings.Settings) error {
	state := p.committerState()
	if state == commit.Unsupported || p.daemon(commit.Name).Runs() {
		return nil
	}
	cause := cmp.Or(p.committerError(), "it was stopped or killed")
	if err := p.inside(func() error { return p.startCommitter(s, p.servedDirectories(s)) }); err != nil {
		return committerFailure(err)
	}
	if state != "" {
		p.logf("%s: restarted %s: %s", p.name, commit.Name, cause)
	}
	return nil
}

func committerFailure(err error) error {
	return fmt.Errorf("%s does not start, so %s: %w", commit.Name, lostChanges, err)
}

// warnOfCommitter logs the error of startCommitter.
func (p *Package) warnOfCommitter(err error) {
	if err != nil {
		p.logf("%s: %v", p.name, committerFailure(err))
	}
}

// CommitFault says why the replies of a package that is served here do not wait for the disk, although they should.
// Otherwise it returns "". It never waits for a volume.
func (p *Package) CommitFault() string {
	switch state := p.committerState(); {
	case !p.served() || state == "" || state == commit.Unsupported:
		return ""
	case !p.daemon(commit.Name).Runs():
		return commit.Name + " does not run, so " + lostChanges
	case state != commit.Holding:
		return commit.Name + " waits for a volume, so " + lostChanges
	}
	return ""
}

// warnOfCommitFault warns if a package is served here without a committer that works.
func (p *Package) warnOfCommitFault() {
	if fault := p.CommitFault(); fault != "" {
		p.logf("%s: %s: if that lasts, type hanfs start %[1]s", p.name, fault)
	} else if p.served() && p.committerState() == "" {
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
