// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"context"
	"encoding/json"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/http"
	"net/http/httptest"
	netmail "net/mail"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// awkward returns a message about a service whose output means something in headers, chats and shells.
func awkward() message {
	c := verdict.Cluster{Verdict: verdict.Down, Problems: []verdict.Problem{{Result: doctor.Result{
		Found: "wéb: \"x\"\r\nBcc: b@example.org\x00\x1b $(echo no) <!channel> ``` " + strings.Repeat("é", 2000), Fix: "clinit clear wéb"}}}}
	c.Cluster = &libo2cb.ClusterStatus{Name: "shop", Nodes: []libo2cb.NodeStatus{{Name: "alpha", Local: true}}}
	return compose(c, &state{}, time.Unix(1e9, 0))
}

func TestMail(t *testing.T) {
	m := awkward()
	text, _ := io.ReadAll(mail([]string{"a@example.org", "c@example.org"}, m))
	for line := range strings.Lines(string(text)) {
		if len(line) > 100 || strings.ContainsFunc(line, func(r rune) bool { return r > '~' || r < ' ' && r != '\n' }) {
			t.Errorf("the line %q is not plain", line)
		}
	}
	got, err := netmail.ReadMessage(strings.NewReader(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	subject, _ := new(mime.WordDecoder).DecodeHeader(got.Header.Get("Subject"))
	body, _ := io.ReadAll(quotedprintable.NewReader(got.Body))
	to, _ := got.Header.AddressList("To")
	date, _ := got.Header.Date()
	if subject != m.Subject || string(body) != m.Text || len(to) != 2 || !date.Equal(m.Time) || len(got.Header) != 7 {
		t.Errorf("got\n%s\nfor %+v", text, m)
	}
	if !strings.HasPrefix(subject, "cluster shop is down: wéb") || !strings.Contains(m.Text, "fix: clinit clear wéb") {
		t.Errorf("%+v", m)
	}
}

func TestWebhook(t *testing.T) {
	received := make(chan message, 9)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m message
		if _, password, _ := r.BasicAuth(); r.URL.Path == "/secret/moved" {
			http.Redirect(w, r, "/secret", http.StatusTemporaryRedirect)
		} else if password != "secret" || r.Header.Get("Content-Type") != "application/json" || json.NewDecoder(r.Body).Decode(&m) != nil {
			http.Error(w, "cannot POST "+r.URL.Path, http.StatusForbidden)
		} else {
			received <- m
		}
	}))
	defer server.Close()
	withPassword := strings.Replace(server.URL, "//", "//me:secret@", 1)
	fails := func(url, want string) {
		t.Helper()
		if err := withOutput(deliver(t.Context(), url, awkward())); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %s", url, err, want)
		}
	}
	fails(server.URL+"/secret", "status 403 Forbidden: cannot POST /...")
	fails(withPassword+"/secret/moved", "status 307")
	fails(strings.Replace(withPassword, "http", "https", 1)+"/secret", "tls")
	if err := deliver(t.Context(), withPassword+"/secret", awkward()); err != nil || len(received) != 1 {
		t.Fatal(err, len(received))
	}
	m := <-received
	if strings.Contains(m.Text, "<") || strings.Count(m.Text, "```") != 2 || m.Problems[0].Found != awkward().Problems[0].Found || m.Sender != "alpha" {
		t.Errorf("%+v", m)
	}
}

func TestCommand(t *testing.T) {
	command := func(script string) string {
		path := filepath.Join(t.TempDir(), "page")
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	m, saves := awkward(), command(`{ printf '%s\n' "$# $O2CB_CLUSTER $O2CB_SENDER $O2CB_VERDICT $O2CB_SUBJECT"; cat; } >"$0.got"`)
	err := deliver(t.Context(), saves, m)
	if got, _ := os.ReadFile(saves + ".got"); err != nil || string(got) != "0 shop alpha down "+m.Subject+"\n"+m.Text {
		t.Errorf("got %q, %v", got, err)
	}
	fails := command("echo no modem >&2; exit 3")
	if err := deliver(t.Context(), fails, m); err == nil || err.Error() != fails+": exit status 3" || outputOf(err) != "no modem" {
		t.Errorf("a command that fails gives %v", err)
	}
	ctx, stop := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer stop()
	if err := deliver(ctx, command("sleep 3600"), m); err == nil {
		t.Error("a command that hangs counts as delivered")
	}
}
