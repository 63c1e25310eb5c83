// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, map[string]func([]string) int{"webhook": webhook}) }

const (
	hookPath = "/hooks/SECRET"
	hookLog  = "/run/webhook.log"
	table    = "web:sleep:run,:respawn:sleep infinity\n:::boot:web=run\n:::cluster:web\n:::prefer:web=alpha\n"
)

// moveToAlpha is typed on alpha, which may have the group already.
const moveToAlpha = "{ pgrep -fx 'sleep infinity' || clinit --wait move web alpha; }"

// webhook is the role of a server that appends each request to hookLog.
func webhook([]string) int {
	log, err := os.OpenFile(hookLog, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err == nil {
		http.HandleFunc("POST "+hookPath, func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			_, _ = log.Write(append(body, '\n'))
		})
		err = http.ListenAndServe(":8065", nil)
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

// startWebhook starts the server on a node, and returns its address and the function that reads what it has got.
func startWebhook(t *testing.T, n *lab.Node) (url string, inbox func() []string) {
	n.StartSelf("webhook")
	rig.Await(t, n, "the webhook listens", "bash -c ': </dev/tcp/127.0.0.1/8065'", "ps ax")
	return "http://" + n.Addr() + ":8065", func() (texts []string) {
		for line := range strings.Lines(string(n.Pull(hookLog))) {
			var m struct{ Text string }
			if json.Unmarshal([]byte(line), &m) == nil { // the last line may be incomplete
				texts = append(texts, m.Text)
			}
		}
		return texts
	}
}

// A reader follows the messages of one recipient.
type reader struct {
	*testing.T
	inbox func() []string
	read  int
}

// expect waits until the nodes have dealt with their news, and wants exactly one new message, which has all the words.
// told is a pattern for what the nodes record after they have sent a message or found its receipt.
func (r *reader) expect(nodes []*lab.Node, told string, words ...string) {
	r.Helper()
	for _, n := range nodes {
		rig.Await(r, n, "the node has told "+told, "grep -q '"+told+"' /var/lib/clinit/told", "cat /var/lib/clinit/told; o2cb_ctl status")
	}
	rig.Until(r, "a message arrives", func() bool { return len(r.inbox()) > r.read })
	news := r.inbox()[r.read:]
	r.read += len(news)
	r.Log(strings.Join(news, "\n"))
	if len(news) != 1 {
		r.Fatalf("got %d messages, want one", len(news))
	}
	for _, word := range words {
		if !strings.Contains(news[0], word) {
			r.Errorf("the message lacks %q", word)
		}
	}
}

// expectFailover is expect for the death of alpha. It reports whether an alarm came first, which a short outage lacks.
func (r *reader) expectFailover(nodes []*lab.Node, words ...string) (alarmed bool) {
	r.Helper()
	rig.Until(r, "a message arrives", func() bool { return len(r.inbox()) > r.read })
	if first := r.inbox()[r.read]; strings.Contains(first, "cluster web is down") {
		r.Log(first)
		r.read, alarmed = r.read+1, true
	}
	r.expect(nodes, `"degraded".*node alpha`, words...)
	return alarmed
}

func awaitHealthy(t *testing.T, nodes []*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		rig.Await(t, n, "the cluster is healthy", "o2cb_ctl status | head -n 1 | grep -q ^healthy && clstat --json | grep -q '\"standby\"'", "o2cb_ctl status; clstat")
	}
}
