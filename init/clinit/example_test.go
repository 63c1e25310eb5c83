// SPDX-License-Identifier: Apache-2.0

package clinit_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
)

// Run the daemon. It stops all groups when the program is interrupted.
func ExampleRun() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	err := clinit.Run(ctx, clinit.Config{
		Table: "/etc/cltab",
		Dir:   "/run/myservice",
		Notify: func(state string) {
			if state == "READY=1" {
				log.Print("clients can connect")
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
}

// Bring a group to a level and wait until it has settled.
func ExampleClient_Tell() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var client clinit.Client // connects to the system's daemon
	if err := client.Tell(ctx, "web", "run"); errors.Is(err, clinit.ErrNoDaemon) {
		log.Fatal("start clinit.service first")
	}
	state, err := client.Wait(ctx, "web", "run")
	if err != nil {
		log.Fatal(err)
	}
	if state == clinit.Failed {
		log.Print("a test said that web cannot run here")
	}
}

// Stop all groups and the daemon, and wait for it to exit.
func ExampleClient_Shutdown() {
	var client clinit.Client
	if err := client.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
	if err := client.Gone(context.Background()); err != nil {
		log.Fatal(err)
	}
}

// Read the status of another machine from a shared file system, without a daemon.
func ExampleReadStatus() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "clstat")
	if err := os.WriteFile(path, []byte("Cluster::Init::Group web run DONE\n"), 0o644); err != nil {
		log.Fatal(err)
	}
	status, err := clinit.ReadStatus(path)
	if err != nil {
		log.Fatal(err)
	}
	fresh := time.Since(status.Time) < time.Minute
	for _, g := range status.Groups {
		fmt.Println(g.Name, g.Level, g.State, g.State.Settled(), fresh)
	}
	// Output: web run DONE true true
}
