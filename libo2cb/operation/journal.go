// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// This file keeps the kernel and the configuration file in agreement across
// failures and crashes. An operation has four phases: write the journal entry,
// take the steps, commit the file, and end the entry. An entry that is still
// there while no process holds the lock belongs to an interrupted operation.

// journalFile is the journal of an operation that changes the kernel's cluster. Like the cluster,
// it does not survive a reboot.
const journalFile = "run/o2cb/journal"

// Journal returns the journal of this boot. If the kernel does not identify the boot, all boots
// have the same journal.
func (r *Runner) Journal() (*plan.Journal, error) {
	boot, err := smallfile.ReadIfThere(r.path(smallfile.BootID))
	if err != nil {
		return nil, fmt.Errorf("read the identity of this boot: %w", err)
	}
	path := rootpath.JoinNoFollow(r.Root, journalFile)
	if err := rootpath.CheckPrefix(r.Root, path); err != nil { // a journal has several files, and knows no root
		return nil, err
	}
	return plan.NewJournal(path, boot), nil
}

// run takes the steps of a plan, then calls the operation's commit. If either fails, it undoes the steps. Every
// change of the kernel's cluster goes through it. The journal has the operation from before the first step until
// it is done or undone, so that [Runner.recover] can repair what a crash left. The caller holds the lock.
func (r *Runner) run(ctx context.Context, kernel *configfs.FS, o *Operation, p *plan.Plan) error {
	journal, err := r.Journal()
	if err != nil {
		return err
	}
	switch {
	case p.Empty() && (o.Commit != nil || kernel == nil):
		// The kernel needs no change, but the file may.
		return o.finish()
	case p.Empty():
		// The kernel is already as desired, so the records of failed and
		// interrupted operations are obsolete.
		return errors.Join(journal.ClearFailure(), journal.End())
	case kernel == nil: // the stack has just been unloaded
		return stack.ErrNotMounted
	}
	if steps := p.Offline(); len(steps) > 0 {
		return &NeedsOfflineError{Cluster: p.Have.Name, Steps: steps}
	}
	config := rootpath.Confine(r.Root, r.Config)
	if o.Commit != nil {
		// Do not change the kernel if the file that follows cannot be written.
		if err := textfile.Rehearse(config); err != nil {
			return err
		}
	}
	entry := plan.Entry{Operation: o.Name, PID: os.Getpid(), Begun: time.Now(), Plan: p}
	if o.Commit != nil {
		entry.Commit = &plan.Commit{Path: config}
	}
	if err := journal.Begin(entry); err != nil {
		return withAccessFix(err)
	}
	err = r.takeSteps(ctx, journal, kernel, p)
	if lost := journal.Lost(); lost != nil {
		r.Log.WithError(lost).Warnf("cannot record this %s, so o2cb_ctl undo cannot revert it", o.Name)
	}
	if err == nil {
		// A commit can fail after the file has its new content. The kernel then keeps the change
		// too, and the error says so.
		if err = o.finish(); err != nil && !Committed(entry) {
			err = r.rollBack(ctx, kernel, p, err)
		}
	}
	return r.end(journal, o, err)
}

// finish calls Commit, if the operation has one.
func (o *Operation) finish() error {
	if o.Commit == nil {
		return nil
	}
	return o.Commit()
}

// takeSteps applies a plan, and notes and logs its steps.
func (r *Runner) takeSteps(ctx context.Context, journal *plan.Journal, kernel *configfs.FS, p *plan.Plan) error {
	k := &kernelWithRegions{FS: kernel, runner: r}
	defer k.Close()
	if onlyAddsNodes(p) {
		// p.Have was just read under the lock. If a C program has replaced a node since then,
		// the kernel itself refuses a number, an address or a local node that is taken.
		k.known = p.Have
	}
	logger, isLogger := r.Log.(*logrus.Logger)
	verbose := !isLogger || logger.IsLevelEnabled(logrus.DebugLevel)
	return plan.Apply(ctx, k, p, func(e plan.Event) error {
		if verbose { // an entry is expensive even if it is not printed
			r.Log.WithField("phase", e.Phase).Debug(e.Step)
		}
		if err := journal.Note(e); err != nil {
			return err
		}
		return r.Observe(e)
	})
}

// rollBack undoes the steps of p, even if ctx has ended. It returns the error why, together with
// any failure of the undo.
func (r *Runner) rollBack(ctx context.Context, kernel *configfs.FS, p *plan.Plan, why error) error {
	k := &kernelWithRegions{FS: kernel, runner: r}
	defer k.Close()
	if _, err := plan.Revert(ctx, k, p.Steps); err != nil {
		return &plan.ApplyError{
			Err:     why,
			UndoErr: fmt.Errorf("the running cluster could not be restored: %w", err),
			Left:    p.Steps,
		}
	}
	return why
}

// end closes the journal entry of an operation whose result is err, and returns
// that result.
//   - If steps could not be undone, the entry stays for the next run.
//   - After any other failure, the entry is removed.
//   - After a success, the entry is kept for o2cb_ctl undo. The exception is an
//     operation that also changed a file, which undo would not change back.
//     Only its name, PID and time are recorded.
//
// After a success, a failure to update the records is only logged: the entry
// already says that the operation succeeded.
func (r *Runner) end(journal *plan.Journal, o *Operation, err error) error {
	var e *plan.ApplyError
	switch {
	case errors.As(err, &e) && e.UndoErr != nil:
		journal.Close()
		return err
	case err != nil:
		if end := journal.End(); end != nil {
			err = fmt.Errorf("%w; then: %w", err, end)
		}
		return err
	}
	if o.Commit == nil {
		err = errors.Join(journal.ClearFailure(), journal.ClearFiled(), journal.Keep())
	} else {
		// Despite its name, a plan.Failure also identifies an operation whose
		// steps are not kept.
		done := plan.Failure{Operation: o.Name, PID: os.Getpid(), Time: time.Now()}
		err = errors.Join(journal.ClearFailure(), journal.Forget(), journal.NoteFiled(done), journal.End())
	}
	if err != nil {
		r.Log.WithError(err).Debug("cannot update the record of the last operation")
	}
	return nil
}

// Failed records that an operation failed, so that undo does not revert an older one in its place.
// It returns err prefixed with the name of the operation. A failure to write the record is only
// logged: a caller without that permission could not have changed anything.
func (r *Runner) Failed(operation string, err error) error {
	if err == nil {
		return nil
	}
	journal, journalErr := r.Journal()
	if journalErr == nil {
		journalErr = journal.Fail(plan.Failure{Operation: operation, PID: os.Getpid(), Time: time.Now()})
	}
	if journalErr != nil {
		r.Log.WithError(journalErr).Debug("cannot record the failure")
	}
	return fmt.Errorf("%s: %w", operation, err)
}

// Interrupted returns an operation that was interrupted by a crash, or that could not be undone. It
// returns nil if there is none, or if the operation is still running. It needs no privilege.
func (r *Runner) Interrupted() (*plan.Interrupted, error) {
	journal, err := r.Journal()
	if err != nil {
		return nil, err
	}
	i, err := journal.Read()
	if errors.Is(err, plan.ErrUnreadable) {
		return plan.Unknown(fmt.Errorf("%w; the next change to the cluster ignores it", err)), nil
	}
	if i == nil || err != nil {
		return nil, err
	}
	if busy, err := r.UnderWay(); busy || err != nil {
		return nil, err
	}
	// The operation may have finished in the meantime.
	if i, err = journal.Read(); i == nil || err != nil || !i.AllStand() {
		return i, err
	}
	// All steps were taken. The operation is complete unless its file still
	// lacks the change.
	if i.Commit == nil || Committed(i.Entry) {
		return nil, nil
	}
	return i, nil
}

// recover repairs what an interrupted operation left, before the next one begins, and returns that
// operation. If the operation was also to change a file, and the file does not have the change, its
// steps are undone: kernel and file must agree. Any other operation needs no repair, because the
// next one can start from any state and replaces the journal entry. The caller holds the lock.
//
// It tries only once: the entry is removed even if the undo fails.
func (r *Runner) recover(ctx context.Context, kernel *configfs.FS) (*plan.Interrupted, error) {
	journal, err := r.Journal()
	if err != nil {
		return nil, err
	}
	i, err := journal.Read()
	switch {
	case errors.Is(err, plan.ErrUnreadable):
		// The journal is only a hint. The kernel shows what is there.
		r.Log.WithError(err).Warn("ignoring the unreadable record of an earlier operation")
		return nil, journal.PutAside()
	case i == nil || err != nil:
		return nil, err
	case i.Commit == nil && i.AllStand():
		return nil, nil // finished; only the journal was not closed
	// Some steps were taken, but no file has to agree with them.
	case i.Commit == nil:
		return i, nil
	// The file was saved too, so the operation is complete.
	case Committed(i.Entry):
		return nil, journal.End()
	}
	r.Log.WithField("operation", i.Operation).Debug("undoing an interrupted operation")
	k := &kernelWithRegions{FS: kernel, runner: r}
	defer k.Close()
	_, err = plan.Revert(ctx, k, i.Taken())
	if end := journal.End(); err == nil {
		err = end
	}
	if err != nil {
		return i, fmt.Errorf("%s, and cannot be undone, so the cluster stays partly changed: %w", i, err)
	}
	return i, nil
}

// Committed reports whether the operation's file already has the changes that its steps made in the
// kernel.
func Committed(entry plan.Entry) bool {
	if entry.Commit == nil {
		return false
	}
	file, _, err := conf.Load(entry.Commit.Path)
	if err != nil {
		return false
	}
	return !slices.ContainsFunc(entry.Plan.Steps, func(s plan.Step) bool { return !inFile(file.Cluster(s.Cluster), s) })
}

// inFile reports whether a cluster of the file, or nil, already has the change of a step.
func inFile(c *cluster.Cluster, s plan.Step) bool {
	switch s.Kind {
	case plan.CreateCluster:
		return c != nil
	case plan.RemoveCluster:
		return c == nil
	case plan.AddNode:
		return c != nil && c.Node(s.Node.Name) != nil
	case plan.RemoveNode:
		return c == nil || c.Node(s.Node.Name) == nil
	case plan.StartRegions:
		// The file lists all of the step's regions.
		return c != nil && len(cluster.WithoutRegions(c.Regions, s.Regions)) == len(c.Regions)-len(s.Regions)
	case plan.StopRegions:
		// The file lists none of them.
		return c == nil || len(cluster.WithoutRegions(c.Regions, s.Regions)) == len(c.Regions)
	}
	return true // the file does not have mode and timing, or they go with the cluster
}
