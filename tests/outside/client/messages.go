// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"net/http"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// receiveMessages is the cluster's webhook.
func receiveMessages() error {
	return http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m struct{ Verdict, Text string }
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		emit(history.Event{Kind: history.Message, Text: m.Text, Healthy: m.Verdict == "healthy", Critical: m.Verdict == "down" || m.Verdict == "in danger"})
	}))
}
