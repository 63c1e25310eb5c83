// SPDX-License-Identifier: Apache-2.0

package container

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestOf(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root+"/etc/systemd/system", map[string]string{
		"app@.service": "[Service]\nWorkingDirectory=/srv/%i\nExecStart=/usr/bin/docker compose up -d\nExecStart=/bin/sleep 5\n" +
			"ExecStop=/usr/bin/docker compose down\n",
		"own.service": "[Service]\nUser=ann\nExecStart=/usr/bin/docker start db\n",
	})
	for command, want := range map[string]Ref{
		`docker run -d --restart always -e A=$(hostname -s) --name db box sh -c "a; b"`: {Name: "db"},
		"docker rm -f db; exec /usr/bin/docker container run -itp80:80 --name=db box":   {Name: "db", Attached: true},
		"docker start db >/dev/null 2>&1":                                               {Name: "db"},
		"docker compose -f /srv/a.yml --file=/srv/b.yml up -d --wait-timeout 5":         {Files: "/srv/a.yml,/srv/b.yml"},
		"cd '/srv/my shop' && docker compose up -d":                                     {Dir: "/srv/my shop"},
		"cd /srv; docker-compose -p shop -f shop/c.yml up -d db web":                    {Project: "shop", Files: "/srv/shop/c.yml", Services: "db web"},
		"unit:app@shop.service": {Dir: "/srv/shop"},

		"docker run box program --name db":     {},
		"docker run --name db-$ID box":         {},
		"docker run $OPTIONS --name db":        {},
		"docker --context other start db":      {},
		"DOCKER_HOST=/a.sock docker start db":  {},
		"ssh beta docker start db":             {},
		"echo 'docker start db' # docker run":  {},
		"cd $DIR && docker compose up -d":      {},
		"docker compose -f c.yml up -d":        {},
		"docker compose -f /srv/a.yml down":    {},
		"docker compose -p $P -f /a.yml up -d": {},
		"unit:own.service":                     {},
	} {
		table := &cltab.Table{Lines: []cltab.Line{{Mode: cltab.Once, Command: command}, {Mode: cltab.Wait, Levels: "stop,",
			Command: "docker stop db; docker compose -f /srv/a.yml down; cd '/srv/my shop'; docker compose down; " +
				"docker compose -p shop -f /srv/shop/c.yml down"}}}
		refs := Of(root, table, table.Lines[0]).Refs
		if len(refs) > 1 || append(refs, Ref{})[0] != want {
			t.Errorf("%s: got %#v, want %#v", command, refs, want)
		}
	}
}

// engine answers the requests of a Keeper. The name of a container is its ID.
type engine struct {
	root string
	mu   sync.Mutex
	list []listed
	all  map[string]*Container
}

func newEngine(t *testing.T) *engine {
	root, err := os.MkdirTemp("", "docker") // the path of a socket must be short
	fixture.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	fixture.Must(t, os.Mkdir(root+"/run", 0o755))
	listener, err := net.Listen("unix", root+"/run/docker.sock")
	fixture.Must(t, err)
	e := &engine{root: root, all: make(map[string]*Container)}
	server := &http.Server{Handler: e}
	go server.Serve(listener)
	t.Cleanup(func() { _ = server.Close() })
	return e
}

func (e *engine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch id, verb, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/containers/"), "/"); verb {
	case "":
		_ = json.NewEncoder(w).Encode(e.list)
	case "json":
		_ = json.NewEncoder(w).Encode(e.all[id])
	case "update":
		_ = json.NewDecoder(r.Body).Decode(&e.all[id].HostConfig)
	case "start":
		e.all[id].start()
	case "stop":
		e.all[id].exit(0)
	}
}

func (c *Container) start() {
	c.State.Status = "running"
	c.State.Running = true
	c.State.StartedAt = time.Now()
}

func (c *Container) exit(status int) {
	c.State.Status = "exited"
	c.State.Running = false
	c.State.ExitCode = status
}

// run adds a running container. labels are the names and values of the labels of Compose.
func (e *engine) run(name string, p policy, labels ...string) *Container {
	e.mu.Lock()
	defer e.mu.Unlock()
	l := listed{ID: name, Names: []string{"/" + name}, Labels: make(map[string]string)}
	for pair := range slices.Chunk(labels, 2) {
		l.Labels["com.docker.compose."+pair[0]] = pair[1]
	}
	c := &Container{ID: name, Name: "/" + name}
	c.HostConfig.RestartPolicy = p
	c.start()
	e.list = append(e.list, l)
	e.all[name] = c
	return c
}

func (e *engine) exit(name string, status int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all[name].exit(status)
}

// names returns the containers for which a condition holds.
func (e *engine) names(is func(Container) bool) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var names []string
	for _, l := range e.list {
		if is(*e.all[l.ID]) {
			names = append(names, l.ID)
		}
	}
	return strings.Join(names, " ")
}

func (e *engine) running() string { return e.names(func(c Container) bool { return c.State.Running }) }

func (e *engine) keeper() *Keeper {
	return NewKeeper(NewDocker(e.root), e.root+"/policies", silent.Or(nil))
}

// settle does what the daemon does with a survey.
func settle(t *testing.T, k *Keeper, claims ...Claim) {
	t.Helper()
	due, err := k.Survey(t.Context(), claims)
	fixture.Must(t, err)
	for _, claim := range due {
		if claim.Role == Forbidden {
			fixture.Must(t, k.Stop(t.Context(), claim))
		} else {
			fixture.Must(t, k.Restart(t.Context(), claim))
		}
	}
}

var always = policy{Name: "always"}

// On a node without the group, only the group's own containers lose their policy and stop.
func TestOnlyOwnContainers(t *testing.T) {
	e := newEngine(t)
	fixture.Write(t, e.root, map[string]string{"srv/shop/c.yml": "name: store\nservices: {}\n"})
	compose := func(name, project, files string, more ...string) {
		e.run(name, always, append(more, "project", project, "project.config_files", files, "project.working_dir", "/srv/shop")...)
	}
	e.run("db", always)
	e.run("stopped", always)
	e.exit("stopped", 0)
	compose("web", "shop", "/srv/shop/c.yml")
	compose("named", "store", "c.yml")
	e.run("db2", always)
	compose("test", "test", "/srv/shop/c.yml")
	compose("other", "shop", "/srv/shop/other.yml")
	compose("job", "shop", "/srv/shop/c.yml", "oneoff", "True")
	compose("agent", "shop", "/srv/shop/c.yml")
	compose("shared", "shop", "/srv/shop/c.yml")
	settle(t, e.keeper(), Claim{Ref: Ref{Name: "db"}, Role: Forbidden}, Claim{Ref: Ref{Name: "stopped"}, Role: Forbidden},
		Claim{Ref: Ref{Files: "/srv/shop/c.yml"}, Role: Forbidden}, Claim{Ref: Ref{Name: "agent"}, Role: Local}, Claim{Ref: Ref{Name: "shared"}, Role: Allowed})
	if got := e.names(Container.HasPolicy); got != "db2 test other job agent" {
		t.Errorf("these have a policy: %s", got)
	}
	if got := e.running(); got != "db2 test other job agent shared" {
		t.Errorf("these run: %s", got)
	}
}

// A container is restarted when its policy would have done that, also by the next daemon.
func TestRestart(t *testing.T) {
	e := newEngine(t)
	var supervised, allowed []Claim
	for _, c := range []*Container{e.run("always", always), e.run("none", policy{Name: "no"}), e.run("by-hand", always),
		e.run("done", policy{Name: "on-failure"}), e.run("once", policy{Name: "on-failure", MaximumRetryCount: 1})} {
		supervised = append(supervised, Claim{Ref: Ref{Name: c.ID}, Role: Supervised})
		allowed = append(allowed, Claim{Ref: Ref{Name: c.ID}, Role: Allowed})
	}
	e.exit("by-hand", 0)
	settle(t, e.keeper(), supervised...)
	k := e.keeper()
	for _, c := range []struct {
		claims []Claim
		want   string
	}{{allowed, ""}, {supervised, "always once"}, {supervised, "always"}} {
		for name, status := range map[string]int{"always": 0, "none": 1, "done": 0, "once": 1} {
			e.exit(name, status)
		}
		settle(t, k, c.claims...)
		if got := e.running(); got != c.want {
			t.Errorf("these run: %q, want %q", got, c.want)
		}
	}
}

// A connection would start Docker through its socket unit.
func TestStoppedDaemonStaysStopped(t *testing.T) {
	e := newEngine(t)
	e.run("db", always)
	fixture.Write(t, e.root, map[string]string{"run/systemd/system/docker.socket": "[Socket]\nListenStream=/run/docker.sock\n"})
	settle(t, e.keeper(), Claim{Ref: Ref{Name: "db"}, Role: Forbidden})
	if e.running() != "db" {
		t.Error("the daemon was asked")
	}
}

// The first line of each table starts containers. Only those that the group also stops are its own.
func TestOwnership(t *testing.T) {
	const file = "/srv/shop/c.yml"
	expand := strings.NewReplacer("START ", "a:up:run,:wait:", "STOP ", "\na:down:stop,:wait:", "COMPOSE ", "docker compose -f "+file+" ")
	for text, want := range map[string]struct {
		ref      Ref
		complete bool
	}{
		"START COMPOSE up -d STOP docker compose -p shop down":       {Ref{Project: "shop", Files: file}, true},
		"START COMPOSE up -d STOP docker compose -p declared down":   {Ref{Project: "declared", Files: file}, true},
		"START COMPOSE up -d STOP cd /srv/shop; docker compose down": {Ref{Files: file}, true},
		"START COMPOSE up": {Ref{Files: file}, true},
		"START docker start db STOP docker stop -t 5 web db":           {Ref{Name: "db"}, true},
		"START docker start traefik; COMPOSE up -d STOP COMPOSE down":  {Ref{Files: file}, false},
		"START COMPOSE up -d STOP COMPOSE stop web":                    {Ref{Files: file, Services: "web"}, false},
		"START COMPOSE up -d STOP docker compose -f /srv/b/c.yml down": {},
		"START docker rm -f db; docker run -d --name db box":           {},
		"START docker start db\nb:down:stop,:wait:docker stop db":      {},
		"START COMPOSE --profile web up -d STOP COMPOSE down":          {},
		"START COMPOSE_PROFILES=web COMPOSE up -d STOP COMPOSE down":   {},
		"START COMPOSE up\nb:up:run,:wait:COMPOSE --profile db up -d":  {},
	} {
		table, _ := cltab.Parse("cltab", expand.Replace(text)+"\n")
		got := Of(t.TempDir(), table, table.Lines[0])
		if len(got.Refs) > 1 || append(got.Refs, Ref{})[0] != want.ref || got.Complete != want.complete {
			t.Errorf("%s: got %#v", text, got)
		}
	}
}

// A line does not restart the container of a group that has moved away, nor one that has not run since it began.
func TestNoRestartOfOthers(t *testing.T) {
	e := newEngine(t)
	began := time.Now().Add(-time.Hour)
	for name, exit := range map[string]time.Duration{"web": time.Minute, "worker": time.Minute, "removed": -time.Minute} {
		c := e.run(name, always, "project", "shop", "service", name)
		e.mu.Lock()
		c.State.FinishedAt = began.Add(exit)
		e.mu.Unlock()
	}
	project := Claim{Ref: Ref{Project: "shop"}, Role: Supervised, Began: began}
	settle(t, e.keeper(), project)
	for _, name := range []string{"web", "worker", "removed"} {
		e.exit(name, 1)
	}
	settle(t, e.keeper(), project, Claim{Ref: Ref{Project: "shop", Services: "worker"}, Role: Forbidden})
	if got := e.running(); got != "web" {
		t.Errorf("these run: %s", got)
	}
}

// "docker compose up" may wait for a migration that succeeds only after Docker has restarted it.
func TestPolicyStaysDuringStart(t *testing.T) {
	e := newEngine(t)
	e.run("migrate", policy{Name: "on-failure"})
	ref := Ref{Name: "migrate"}
	settle(t, e.keeper(), Claim{Ref: ref, Role: Starting}, Claim{Ref: ref, Role: Forbidden})
	if e.names(Container.HasPolicy) == "" || e.running() == "" {
		t.Error("the container has lost its policy, or was stopped")
	}
}
