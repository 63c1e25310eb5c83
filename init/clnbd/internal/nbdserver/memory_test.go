// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// exhaustMemory leaves each connection only its reserve.
func (f *fixture) exhaustMemory() {
	var others account
	f.budget.release(&others, 0, -maxMemory)
	f.t.Cleanup(func() { f.budget.release(&others, 0, maxMemory) })
}

func TestBudget(t *testing.T) {
	b := &New(Config{}).budget
	var greedy, second, large, many account
	for _, step := range []struct {
		account *account
		n, want int
	}{{&greedy, maxPayload, maxPayload}, {&greedy, maxPayload, maxPayload}, {&second, maxPayload, maxPayload}, {&large, maxPayload, chunk}} {
		if got, _ := b.acquire(step.account, step.n, true); got != step.want {
			t.Errorf("got %d bytes, want %d", got, step.want)
		}
	}
	for range maxRequests {
		b.acquire(&many, 0, true)
	}
	results := make(chan bool)
	for a, n := range map[*account]int{&greedy: page, &large: maxPayload, &many: 0} {
		go func() { _, ok := b.acquire(a, n, true); results <- ok }()
		select {
		case <-results:
			t.Fatalf("a request of %d bytes exceeds the limits", n)
		case <-time.After(10 * time.Millisecond):
		}
	}
	if b.release(&second, 1, cost(maxPayload)); !receive(t, results) {
		t.Error("freed memory is not used")
	}
	for _, a := range []*account{&greedy, &many} {
		if b.close(a); receive(t, results) {
			t.Error("a closed connection gets memory")
		}
	}
}

// Other machines take no replies, or stop within a write. A node's large requests and its heartbeat still run.
func TestStalledClientsStallOnlyThemselves(t *testing.T) {
	const size = 4 << 20
	f := prepare(t, image(t, maxPayload), false, false).listen()
	usedUp := func() bool {
		f.budget.mu.Lock()
		defer f.budget.mu.Unlock()
		return maxForReads-f.budget.used < cost(size)
	}
	for i := 0; i < 8 || !usedUp(); i++ {
		deaf := f.attachFrom(fmt.Sprint("127.0.0.", 10+i))
		must(deaf.Write(bytes.Repeat(encodeRequest(request{command: cmdRead, length: size}, nil), maxRequests)))
		deaf.result()
	}
	f.exhaustMemory() // also the part that only writes get
	f.attachFrom("127.0.0.2").post(request{command: cmdWrite, length: maxPayload}, bytes.Repeat([]byte("?"), chunk+1))
	until(t, "a part of the stalled write has arrived", func() bool { return f.content(chunk-1, 1) == "?" })
	node, data := f.attach(), strings.Repeat("0123456789", size)[:size-1]
	node.post(writing(0, data))
	node.post(writing(size, "heartbeat"))
	for range 2 {
		if _, code := node.result(); code != 0 {
			t.Errorf("error %d", code)
		}
	}
	if node.read(0, size+9) != data+"\x00heartbeat" {
		t.Error("wrong data")
	}
}

func TestClientThatTakesNoRepliesIsClosed(t *testing.T) {
	f := prepare(t, image(t, maxPayload), false, false)
	f.silenceTimeout = time.Second
	deaf := f.listen().attach()
	must(deaf.Write(bytes.Repeat(encodeRequest(request{command: cmdRead, length: maxPayload}, nil), 8)))
	deaf.result()
	until(t, "the connection ends", func() bool { return f.Status().Connections == 0 })
}

func TestErrorsOfRequestsInParts(t *testing.T) {
	const size = 3 * chunk
	path, data := image(t, size), strings.Repeat("x", size)
	f := prepare(t, path, false, false)
	f.exhaustMemory()
	var allowed atomic.Int32
	f.config.Gate = funcGate{begin: func(netip.Addr) bool { return allowed.Add(-1) >= 0 }}.open
	syncs := f.holdSyncs()
	c, other := f.listen().attach(), f.attachFrom("127.0.0.2")
	c.write(errNoSpace, 1, data)

	allowed.Store(1)
	if c.write(errPerm, 0, data); f.content(chunk-1, 2) != "x\x00" {
		t.Error("the gate has not stopped the second part")
	}

	allowed.Store(100)
	c.post(request{command: cmdWrite, length: size}, bytes.Repeat([]byte("y"), chunk))
	until(t, "the first part is in the page cache", func() bool { return f.content(chunk-1, 1) == "y" })
	other.post(writing(size-1, "z"))
	receive(t, syncs) <- syscall.EIO
	other.result()
	must(c.Write([]byte(data[chunk:])))
	for range 2 {
		receive(t, syncs) <- nil
	}
	if _, code := c.result(); code != errIO {
		t.Errorf("error %d, although a sync of the first part has failed", code)
	}

	if err := os.Truncate(path, size-1); err != nil {
		t.Fatal(err)
	}
	c.expect(errIO, request{command: cmdRead, length: size}, nil)
	c.read(0, 1)
}

// Writes in parts run one at a time, each with its own sync, and a heartbeat waits behind them.
func TestReadersLeaveMemoryToWrites(t *testing.T) {
	var b budget
	for granted := 0; granted != chunk; {
		granted, _ = b.acquire(new(account), 1<<20, true)
	}
	var writer account
	for range 16 {
		if granted, _ := b.acquire(&writer, 1<<20, false); granted != 1<<20 {
			t.Fatalf("a write has got %d bytes", granted)
		}
	}
}
