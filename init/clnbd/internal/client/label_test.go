// SPDX-License-Identifier: Apache-2.0

package client

import (
	"net"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestDriverLabel(t *testing.T) {
	for release, want := range map[string]bool{"5.15.0-209.161.7.2.el9uek.x86_64": true, "6.17.3": true, "6.18.0": false} {
		root := t.TempDir()
		fixture.Write(t, root, map[string]string{"proc/sys/kernel/osrelease": release, "proc/version": "Linux",
			"proc/self/attr/current": "system_u:system_r:unconfined_service_t:s0"})
		if label := driverLabel(root); (label != "") != want {
			t.Errorf("%s: label %q", release, label)
		}
	}
}

func TestDialDespiteRefusedLabel(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := dialWithLabel(t.Context(), "no label", listener.Addr().(*net.TCPAddr).AddrPort(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}
