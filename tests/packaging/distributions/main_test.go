// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/holder"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
)

func TestMain(m *testing.M) {
	roles := holder.Roles()
	roles[device.Role] = device.Serve
	roles["twin-server"], roles["twin-client"], roles["slow-recovery"] = twinServer, twinClient, slowRecovery
	roles["shop"] = shop
	lab.Main(m, roles)
}
