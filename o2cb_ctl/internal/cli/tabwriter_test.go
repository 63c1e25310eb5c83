// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"slices"
	"testing"
)

// writeLog records each call of Write.
type writeLog []string

func (w *writeLog) Write(text []byte) (int, error) {
	*w = append(*w, string(text))
	return len(text), nil
}

func TestTabWriterWritesOnce(t *testing.T) {
	var writes writeLog
	table := NewTabWriter(&writes)
	fmt.Fprint(table, "NODE\tSTATE\nalpha\tup\n\nb\tdown\n")
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	if want := []string{"NODE   STATE\nalpha  up\n\nb  down\n"}; !slices.Equal(writes, want) {
		t.Errorf("writes %q, want %q", writes, want)
	}
}
