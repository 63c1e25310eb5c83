// SPDX-License-Identifier: Apache-2.0

package tablecmd

import "testing"

func TestIsPlain(t *testing.T) {
	for text, want := range map[string]bool{"exec sleep 1000": true, "/opt/a --port=80": true, "": false,
		"PASSWORD=a psql": false, "/usr/bin/env PASSWORD=a psql": false, "echo a | psql": false, "exec PASSWORD=a;b": false} {
		if got := (Command{Text: text}).IsPlain(); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
