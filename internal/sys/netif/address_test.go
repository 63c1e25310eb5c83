// SPDX-License-Identifier: Apache-2.0

package netif

import (
	"fmt"
	"net"
	"testing"
)

func TestAgreesWithPackageNet(t *testing.T) {
	all, err := ByIndex()
	if err != nil {
		t.Fatal(err)
	}
	loopback, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	if want, err := loopback.Addrs(); err != nil || fmt.Sprint(all[loopback.Index]) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v (%v)", all[loopback.Index], want, err)
	}
}
