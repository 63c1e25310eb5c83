// SPDX-License-Identifier: Apache-2.0

// Command client is everything that tests/outside runs in its guests.
//
//	client write             on the client machine: use the database and the web server
//	client files             on the client machine: use the NFS server
//	client pages             on the client machine: use only the web server, and retry at once
//	client records           on the client machine: only overwrite records over NFS
//	client messages          on the client machine: receive the cluster's messages
//	client rows              on the client machine: print the stored rows
//	client serve             on a node: the web server
//	client count             on a node: count under a cluster lock
//	client watch             on a node: report what runs there
//	client load FLAG…        on a node: see package load
//	client stored NAME FROM  on a node: print the stored writes of a client
//
// write, files, pages, records, messages and watch print events of package history, one on a line. The host adds the time.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/o2cb-go/o2cb/tests/harness/load"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// Where the services and their files are.
const (
	webAddress = "10.9.0.80"
	dbAddress  = "10.9.0.81"
	nfsAddress = "10.9.0.100"

	webFiles = "/srv/data/www"
	counter  = "/srv/data/counter"
	exported = "/srv/data/home"
	imported = "/home/shared"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "client:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	roles := map[string]func() error{"write": together(writeRows, requestPages), "files": together(overwriteRecords, renameFiles),
		"pages": probePages, "records": overwriteRecords, "messages": receiveMessages,
		"rows": printRows, "serve": serve, "count": count, "watch": watch}
	switch {
	case len(args) == 1 && roles[args[0]] != nil:
		return roles[args[0]]()
	case len(args) > 0 && args[0] == "load":
		os.Exit(load.Main(args[1:]))
	case len(args) == 3 && args[0] == "stored":
		return printStored(args[1], args[2])
	}
	return errors.New("usage: client write | files | pages | records | messages | rows | serve | count | watch | load FLAG… | stored NAME FROM")
}

// together returns a role that runs clients until one of them cannot start.
func together(clients ...func() error) func() error {
	return func() error {
		failed := make(chan error)
		for _, client := range clients {
			go func() { failed <- client() }()
		}
		return <-failed
	}
}

func encode(e history.Event) []byte {
	line, _ := json.Marshal(e) // an event has only strings and numbers
	return append(line, '\n')
}

// emit prints an event with one write, so that goroutines can share the output.
func emit(e history.Event) { os.Stdout.Write(encode(e)) }

// outcome is the event for a finished write.
func outcome(client, write string, err error) history.Event {
	if err != nil {
		return history.Event{Kind: history.Failed, Subject: client, Text: err.Error()}
	}
	return history.Event{Kind: history.Ack, Subject: client, Text: write}
}
