// SPDX-License-Identifier: Apache-2.0

package reexec

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"golang.org/x/sys/unix"
)

// TestFailureArrives: the other process reads the message and can ask for its causes.
func TestFailureArrives(t *testing.T) {
	errFull := errors.New("full")
	kinds := []error{fs.ErrClosed, errFull}
	why := fmt.Errorf("find: %w; %w", errFull, unix.ETIMEDOUT)
	text, err := json.Marshal(Describe(why, kinds...))
	if err != nil {
		t.Fatal(err)
	}
	var back Failure
	if err := json.Unmarshal(text, &back); err != nil {
		t.Fatal(err)
	}
	got := back.Err(kinds...)
	if got == nil || got.Error() != why.Error() {
		t.Fatalf("error %v, want %v", got, why)
	}
	for target, want := range map[error]bool{errFull: true, unix.ETIMEDOUT: true, fs.ErrClosed: false, unix.EIO: false} {
		if errors.Is(got, target) != want {
			t.Errorf("the error is %v: %t, want %t", target, !want, want)
		}
	}
	if err := Describe(nil, kinds...).Err(kinds...); err != nil {
		t.Errorf("no error arrives as %v", err)
	}
}
