// SPDX-License-Identifier: Apache-2.0

package device

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

const (
	// Role is the name under which TestMain passes Serve to lab.Main.
	Role = "redfish"
	// User and Password are what the files contain. A test can search logs for the password.
	User     = "fencer"
	Password = "Tr0ub4dor"

	systems = "/redfish/v1/Systems/"
)

// NewRedfish returns a device for fence_redfish, with a plug for each of nodes. It starts the server on port 443 of
// another guest, which has to stay on. A cut between a node and that guest makes the device unreachable.
func NewRedfish(tb lab.TB, server *lab.Node, nodes ...*lab.Node) *Device {
	tb.Helper()
	d := New(tb, nodes...)
	d.server = server
	command, err := lab.Self(Role)
	if err != nil {
		tb.Fatalf("%v", err)
	}
	d.connect(server, command)
	return d
}

// linkAgents puts an agent and the Python that tests/packages has unpacked where their packages would.
const linkAgents = `set -e
[ -e "$1/.unpacked" ] || { echo "$1 is missing: make packages"; exit 1; }
for path in bin/python3 share/fence; do rm -rf /usr/$path; ln -s "$1/usr/$path" /usr/$path; done
for library in "$1"/usr/lib/x86_64-linux-gnu/*.so.*; do
	[ ! -e "$library" ] || [ -e "/usr/lib/x86_64-linux-gnu/${library##*/}" ] || ln -sf "$library" /usr/lib/x86_64-linux-gnu/
done
# It has to belong to root, also if another user has unpacked it.
rm -f "/usr/sbin/$2"; install -m 755 "$1/usr/sbin/$2" /usr/sbin/`

// InstallAgent installs one of Debian's fence agents in a guest.
func InstallAgent(n *lab.Node, name string) {
	n.MustRun("sh", "-c", linkAgents, "sh", repo.Path(".cache/fence"), name)
}

func (d *Device) installRedfish(n *lab.Node) {
	d.tb.Helper()
	if n.Shell("test -x /usr/sbin/fence_redfish").Status != 0 {
		InstallAgent(n, "fence_redfish")
	}
}

// server passes the requests of fence_redfish to the test.
type server struct {
	last    atomic.Int64
	waiting sync.Map // from a request's ID to the channel for its answer
}

// Serve is the Redfish server, which runs in a guest.
func Serve([]string) int {
	listener, err := net.Listen("tcp", ":443")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	s, routes := new(server), http.NewServeMux()
	routes.HandleFunc("GET "+systems+"{plug}", s.system)
	routes.HandleFunc("POST "+systems+"{plug}/Actions/ComputerSystem.Reset", s.reset)
	(&httptest.Server{Listener: listener, Config: &http.Server{Handler: routes}}).StartTLS() // it brings a certificate
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		id, answer, _ := strings.Cut(lines.Text(), " ")
		if waiter, found := s.waiting.Load(id); found {
			waiter.(chan string) <- answer
		}
	}
	return 0
}

func (s *server) system(w http.ResponseWriter, r *http.Request) {
	if state := s.ask(w, r, "status"); state != "" {
		fmt.Fprintf(w, `{"PowerState": %q, "Actions": {"#ComputerSystem.Reset": {"target": %q}}}`,
			state, r.URL.Path+"/Actions/ComputerSystem.Reset")
	}
}

func (s *server) reset(w http.ResponseWriter, r *http.Request) {
	var body struct{ ResetType string }
	_ = json.NewDecoder(r.Body).Decode(&body) // the test fails for an unknown action
	action, known := map[string]string{"ForceOff": "off", "On": "on"}[body.ResetType]
	if !known {
		action = "ResetType=" + body.ResetType
	}
	if s.ask(w, r, action) != "" {
		w.WriteHeader(http.StatusNoContent)
	}
}

// ask returns the plug's state after an action, "On" or "Off". After a failure it has answered, and returns "".
func (s *server) ask(w http.ResponseWriter, r *http.Request, action string) string {
	if user, password, _ := r.BasicAuth(); user != User || password != Password {
		http.Error(w, `{"error": {"message": "wrong user or password"}}`, http.StatusUnauthorized)
		return ""
	}
	id, answer := strconv.FormatInt(s.last.Add(1), 10), make(chan string, 1)
	s.waiting.Store(id, answer)
	defer s.waiting.Delete(id)
	fmt.Println(id, action, r.PathValue("plug"))
	select {
	case <-r.Context().Done():
		return ""
	case word := <-answer:
		state := map[string]string{"on": "On", "off": "Off"}[word]
		if state == "" {
			http.Error(w, `{"error": {"message": "the device has failed"}}`, http.StatusInternalServerError)
		}
		return state
	}
}
