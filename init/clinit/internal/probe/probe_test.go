// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// TestRun: an answer is what tells that a server works, whatever its certificate and its port.
func TestRun(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "http://192.0.2.1/", http.StatusFound)
		case "/percent":
			w.Header().Set("Location", "/100%")
			w.WriteHeader(http.StatusFound)
		case "/broken":
			http.Error(w, "no database", http.StatusInternalServerError)
		}
	})
	plain, secret, gone := httptest.NewServer(handler), httptest.NewTLSServer(handler), fixture.ReservePort(t).String()
	defer plain.Close()
	defer secret.Close()
	withTLS := func(config *tls.Config) string {
		s := httptest.NewUnstartedServer(handler)
		s.TLS = config
		s.StartTLS()
		t.Cleanup(s.Close)
		return s.URL
	}
	oldVersion := withTLS(&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10})
	oldCipher := withTLS(&tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256}})
	for _, c := range []struct{ kind, address, want string }{
		{"http", plain.URL, ""}, {"http", plain.URL + "/moved", ""}, {"http", secret.URL, ""}, {"http", plain.URL + "/broken", "500 Internal Server Error"},
		{"http", plain.URL + "/percent", ""}, {"http", oldVersion, ""}, {"http", oldCipher, ""},
		{"http", "http://" + gone, "connection refused"}, {"tcp", plain.Listener.Addr().String(), ""}, {"tcp", gone, "connection refused"},
	} {
		err := Run(t.Context(), c.kind, c.address)
		if err == nil != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: %v, want %q", c.kind, c.address, err, c.want)
		}
	}
}

// TestLoopback: tcp:PORT finds a server on either loopback address. Other hosts have one address.
func TestLoopback(t *testing.T) {
	for _, c := range []struct {
		address, server string
		passes          bool
	}{{"127.0.0.1:80", "127.0.0.1:80", true}, {"127.0.0.1:80", "[::1]:80", true}, {"127.0.0.1:80", "[::1]:81", false}, {"db:80", "[::1]:80", false}} {
		err := probeTCP(c.address, func(_, address string) (net.Conn, error) {
			if address != c.server {
				return nil, net.UnknownNetworkError(address)
			}
			conn, _ := net.Pipe()
			return conn, nil
		})
		if err == nil != c.passes || err != nil && !strings.Contains(err.Error(), c.address) {
			t.Errorf("%s with a server on %s: %v", c.address, c.server, err)
		}
	}
}

// A check that is canceled leaves no connection in the daemon, even during a handshake.
func TestCancel(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	for _, scheme := range []string{"http://", "https://"} {
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error)
		go func() { result <- Run(ctx, "http", scheme+server.Addr().String()) }()
		conn, err := server.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = conn.Read(make([]byte, 1))
		cancel()
		if _, err := io.ReadAll(conn); err != nil || <-result == nil {
			t.Errorf("%s: the connection stays open, or the check passes: %v", scheme, err)
		}
	}
}

// A server on an address of this machine sees the check come from the loopback address.
func TestSource(t *testing.T) {
	all, _ := net.InterfaceAddrs()
	at := slices.IndexFunc(all, func(a net.Addr) bool { return a.(*net.IPNet).IP.IsGlobalUnicast() })
	if at < 0 {
		t.Skip("this machine has no network address")
	}
	server, err := net.ListenTCP("tcp", &net.TCPAddr{IP: all[at].(*net.IPNet).IP})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	for range 10 { // a busy machine can exceed loopbackTimeout
		if err := Run(t.Context(), "tcp", server.Addr().String()); err != nil {
			t.Fatal(err)
		}
		conn, err := server.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if conn.RemoteAddr().(*net.TCPAddr).IP.IsLoopback() {
			return
		}
	}
	t.Error("no check came from the loopback address")
}
