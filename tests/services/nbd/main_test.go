// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func TestMain(m *testing.M) {
	lab.Main(m, map[string]func([]string) int{"write": write, "compare": compare, "stranger": stranger, "front": front, "request": request, "flaky": flaky, "occupy": occupy})
}
