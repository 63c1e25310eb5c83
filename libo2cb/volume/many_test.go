// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// Find refuses a volume that has a copy on one of many slow disks,
// however long the copy takes to be read.
func TestFindCopyAmongMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMachine(t)
		data := image(t, "metaecc-512")
		f.disk("a", data)
		for i := range 10 * maxParallelReads {
			f.disk(fmt.Sprintf("b%03d", i), make([]byte, 4096))
		}
		f.disk("c", data)
		s := f.scan()
		open := s.open
		s.open = func(path string) (*Volume, error) {
			time.Sleep(findSettle * 2 / 3)
			return open(path)
		}
		v, err := s.find(t.Context(), fixtures()["metaecc-512"].UUID)
		if !errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), "dev/a") || !strings.Contains(err.Error(), "dev/c") {
			t.Errorf("find() = %+v, %v, want ErrAmbiguous", v, err)
		}
	})
}

// Thousands of disks are read in the time that this takes, and a copy among them is seen.
func TestFindAmongThousands(t *testing.T) {
	f := newFakeMachine(t)
	data := image(t, "metaecc-512")
	others := seeds.Count(200, 2000)
	for i := range others {
		f.disk(fmt.Sprintf("b%04d", i), make([]byte, 4096))
	}
	f.disk("a", data)
	uuid := fixtures()["metaecc-512"].UUID
	began := time.Now()
	if v, err := f.scan().find(t.Context(), uuid); err != nil || !strings.HasSuffix(v.Device, "dev/a") {
		t.Errorf("find() = %+v, %v", v, err)
	}
	t.Logf("found among %d disks in %v", others+1, time.Since(began))
	f.disk("c", data)
	if v, err := f.scan().find(t.Context(), uuid); !errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), "dev/a") || !strings.Contains(err.Error(), "dev/c") {
		t.Errorf("beside a copy: find() = %+v, %v, want ErrAmbiguous", v, err)
	}
	if took := time.Since(began); took > time.Minute {
		t.Errorf("both took %v", took)
	}
}
