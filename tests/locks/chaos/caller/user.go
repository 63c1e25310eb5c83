// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

const (
	sectorSize = 512
	registers  = 1000 // sectors of each domain
	fixedNames = 2

	newPrefix, onceName, rawName = "new", "once", "raw"
)

// resource is a lock or a lease, and the sector that it protects.
type resource struct {
	name     string
	register int
}

var leader, pool = resource{"leader", fixedNames}, resource{"pool", fixedNames + 1}

func fixedName(i int) resource { return resource{libo2dlm.Name(fmt.Sprint("fixed/", i)), i} }

// newName changes each second, on all nodes at about the same time.
func newName() resource {
	now, first := int(time.Now().Unix()), pool.register+1
	return resource{fmt.Sprint(newPrefix, now), first + now%(registers-first)}
}

// user is a goroutine that makes calls.
type user struct {
	*member
	*session // of the current step
	sector   []byte
}

func newUser(m *member) *user {
	aligned := must(unix.Mmap(-1, 0, sectorSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS))
	return &user{member: m, sector: aligned}
}

// work checks that no other holder writes the resource's sector during this hold. Most holds are too short for that.
func (u *user) work(r resource, level libo2dlm.Level) {
	if !u.options.SingleNode {
		u.holds.Add(1)
	}
	if !oneIn(3) {
		return
	}
	at := int64(u.firstRegister+r.register) * sectorSize
	if level == libo2dlm.Exclusive {
		binary.LittleEndian.PutUint64(u.sector, rand.Uint64())
		must(u.disk.WriteAt(u.sector, at))
	} else {
		must(u.disk.ReadAt(u.sector, at))
	}
	stamp := binary.LittleEndian.Uint64(u.sector)
	time.Sleep(rand.N(2 * time.Millisecond))
	if oneIn(16) { // only a hold that lasts raises its flag
		time.Sleep(rand.N(200 * time.Millisecond))
	}
	must(u.disk.ReadAt(u.sector, at))
	if binary.LittleEndian.Uint64(u.sector) != stamp {
		u.wrong("%s of %s had a writer while this process held it %v", r.name, u.domain, level)
	}
}
