// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredReservation(t *testing.T) {
	want := table{reserved: true, keys: map[string]uint64{
		"0b0a4e8e-4f4b-4a55-9d0e-3c1f6f0f7a11": 0xcb12340100000001,
		"7d1c2f30-91aa-4c0e-8b52-6e4d5a3b2c19": 0xcb12340200000002,
	}}
	if got, err := parse([]byte(stored.Read(t, "e525375/reservation"))); err != nil || !got.equal(want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
