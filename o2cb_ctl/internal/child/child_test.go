// SPDX-License-Identifier: Apache-2.0

package child

import (
	"os"
	"testing"
	"time"
)

func TestCancelWithReader(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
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
