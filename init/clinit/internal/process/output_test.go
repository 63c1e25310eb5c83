// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"testing"
)

// TestLateReader: the last words are kept also when a busy machine has not let the reader run in time.
func TestLateReader(t *testing.T) {
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close() // as what the command has left in the background
	l := &outputTail{pipe: from, done: make(chan struct{})}
	close(l.done)
	if _, err := to.WriteString("asking\nconnection refused\n"); err != nil {
		t.Fatal(err)
	}
	if got := l.lastLine(); got != "connection refused" {
		t.Errorf("the last words are %q", got)
	}
}
