// SPDX-License-Identifier: Apache-2.0

package rootport

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sirupsen/logrus/hooks/test"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func expect(t *testing.T, r *Rule, client string, accepted bool) {
	t.Helper()
	if err := r.Check(netip.MustParseAddrPort(client)); (err == nil) != accepted {
		t.Errorf("%s: got %v, want accepted: %t", client, err, accepted)
	}
}

func TestRule(t *testing.T) {
	for _, host := range []string{"192.0.2.1", "[fd00::1]"} {
		dir := filepath.Join(t.TempDir(), "clnbd/data.clients")
		address := netip.MustParseAddr(strings.Trim(host, "[]"))
		r := Open("data", dir, silent.Or(nil))
		expect(t, r, host+":1024", true)
		expect(t, r, host+":1023", true)
		expect(t, r, host+":1024", false)
		expect(t, r, "192.0.2.2:1024", true)
		r.Close()

		r = Open("data", dir, silent.Or(nil))
		expect(t, r, host+":1024", false)
		if said := r.Refusals(); !strings.HasSuffix(said, "clnbd admit data "+address.String()) {
			t.Errorf("after a refusal: %q", said)
		}
		file, err := Admit(dir, address)
		fixture.Must(t, err)
		if said := r.Refusals(); said != "" {
			t.Errorf("after Admit: %q", said)
		}
		expect(t, r, host+":1023", true)
		expect(t, r, host+":1024", true)
		fixture.Must(t, os.Remove(file))
		expect(t, r, host+":1024", false)
	}
}

// TestUnusableFolder: the rule holds in memory, and the log has both errors.
func TestUnusableFolder(t *testing.T) {
	log, hook := test.NewNullLogger()
	r := Open("data", "/dev/null/data.clients", log)
	expect(t, r, "192.0.2.1:700", true)
	expect(t, r, "192.0.2.1:40000", false)
	r.Close()
	if len(hook.AllEntries()) != 2 {
		t.Errorf("log: %v", hook.AllEntries())
	}
}
