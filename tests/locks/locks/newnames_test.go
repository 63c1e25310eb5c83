// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// newNames DISK DURATION keeps making first requests, at random levels. It removes each lock after its use. One
// name changes with the clock, and the other protects the counter. It prints how often it has added to the counter.
func newNames(d *libo2dlm.Domain, args []string) error {
	disk, err := openCounter(args[0])
	if err != nil {
		return err
	}
	defer disk.disk.Close()
	duration, err := time.ParseDuration(args[1])
	if err != nil {
		return err
	}
	m := &mixer{disk: disk}
	take := func(name string, use func(h *libo2dlm.Hold, level libo2dlm.Level) error) error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		level := []libo2dlm.Level{libo2dlm.Shared, libo2dlm.Exclusive}[rand.IntN(2)]
		h, err := d.Lock(ctx, name, level)
		if err != nil {
			return err
		}
		return use(h, level)
	}
	rounds := 0
	for end := time.Now().Add(duration); time.Now().Before(end) && err == nil; rounds++ {
		const period = 100 * time.Millisecond
		err = take(fmt.Sprint(time.Now().Truncate(period).UnixMilli()), func(h *libo2dlm.Hold, _ libo2dlm.Level) error { return h.ReleaseAndDrop() })
		if err == nil && rounds%4 == 0 {
			err = take("dropped", func(h *libo2dlm.Hold, level libo2dlm.Level) error {
				return errors.Join(m.use(0, level), h.ReleaseAndDrop())
			})
		}
		time.Sleep(rand.N(5 * time.Millisecond))
	}
	fmt.Println("rounds", rounds, "added", m.added.Load())
	return err
}

// TestNewNames has first requests meet readers and writers of other nodes. No lock may hang.
func TestNewNames(t *testing.T) {
	duration := "15s"
	if rig.Soaking() {
		duration = "2m"
	}
	c := boot(t)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	var running []*lab.Process
	for _, n := range c.Nodes() {
		for range 3 {
			running = append(running, n.StartSelf("newnames", c.Disk(1), duration))
		}
	}
	sum := 0
	for _, p := range running {
		good(t, p)
		var rounds, added int
		if _, err := fmt.Sscanf(p.Stdout(), "rounds %d added %d", &rounds, &added); err != nil {
			t.Fatalf("%v in %q", err, p.Stdout())
		}
		t.Log(p.Stdout())
		sum += added
	}
	if got := mixedSum(t, c); got != sum {
		t.Errorf("the sum is %d, want %d", got, sum)
	}
}
