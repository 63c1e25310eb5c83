// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/holder"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func TestMain(m *testing.M) {
	roles := holder.Roles()
	roles["resolver"] = resolver
	roles["flush-rules"] = flushRules
	lab.Main(m, roles)
}
