// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// faultDir has a file NAME.FAULT for each fault of a pair of twins. Both nodes see it.
const faultDir = "/srv/data/faults"

// Times that twinServer needs to start, with the faults "warm" and "dirty".
const (
	warmUp       = 20 * time.Second
	recoveryTime = 5 * time.Minute
)

// twinServer is a web server. Its arguments are the name of its pair, and its port or "socket".
// SIGUSR1 makes it exit with 0, and SIGUSR2 with 3.
func twinServer(args []string) int {
	host, _ := os.Hostname()
	has := func(fault string) bool {
		path := faultDir + "/" + args[0] + "." + fault
		return syscall.Access(path, 0) == nil || syscall.Access(path+"."+host, 0) == nil
	}
	switch {
	case has("exit"):
		fmt.Println("cannot reach the database")
		return 1
	case has("dirty"):
		time.Sleep(recoveryTime)
	case has("warm"):
		time.Sleep(warmUp)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGUSR2)
	listener, err := listenOn(args[1])
	if err != nil {
		fmt.Println(err)
		return 1
	}
	go notifySystemd()
	go func() {
		fmt.Println(http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case has("hang"):
				signal.Ignore(syscall.SIGTERM) // a graceful stop waits for this request
				<-r.Context().Done()
			case has("slow"):
				time.Sleep(6 * time.Second)
			case has("503") && r.URL.Path == "/":
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})))
	}()
	if <-signals == syscall.SIGUSR2 {
		return 3
	}
	return 0
}

func listenOn(port string) (net.Listener, error) {
	if port == "socket" {
		return net.FileListener(os.NewFile(3, port))
	}
	return net.Listen("tcp", ":"+port)
}

// notifySystemd reports readiness and feeds the watchdog, if the unit asks for them.
func notifySystemd() {
	conn, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET"))
	if err != nil {
		return
	}
	for fmt.Fprint(conn, "READY=1"); os.Getenv("WATCHDOG_USEC") != ""; time.Sleep(time.Second) {
		fmt.Fprint(conn, "WATCHDOG=1")
	}
}

// trial is the argument of twinClient. Each array has clinit's twin first.
type trial struct {
	Ports   [2]int
	Events  [2]string // shell scripts
	Returns [2]bool   // the client waits until this twin answers again
}

// twinResult is what the client saw of one twin.
type twinResult struct {
	Seconds int  // without an answer
	Down    bool // at the end
	Twice   bool // both nodes have answered at once
	Error   string
}

// Limits of a trial, from the end of its events.
const (
	minTrial = 8 * time.Second
	maxTrial = 7 * time.Minute
)

// twinClient runs the events of a trial, asks both twins once a second, and prints their results as JSON.
func twinClient(args []string) int {
	var tr trial
	if err := json.Unmarshal([]byte(args[0]), &tr); err != nil {
		fmt.Println(err)
		return 1
	}
	var results [2]twinResult
	var clients, events sync.WaitGroup
	samplers, done := [2]*sampler{{port: tr.Ports[0]}, {port: tr.Ports[1]}}, make(chan struct{})
	for i, s := range samplers {
		clients.Go(func() { s.run(done) })
		events.Go(func() {
			if out, err := exec.Command("bash", "-ec", tr.Events[i]).CombinedOutput(); err != nil {
				results[i].Error = fmt.Sprintf("%v: %s", err, out)
			}
		})
	}
	events.Wait()
	deadline := time.Now().Add(maxTrial)
	time.Sleep(minTrial)
	for i, s := range samplers {
		for tr.Returns[i] && !s.steady() && time.Now().Before(deadline) {
			time.Sleep(time.Second)
		}
		results[i].Down = !s.steady()
	}
	close(done)
	clients.Wait()
	for i, s := range samplers {
		results[i].Twice = slices.Contains(s.answers, 2)
		results[i].Seconds = len(slices.DeleteFunc(s.answers, func(nodes int) bool { return nodes > 0 }))
	}
	if json.NewEncoder(os.Stdout).Encode(results) != nil {
		return 1
	}
	return 0
}

// sampler is a patient client of one twin. It asks both nodes for a page that has no dependencies.
type sampler struct {
	port int

	mu      sync.Mutex // guards answers
	answers []int      // for each finished request, the number of nodes that have answered
}

func (s *sampler) run(done <-chan struct{}) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for tick := time.Tick(time.Second); ; {
		select {
		case <-done:
			return
		case <-tick:
			requests.Go(s.sample)
		}
	}
}

func (s *sampler) sample() {
	client := http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	var nodes atomic.Int32
	var requests sync.WaitGroup
	for _, host := range []string{"10.9.0.1", "10.9.0.2"} {
		requests.Go(func() {
			if r, err := client.Get(fmt.Sprintf("http://%s:%d/static", host, s.port)); err == nil {
				r.Body.Close()
				nodes.Add(1)
			}
		})
	}
	requests.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers = append(s.answers, int(nodes.Load()))
}

// steady reports whether the last three requests were answered.
func (s *sampler) steady() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.answers) >= 3 && !slices.Contains(s.answers[len(s.answers)-3:], 0)
}
