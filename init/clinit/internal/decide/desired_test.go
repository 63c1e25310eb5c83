// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestDigestsDiffer: whenever and wherever commands are typed, the acknowledgement of one passes for none of the next
// 250. A serial still ends with its node, and stays close to the time of its command.
func TestDigestsDiffer(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	now := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	var shared DesiredState
	lastUse := make(map[byte]int)
	for i := range 5000 {
		now = now.Add(100*time.Millisecond + time.Duration(random.Int64N(int64(time.Minute))))
		node := byte(random.IntN(255))
		next, _ := Next(shared, Copies{}, node, uint64(now.UnixMicro()), func(*DesiredState) {})
		if earlier, used := lastUse[next.Digest()]; used && i-earlier <= 250 {
			t.Fatalf("commands %d and %d both have the digest %d", earlier, i, next.Digest())
		}
		lead := time.UnixMicro(int64(next.Serial)).Sub(now)
		if next.Serial <= shared.Serial || byte(next.Serial) != node || lead <= 0 || lead > 65*time.Millisecond {
			t.Fatalf("node %d follows the serial %d with %d, which is %v ahead", node, shared.Serial, next.Serial, lead)
		}
		lastUse[next.Digest()] = i
		shared = next
	}
}
