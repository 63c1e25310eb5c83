// SPDX-License-Identifier: Apache-2.0

package server

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
)

func TestText(t *testing.T) {
	f, findings := config.Parse("clnbd.conf", `server data 10809 "/srv/a disk" --allow 192.0.2.1,198.51.100.0/24
server six 10810 /dev/vg/six --allow 2001:db8::1 --read-only
server here 10811 /srv/x --allow 192.0.2.1 --listen 192.0.2.9,2001:db8::9 --cache
`)
	if len(findings) > 0 {
		t.Fatal(findings)
	}
	const want = `# Written by clnbd, see clnbd.conf(5).
[generic]
port = 10809
listenaddr = 0.0.0.0
allowlist = true
[data]
exportname = /srv/a disk
virtstyle = none
authfile = /run/allow
flush = true
fua = true
sync = true
readonly = false
prerun = true <'/run/allow'
`
	if got := Text(f.Servers[0], "/run/allow"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for i, sync := range []string{"sync = true", "sync = true", "sync = false"} {
		if got := Text(f.Servers[i], "/run/allow"); !strings.Contains(got, "\n"+sync+"\n") {
			t.Errorf("%s: no %q in\n%s", f.Servers[i].ID, sync, got)
		}
	}
	// nbd-server's file has a meaning for these characters.
	odd := config.Server{ID: "odd", Port: 1, Resource: `/srv/100%s\new.img`}
	if got := Text(odd, "/run/allow"); !strings.Contains(got, "\nexportname = /srv/100%s\\\\new.img\n") || Resource(got) != odd.Resource {
		t.Errorf("%s in\n%s", odd.Resource, got)
	}
	// nbd-server then refuses clients without TLS.
	safe := config.Server{ID: "safe", Port: 1, Resource: "/srv/x", TLS: "/run/key"}
	if got := Text(safe, "/run/allow"); !strings.Contains(got, "\nforce_tls = true\ncertfile = /run/key\nkeyfile = /run/key\ncacertfile = /run/key\ntlsprio = ") || strings.Index(got, "[safe]") < strings.Index(got, "tlsprio") {
		t.Errorf("with TLS:\n%s", got)
	}
	if got := Clients(f.Servers[0]); got != "192.0.2.1\n198.51.100.0/24\n" {
		t.Errorf("clients %q", got)
	}
	if got := Clients(f.Servers[2]); got != "::ffff:192.0.2.1\n" {
		t.Errorf("clients on an IPv6 socket: %q", got)
	}
	if got := listen(f.Servers[1]); got != "::, 0.0.0.0" {
		t.Errorf("for clients with IPv6: %s", got)
	}
	if got := listen(f.Servers[2]); got != "192.0.2.9, 2001:db8::9" {
		t.Errorf("with addresses: %s", got)
	}
}
