// SPDX-License-Identifier: Apache-2.0

package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// Docker is a client of the system's Docker daemon. It uses the daemon's API, because each survey asks, and a start of
// the program docker takes much longer.
type Docker struct {
	root      string
	client    http.Client
	fileGuard patience.Guard // for the Compose files, which may be on a volume that hangs
}

// NewDocker returns a client for the machine below root.
func NewDocker(root string) *Docker {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(root, "run/docker.sock"))
	}
	return &Docker{root: root, client: http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}}
}

// errGone means that a container was removed.
var errGone = errors.New("no such container")

// call sends a request. It decodes the answer into result, unless that is nil.
func (d *Docker) call(ctx context.Context, method, path, body string, result any) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://docker/containers/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := d.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch {
	case response.StatusCode == http.StatusNotFound:
		return errGone
	case response.StatusCode >= http.StatusBadRequest:
		text, _ := io.ReadAll(io.LimitReader(response.Body, 500))
		return fmt.Errorf("the Docker daemon answers %s: %s", response.Status, strings.TrimSpace(string(text)))
	case result == nil:
		return nil
	}
	return json.NewDecoder(response.Body).Decode(result)
}

// listed is a container in Docker's list.
type listed struct {
	ID     string `json:"Id"`
	Names  []string
	Labels map[string]string
}

// errStopped means that the Docker daemon does not run.
var errStopped = errors.New("the Docker daemon does not run")

// list returns all containers, also the stopped ones.
func (d *Docker) list(ctx context.Context) (all []listed, err error) {
	// A connection would make systemd start a daemon that the administrator has stopped.
	_, err = os.Stat(filepath.Join(d.root, "run/docker.pid"))
	if err != nil && unitfile.HasSystemd(d.root) && unitfile.Read(d.root, "docker.socket").Path != "" {
		return nil, errStopped
	}
	err = d.call(ctx, http.MethodGet, "json?all=1", "", &all)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, errStopped
	}
	return all, err
}

// Container is the state of a container.
type Container struct {
	ID    string `json:"Id"`
	Name  string
	State struct {
		Status                string
		Running               bool // also while it is paused, or waits for a restart by Docker
		ExitCode              int
		StartedAt, FinishedAt time.Time
	}
	HostConfig struct{ RestartPolicy policy }
}

type policy struct {
	Name              string
	MaximumRetryCount int `json:",omitempty"` // for on-failure; 0: no limit
}

// HasPolicy reports whether Docker would start the container by itself.
func (c Container) HasPolicy() bool {
	name := c.HostConfig.RestartPolicy.Name
	return name != "" && name != "no"
}

// Find returns the containers of each Ref. It returns none if Docker does not run.
func (d *Docker) Find(ctx context.Context, refs []Ref) (map[Ref][]Container, error) {
	all, err := d.list(ctx)
	if errors.Is(err, errStopped) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return d.inspect(ctx, all, refs)
}

// inspect returns those of some containers that belong to each Ref.
func (d *Docker) inspect(ctx context.Context, all []listed, refs []Ref) (map[Ref][]Container, error) {
	found := make(map[Ref][]Container)
	for _, l := range all {
		var c Container
		for _, ref := range refs {
			isNew := !slices.ContainsFunc(found[ref], func(c Container) bool { return c.ID == l.ID })
			if !isNew || !d.matches(ref, l) {
				continue
			}
			if c.ID == "" {
				if err := d.call(ctx, http.MethodGet, l.ID+"/json", "", &c); errors.Is(err, errGone) {
					break
				} else if err != nil {
					return nil, err
				}
				c.Name = strings.TrimPrefix(c.Name, "/")
			}
			found[ref] = append(found[ref], c)
		}
	}
	return found, nil
}

// matches reports whether a container provably belongs to a Ref.
func (d *Docker) matches(r Ref, c listed) bool {
	if r.Name != "" {
		return slices.Contains(c.Names, "/"+r.Name)
	}
	label := func(name string) string { return c.Labels["com.docker.compose."+name] }
	project, dir := label("project"), label("project.working_dir")
	files := strings.Split(label("project.config_files"), ",")
	for i, file := range files {
		if !filepath.IsAbs(file) { // as version 1 of Compose writes it
			files[i] = filepath.Join(dir, file)
		}
	}
	switch {
	case project == "", strings.EqualFold(label("oneoff"), "true"): // the latter is from "docker compose run"
		return false
	case r.Services != "" && !slices.Contains(strings.Fields(r.Services), label("service")):
		return false
	case r.Files != "" && r.Files != strings.Join(files, ","), r.Dir != "" && r.Dir != dir:
		return false
	case r.Project != "":
		return project == r.Project
	}
	// An administrator may have started the same files under another name, for example for a test.
	return project == defaultProject(dir) || d.declares(append(files, filepath.Join(dir, ".env")), project)
}

// defaultProject returns the name that Compose derives from the folder of a project.
func defaultProject(dir string) string {
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '_' || r == '-' {
			return r
		}
		return -1
	}, strings.ToLower(filepath.Base(dir)))
	return strings.TrimLeft(name, "_-")
}

// declares reports whether one of the files of a project gives it a name.
func (d *Docker) declares(files []string, project string) bool {
	declaration := regexp.MustCompile(`(?mi)^(?:name:\s*|COMPOSE_PROJECT_NAME=)["']?` + regexp.QuoteMeta(project) + `["']?(?:\s|$)`)
	found, _ := d.fileGuard.Try(time.Second, func() (bool, error) {
		return slices.ContainsFunc(files, func(file string) bool {
			text, _ := smallfile.Read(filepath.Join(d.root, file)) // the next survey tries again
			return declaration.MatchString(text)
		}), nil
	})
	return found
}
