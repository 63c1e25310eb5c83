// SPDX-License-Identifier: Apache-2.0

//go:build race

package libo2dlm

import (
	"sync/atomic"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// raceClocks show the race detector that a release comes before the lock's next grant in another Domain.
// It cannot see a flock. There are many, so that they rarely order the holders of different locks.
var raceClocks [1021]atomic.Uint32

// raceSync is called before each release, and after each grant.
func raceSync(name *lockfd.Name) {
	raceClocks[lockfd.OffsetOf(name)%lockfd.Offset(len(raceClocks))].Add(1)
}
