// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// initBehaviour names a variable that makes a child of this test behave like a program with a careless init function.
const initBehaviour = "O2CB_TEST_INIT"

// Variables are initialized before the init functions that run the jobs.
var _ = func() bool {
	switch os.Getenv(initBehaviour) {
	case "prints":
		fmt.Println("a banner")
	case "exits":
		os.Exit(1)
	case "blocks":
		time.Sleep(time.Hour)
	}
	return true
}()

// startOn starts a heartbeat on a fake kernel, with the default Starter.
func startOn(ctx context.Context, t *testing.T, device string) error {
	r := &Runner{Root: fixture.Lay(t, fixture.Online(), fixture.Descriptors), Wait: LockWait, Log: silent.Or(nil)}
	_, err := r.StarterOr(nil).Start(ctx, heartbeat.Request{Cluster: "web", Device: device})
	return err
}

// TestJobsInAnyProgram: the jobs need nothing of o2cb_ctl, and their errors keep their types.
func TestJobsInAnyProgram(t *testing.T) {
	t.Setenv(initBehaviour, "prints")
	err := startOn(t.Context(), t, "/dev/absent")
	if e, is := errors.AsType[*heartbeat.Error](err); !is || e.Device != "/dev/absent" || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("start: %v", err)
	}
	root := fixture.Lay(t, map[string]string{"sys/class/block/.keep": "", "proc/partitions": ""}, nil)
	uuids := []string{strings.Repeat("A", 32)}
	_, want := volume.FindAll(t.Context(), root, uuids)
	_, err = FindVolumes(t.Context(), root, uuids)
	if _, is := errors.AsType[*volume.Error](err); !is || err.Error() != want.Error() {
		t.Errorf("find: got %v, want %v", err, want)
	}
}

func TestJobThatDoesNotBegin(t *testing.T) {
	t.Setenv(initBehaviour, "exits")
	if err := startOn(t.Context(), t, "/dev/absent"); !errors.Is(err, errNoBegin) {
		t.Errorf("an init function exits: %v", err)
	}
	t.Setenv(initBehaviour, "blocks")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := startOn(ctx, t, "/dev/absent"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("an init function blocks: %v", err)
	}
}

func TestErrorsArrive(t *testing.T) {
	refusal := &admission.Refusal{Found: "node 1", Fix: "renumber", Err: admission.ErrNumberTaken}
	kernel := &configfs.Error{Op: "write", Path: "dev", Err: unix.EIO}
	busy := &heartbeat.BusyError{PID: 7, Command: "mount"}
	sent := &heartbeat.Error{Op: "start", Region: "R", Err: fmt.Errorf("%w; then: %w",
		refusal, errors.Join(kernel, busy, &heartbeat.ForeignError{User: 1}, context.Canceled))}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	for ctx, ctxErr := range map[context.Context]error{t.Context(): context.Canceled, expired: context.DeadlineExceeded} {
		_, err := carry(t, lastReply(nil, sent)).outcome(ctx)
		if err.Error() != sent.Error() {
			t.Errorf("got %q, want %q", err, sent)
		}
		for _, want := range []error{admission.ErrNumberTaken, unix.EIO, ctxErr} {
			if !errors.Is(err, want) {
				t.Errorf("the error does not match %v", want)
			}
		}
		gotRefusal, _ := errors.AsType[*admission.Refusal](err)
		gotKernel, _ := errors.AsType[*configfs.Error](err)
		gotBusy, _ := errors.AsType[*heartbeat.BusyError](err)
		if gotRefusal == nil || gotRefusal.Fix != refusal.Fix || gotKernel == nil || !reflect.DeepEqual(gotBusy, busy) {
			t.Errorf("got %+v, %+v and %+v", gotRefusal, gotKernel, gotBusy)
		}
	}
}

func TestResultsArrive(t *testing.T) {
	want := []heartbeat.Result{{Volume: &volume.Volume{UUID: "R", Label: "\xff\xfebad"}, Started: true, Device: "sdb"}}
	if got, err := carry(t, lastReply(want, nil)).outcome(t.Context()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// carry returns a reply as the job's caller receives it.
func carry(t *testing.T, sent reply) (received reply) {
	text, err := json.Marshal(sent)
	fixture.Must(t, errors.Join(err, json.Unmarshal(text, &received)))
	return received
}

func TestStartEndsWithCaller(t *testing.T) {
	reader, writer, err := os.Pipe()
	fixture.Must(t, err)
	defer writer.Close()
	ctx := startRequest{}.boundToCaller(t.Context(), int(writer.Fd()))
	if global := (startRequest{All: true}).boundToCaller(t.Context(), int(writer.Fd())); global != t.Context() {
		t.Error("the start of a global heartbeat ends with its caller")
	}
	if _, err := writer.WriteString("progress"); err != nil || ctx.Err() != nil {
		t.Fatalf("with a reader: %v, %v", err, ctx.Err())
	}
	reader.Close()
	select {
	case <-ctx.Done():
	case <-time.After(time.Minute):
		t.Error("the context has outlived the reader")
	}
}
