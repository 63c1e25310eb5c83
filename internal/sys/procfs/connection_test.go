// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/cpu"
)

func TestConnections(t *testing.T) {
	text := `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt
   0: 0100000A:2A39 0200000A:C001 01 00000000:00000000
   1: 0100000A:2A39 0300000A:C001 05 00000000:00000000 01:00000275 00000012     0        0 4711 1
   2: B80D0120000000000000000001000000:2A39 0000000000000000FFFF00000300000A:0016 08 0
   3: rubbish
`
	if cpu.IsBigEndian { // each word of an address is in the machine's byte order
		text = strings.NewReplacer("0100000A", "0A000001", "0200000A", "0A000002", "0300000A", "0A000003",
			"B80D0120000000000000000001000000", "20010DB8000000000000000000000001", "FFFF0000", "0000FFFF").Replace(text)
	}
	path := filepath.Join(t.TempDir(), "tcp")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort
	want := []Connection{
		{at("10.0.0.1:10809"), at("10.0.0.2:49153"), 1, 0, 0},
		{at("10.0.0.1:10809"), at("10.0.0.3:49153"), 5, 18, 4711},
		{at("[2001:db8::1]:10809"), at("10.0.0.3:22"), 8, 0, 0},
	}
	if got, err := Connections(path); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if _, err := Connections(path + "6"); !os.IsNotExist(err) {
		t.Errorf("a table that is not there: %v", err)
	}
}
