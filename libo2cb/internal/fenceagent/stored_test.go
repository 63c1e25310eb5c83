// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"maps"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

func TestStoredFile(t *testing.T) {
	d, err := parse("beta", stored.Read(t, "e525375/fence-file"))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"ip": "192.0.2.200", "username": "fence@pve", "password": "secret", "plug": "101"}
	if d.Agent != "fence_pve" || !maps.Equal(d.values(), want) {
		t.Errorf("got %s with %v", d.Agent, d.values())
	}
}
