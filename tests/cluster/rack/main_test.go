// SPDX-License-Identifier: Apache-2.0

package rack

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }
