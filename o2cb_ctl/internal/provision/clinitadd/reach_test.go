// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

func TestURLPorts(t *testing.T) {
	table, findings := cltab.Parse("cltab", `web:a:run,:respawn:true
other:a:run,:respawn:true
:::check:web=http://192.0.2.80/
:::check:web=http://192.0.2.80:80/again
:::check:web=--interval=5s HTTPS://ann:secret@[2001:DB8::80]/
:::check:web="http://192.0.2.80:8080/"
:::check:web=http://localhost:81/
:::check:web=tcp:192.0.2.80:3306
:::check:other=http://192.0.2.80:82/
`)
	if err := findings.Err(); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(urlPorts(table, "web")), "[192.0.2.80:80 [2001:db8::80]:443 192.0.2.80:8080]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
