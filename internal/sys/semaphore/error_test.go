// SPDX-License-Identifier: Apache-2.0

package semaphore

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A limit on semaphores is named with its knob, and not in the words of a full disk.
func TestErrorsNameTheLimit(t *testing.T) {
	for _, tt := range []struct {
		call  string
		errno unix.Errno
		says  string
	}{
		{"semget", unix.ENOSPC, "kernel.sem"},
		{"semget", unix.ENOMEM, "MemoryMax="},
		{"semctl", unix.EACCES, "as root"},
		{"semop", unix.ERANGE, "32767"},
		{"semop", unix.EIDRM, "run the command again"},
		{"semget", unix.ENOSYS, "Linux 5.1"}, // ppc64le, s390x and 386 had one call for all
	} {
		err := failed(tt.call, tt.errno)
		if !errors.Is(err, tt.errno) || !strings.Contains(err.Error(), tt.says) || !strings.HasPrefix(err.Error(), tt.call+": ") {
			t.Errorf("%v: %q, want %q", tt.errno, err, tt.says)
		}
		if strings.Contains(err.Error(), "no space left on device") {
			t.Errorf("%q speaks of a disk", err)
		}
	}
	if got := noSets([]string{"250", "32000", "32", "0"}); !strings.Contains(got, `sysctl -w kernel.sem="250 1024000000 32 32000"`) {
		t.Errorf("the command does not raise the limit: %s", got)
	}
}
