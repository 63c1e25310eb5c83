// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

func TestAddTriesAddress(t *testing.T) {
	for name, c := range map[string]struct {
		answer any
		warns  bool
	}{
		"it answers":    {[]string{}, false},
		"it is silent":  {[]string{"192.0.2.80"}, true},
		"an older node": {errors.New("unknown step"), false},
	} {
		s := newSite(t)
		s.answers["look-service"], s.answers["check-table"] = machine.ServiceFacts{}, struct{}{}
		s.answers["try-addresses alpha"] = c.answer
		s.must(s.add(server + ", address 192.0.2.80"))
		if strings.Contains(s.out.String(), "alpha cannot reach the address 192.0.2.80") != c.warns {
			t.Errorf("%s: add prints:\n%s", name, s.out.String())
		}
	}
}
