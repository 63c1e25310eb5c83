// SPDX-License-Identifier: Apache-2.0

package news

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
)

// A reader gets every notification, or is told that it has missed some. It misses none that the note can hold.
func TestNoRingIsLost(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	note := extend("", []string{"first"})
	for round := range 2000 {
		was, foreign := note, false
		var want []Topic
		for range random.IntN(6) {
			if random.IntN(20) == 0 { // an older daemon notifies, or the note is lost
				note, foreign = []string{fmt.Sprint("older", round), ""}[random.IntN(2)], true
			}
			names := make([]string, 1+random.IntN(8))
			for i := range names {
				names[i] = fmt.Sprint("group", random.IntN(200))
				want = slices.Insert(want, 0, TopicOf(names[i]))
			}
			note = extend(note, names)
		}
		got, missed := between(was, note)
		if missed != (foreign || len(want) > maxTopics) || !missed && !slices.Equal(got, want) {
			t.Fatalf("round %d: got %v, missed %t; want %v, foreign %t", round, got, missed, want, foreign)
		}
	}
}

func TestOlderRing(t *testing.T) {
	for _, now := range []string{"dh2k1x9a0b3c", ""} {
		if _, missed := between(extend("", []string{"web"}), now); !missed {
			t.Errorf("the note %q is not taken for a missed ring", now)
		}
	}
}

// Whatever the note holds, a notification changes it and is read.
func FuzzExtend(f *testing.F) {
	f.Add("", "web")
	f.Add("dh2k1x9a0b3c", "web")
	f.Add("\x01\xff\xff\xff\xff\xff\xff\xff\xffabc", "db")
	f.Fuzz(func(t *testing.T, note, name string) {
		next := extend(note, []string{name})
		topics, missed := between(note, next)
		if len(next) > board.MaxNote || !missed && !slices.Equal(topics, []Topic{TopicOf(name)}) {
			t.Errorf("%q becomes %q, which is read as %v", note, next, topics)
		}
	})
}
