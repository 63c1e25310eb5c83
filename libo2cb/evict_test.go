// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"testing"
)

func TestEvictOfAnotherCluster(t *testing.T) {
	m, _ := busyMachine(t)
	done, err := m.Evict(t.Context(), "db", NewLadder(0), func(e Eviction) { t.Errorf("it did %v", e) })
	var e *NotOnlineError
	if !errors.As(err, &e) || e.Online != "web" || len(done) != 0 {
		t.Errorf("Evict(db) = %v, %v", done, err)
	}
}

// The processes of another system's root have the numbers of strangers.
func TestEvictBelowAnotherRoot(t *testing.T) {
	m, _ := busyMachine(t)
	done, err := m.Evict(t.Context(), "web", NewLadder(0), func(e Eviction) { t.Errorf("it did %v", e) })
	if len(done) != 0 {
		t.Errorf("Evict() did %v", done)
	}
	says(t, err, "has the processes of another system, so no process was stopped")
}

func TestEvictOfNothing(t *testing.T) {
	m, _ := manager(t, machine(), Options{})
	if done, err := m.Evict(t.Context(), "", NewLadder(0), nil); err != nil || len(done) != 0 || done == nil {
		t.Errorf("Evict() = %v, %v", done, err)
	}
}

// What no force takes down keeps it from touching anything.
func TestEvictWithObstacles(t *testing.T) {
	m, root := busyMachine(t)
	appendTo(t, root, "proc/self/mountinfo", "10050 10041 0:44 / /bind/sub rw - tmpfs inner rw\n")
	done, err := m.Evict(t.Context(), "web", NewLadder(0), func(e Eviction) { t.Errorf("it did %v", e) })
	var e *ObstacleError
	if !errors.As(err, &e) || len(done) != 0 {
		t.Errorf("Evict() = %v, %v", done, err)
	}
	says(t, err, "evict: the cluster is in use in a way that --force cannot stop: inner is mounted on /bind/sub (umount /bind/sub)")
}
