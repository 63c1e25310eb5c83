// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// A check without an answer detects a machine on which programs start slowly.
func TestSlowProbeMeasuresLoad(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	p := prober{program: filepath.Join(t.TempDir(), "slow")}
	if err := os.WriteFile(p.program, []byte("#!/bin/sh\nexec sleep 3\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	posted := make(chan func(), 10)
	e := &Engine{Options: Options{Now: time.Now, Post: func(do func()) bool { posted <- do; return true }}}
	p.perform(Job{Act: group.Act{Do: group.Start}}, cltab.CheckHTTP, "http://"+silent.Addr().String(), events{e})
	for e.delayedAt.IsZero() {
		select {
		case do := <-posted:
			do()
		case <-time.After(time.Minute):
			t.Fatal("no delay was recorded")
		}
	}
}
