// SPDX-License-Identifier: Apache-2.0

package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Role says what the containers of a line may do on this machine now.
type Role int

// The roles.
const (
	Local      Role = iota + 1 // the line is in a local group, so its containers are left alone
	Allowed                    // they may run, but need not
	Starting                   // the line is starting them, and may rely on their policies until it ends
	Supervised                 // the line has started them, so they are restarted after a crash
	Forbidden                  // they must not run
)

// Claim is the role of some containers.
type Claim struct {
	Ref
	Role  Role
	Began time.Time // for Supervised, when the line began
}

// Keeper removes the restart policies of containers, and finds the containers that have to be started or stopped. Its
// methods may run at the same time, but only one Survey.
type Keeper struct {
	docker   *Docker
	file     string
	log      logrus.FieldLogger
	failures errorlog.Filter

	// These belong to Survey.
	removed map[string]removedPolicy // by the ID of the container; nil until the file is read

	mu       sync.Mutex            // guards the rest
	due      map[Claim][]Container // the result of the last Survey
	restarts map[string]int        // by ID, how often a container was restarted since its group started it
}

// removedPolicy is the restart policy that a container had. It is stored, because "docker start" and Compose reuse a
// container after a reboot.
type removedPolicy struct {
	policy
	// StoppedRun is the start time of a container that was not running when it lost its policy. Docker had not
	// restarted it, so an administrator has stopped it or its work was done.
	StoppedRun time.Time `json:",omitzero"`
}

// NewKeeper returns a Keeper that stores the removed policies in a file.
func NewKeeper(docker *Docker, file string, log logrus.FieldLogger) *Keeper {
	return &Keeper{docker: docker, file: file, log: log, restarts: make(map[string]int)}
}

// Survey removes the restart policies of the claimed containers. It returns the claims for which Restart or Stop is due.
func (k *Keeper) Survey(ctx context.Context, claims []Claim) (due []Claim, err error) {
	all, err := k.docker.list(ctx)
	if errors.Is(err, errStopped) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var refs []Ref
	for _, claim := range claims {
		refs = append(refs, claim.Ref)
	}
	found, err := k.docker.inspect(ctx, all, refs)
	if err != nil {
		return nil, err
	}
	k.forgetRemoved(all)

	// Several lines can name one container, each in its own way. If they disagree, it is neither stopped nor restarted.
	roles := make(map[string][]Role)
	for _, claim := range claims {
		for _, c := range found[claim.Ref] {
			roles[c.ID] = append(roles[c.ID], claim.Role)
		}
	}
	result := make(map[Claim][]Container)
	for _, claim := range claims {
		for _, c := range found[claim.Ref] {
			if slices.Contains(roles[c.ID], Local) {
				continue
			}
			if c.HasPolicy() && !slices.Contains(roles[c.ID], Starting) {
				k.failures.Report(k.log.Errorf, "cannot remove the restart policy of the container "+c.Name, k.removePolicy(ctx, c))
			}
			forbidden := !slices.ContainsFunc(roles[c.ID], func(r Role) bool { return r != Forbidden })
			if forbidden {
				k.mu.Lock()
				delete(k.restarts, c.ID)
				k.mu.Unlock()
			}
			// With a Forbidden claim, it may have stopped because that line's group runs it on another node now. If it has
			// not run since the line began, the line does not start it: its service may have left the Compose file.
			supervised := claim.Role == Supervised && !slices.Contains(roles[c.ID], Forbidden) &&
				!c.State.FinishedAt.Before(claim.Began)
			if forbidden && c.State.Running || supervised && k.hasCrashed(c) {
				result[claim] = append(result[claim], c)
			}
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due = result
	return slices.Collect(maps.Keys(result)), nil
}

// forgetRemoved drops the policies of the containers that no longer exist. Its first call reads the file.
func (k *Keeper) forgetRemoved(all []listed) {
	if k.removed == nil {
		k.removed = make(map[string]removedPolicy)
		text, err := os.ReadFile(k.file)
		if err == nil {
			err = json.Unmarshal(text, &k.removed)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			k.log.Warnf("containers that run already are not restarted after a crash: read %s: %v", k.file, err)
		}
	}
	maps.DeleteFunc(k.removed, func(id string, _ removedPolicy) bool {
		return !slices.ContainsFunc(all, func(c listed) bool { return c.ID == id })
	})
}

// removePolicy records the policy of a container, and then removes it. It does so even if the record cannot be saved,
// because a second copy of the container is worse than a missed restart.
func (k *Keeper) removePolicy(ctx context.Context, c Container) error {
	removed := removedPolicy{policy: c.HostConfig.RestartPolicy}
	if !c.State.Running {
		removed.StoppedRun = c.State.StartedAt
	}
	k.removed[c.ID] = removed
	text, _ := json.Marshal(k.removed) // it has only plain types
	err := errors.Join(smallfile.MakeDirectories(filepath.Dir(k.file)), smallfile.Commit(k.file, "", text, 0o644))
	k.failures.Report(k.log.Warnf, "cannot save the restart policies of containers", err)

	err = k.docker.call(ctx, http.MethodPost, c.ID+"/update", `{"RestartPolicy":{"Name":"no"}}`, nil)
	if errors.Is(err, errGone) {
		return nil
	} else if err == nil {
		k.log.Infof("removed the restart policy %s of the container %s; clinit restarts it instead", removed.Name, c.Name)
	}
	return err
}

// replaceTime is how long a container has to be stopped before it is restarted. Compose stops a container a moment
// before it replaces it.
const replaceTime = 2 * time.Second

// hasCrashed reports whether a container has exited, and its policy would have restarted it.
func (k *Keeper) hasCrashed(c Container) bool {
	removed, had := k.removed[c.ID]
	switch {
	case !had || c.State.Status != "exited" || c.State.StartedAt.Equal(removed.StoppedRun):
		return false
	case time.Since(c.State.FinishedAt).Abs() < replaceTime:
		return false
	case removed.Name != "on-failure":
		return true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return c.State.ExitCode != 0 && (removed.MaximumRetryCount == 0 || k.restarts[c.ID] < removed.MaximumRetryCount)
}

// Restart starts the containers of a Supervised claim that the last Survey has found crashed.
func (k *Keeper) Restart(ctx context.Context, claim Claim) error {
	return k.each(claim, func(c Container) error {
		k.log.Warnf("the container %s has exited with status %d, and is restarted", c.Name, c.State.ExitCode)
		k.mu.Lock()
		k.restarts[c.ID]++
		k.mu.Unlock()
		return k.docker.call(ctx, http.MethodPost, c.ID+"/start", "", nil)
	})
}

// Stop stops the containers of a Forbidden claim that the last Survey has found running.
func (k *Keeper) Stop(ctx context.Context, claim Claim) error {
	return k.each(claim, func(c Container) error { return k.docker.call(ctx, http.MethodPost, c.ID+"/stop", "", nil) })
}

// each calls do for all containers that are due for a claim, at the same time.
func (k *Keeper) each(claim Claim, do func(Container) error) error {
	k.mu.Lock()
	all := k.due[claim]
	k.mu.Unlock()
	errs := make([]error, len(all))
	var calls sync.WaitGroup
	for i, c := range all {
		calls.Go(func() {
			if err := do(c); err != nil && !errors.Is(err, errGone) {
				errs[i] = fmt.Errorf("container %s: %w", c.Name, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}
