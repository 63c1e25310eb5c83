// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// useLargeSectors treats the image like a device with sectors of 4 KiB.
func (f *fixture) useLargeSectors() {
	if f.disk.useDirect(page) != nil { // an old tmpfs: the kernel then does not check the alignment
		f.disk.direct, f.disk.block = true, page
	}
}

// TestRandomRequests compares the server with a slice. The requests of a round are in flight together on
// several connections. They do not overlap, but neighbours share sectors.
func TestRandomRequests(t *testing.T) {
	const size = 1 << 20
	for seed := range uint64(8) {
		cache, direct, inParts := seed&1 != 0, seed&2 != 0, seed&4 != 0
		t.Run(fmt.Sprintf("cache=%t,direct=%t,inParts=%t", cache, direct, inParts), func(t *testing.T) {
			source := rand.NewChaCha8([32]byte{byte(seed)})
			random := rand.New(source)
			f := prepare(t, image(t, size), false, cache)
			if direct {
				f.useLargeSectors()
			}
			if inParts {
				f.exhaustMemory()
			}
			clients := []*client{f.listen().attach(), f.attach(), f.attach()}
			model := make([]byte, size)
			for range seeds.Count(3, 25) {
				pending := make([]map[uint64]request, len(clients))
				for i := range pending {
					pending[i] = make(map[uint64]request)
				}
				var trimmed []request
				unit := []int{1, sector, page}[random.IntN(3)]
				at := random.IntN(size/2/unit) * unit
				for range 40 {
					length := min(random.IntN(1<<random.IntN(20))/unit*unit, size-at)
					r := request{offset: uint64(at), length: uint32(length), flags: uint16(random.IntN(2))}
					r.command = []uint16{cmdRead, cmdRead, cmdWrite, cmdWrite, cmdWrite, cmdTrim, cmdWriteZeroes, cmdFlush}[random.IntN(8)]
					var payload []byte
					switch part := model[at : at+length]; r.command {
					case cmdWrite:
						must(source.Read(part))
						payload = part
					case cmdWriteZeroes:
						r.flags |= uint16(random.IntN(2)) * cmdFlagNoHole
						clear(part)
					case cmdTrim:
						trimmed = append(trimmed, r)
					case cmdFlush:
						r.offset, r.length, length = 0, 0, 0
					}
					// The first client only reads, so that unread replies never block a long write.
					i := 1 + random.IntN(len(clients)-1)
					if r.command == cmdRead {
						i = 0
					}
					pending[i][clients[i].post(r, payload)] = r
					at += length
				}
				for i, c := range clients {
					for len(pending[i]) > 0 {
						cookie, code := c.result()
						r, known := pending[i][cookie]
						if !known || code != 0 {
							t.Fatalf("reply %d to %+v has the error %d: %+v", cookie, r, code, f.Status())
						}
						if r.command == cmdRead && !bytes.Equal(c.take(int(r.length)), model[r.offset:][:r.length]) {
							t.Fatalf("%+v returned wrong data", r)
						}
						delete(pending[i], cookie)
					}
				}
				for _, r := range trimmed { // its content is undefined
					copy(model[r.offset:], clients[0].read(r.offset, int(r.length)))
				}
				if f.content(0, size) != string(model) || must(f.disk.size()) != size {
					t.Fatal("the image differs from the model")
				}
			}
		})
	}
}
