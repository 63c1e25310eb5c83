// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// This file reacts to a change of the settings file. It shows the new shared settings to the other nodes, and sends a
// last message to a recipient that was removed from O2CB_NOTIFY.

// Watch starts these jobs after a change of the settings. They write a roundResult, whose Wait asks for a retry.
const (
	// publishJob shows the new settings to the other nodes, which would otherwise compare theirs with the old ones.
	publishJob = "o2cb_ctl publish-settings"
	// lastMessageJob reads a former value of O2CB_NOTIFY, and tells that recipient that no more messages follow.
	lastMessageJob = "o2cb_ctl last-message"
)

// lastMessageAttempts is limited, because the setting may have been removed together with its server.
const lastMessageAttempts = 10

func init() {
	reexec.Register(publishJob, func([]string) error {
		daemon.DropPriority()
		// While a node is dying, the call would hang and keep this node from going offline. The next status publishes too.
		if f := fence.Status("/"); len(f.Overdue)+len(f.Unrecovered) == 0 {
			child.Republish(context.Background(), libo2cb.New(libo2cb.Options{}))
		}
		return json.NewEncoder(os.Stdout).Encode(roundResult{})
	})
	reexec.Register(lastMessageJob, func([]string) error {
		daemon.DropPriority()
		var value string
		if err := json.NewDecoder(os.Stdin).Decode(&value); err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(sendLastMessage(context.Background(), value))
	})
}

func sendLastMessage(ctx context.Context, value string) roundResult {
	m := notice(ctx, verdict.NotKnown, "%s sends no more messages about the cluster",
		"Its settings no longer have a valid O2CB_NOTIFY. If you did not remove it, check whether the whole file was replaced.\n"+
			"To get messages again, type there: o2cb_ctl configure --notify RECIPIENT --notify-test")
	if err := deliverUnconfined(ctx, value, m); err != nil {
		return roundResult{Wait: maxRetry, Log: fmt.Sprintf("cannot send the message %q: %v", m.Subject, err)}
	}
	return roundResult{Log: "sent to " + recipient.Redact(value) + ": " + m.Subject}
}

// settingsWatch follows the settings of this machine.
type settingsWatch struct {
	shared    []settings.Change // the shared settings at the last update; nil before the first
	recipient string            // O2CB_NOTIFY; empty if it is not valid

	former   string    // the recipient that gets a last message
	attempts int       // how many attempts are left for that message; 0: none is to be sent
	dueAt    time.Time // the time of the next attempt
}

// update takes the present settings, and reports whether a shared one has changed.
func (w *settingsWatch) update(s *settings.Settings, now time.Time) (changed bool) {
	if _, valid := recipient.Parse(s.Notify); valid {
		w.recipient, w.attempts = s.Notify, 0
	} else if w.recipient != "" {
		w.recipient, w.former = "", w.recipient
		w.attempts, w.dueAt = lastMessageAttempts, now.Add(settleTime) // an editor may be replacing the file
	}
	changed = w.shared != nil && !slices.Equal(w.shared, s.Shared())
	w.shared = s.Shared()
	return changed
}

// tellFormer calls send if the last message is due. send returns the time until a retry, or 0 after a success.
func (w *settingsWatch) tellFormer(now time.Time, send func(to string) time.Duration) {
	if w.attempts == 0 || now.Before(w.dueAt) {
		return
	}
	if wait := send(w.former); wait > 0 {
		w.attempts, w.dueAt = w.attempts-1, now.Add(wait)
	} else {
		w.attempts = 0
	}
}

// readSettings returns this machine's settings, or none if the file cannot be read. Errors in single lines do not matter here.
func readSettings() *settings.Settings {
	if s, _, _, err := settings.LoadMachine("/"); err == nil {
		s.Notify = recipient.Expand("/", s.Notify) // a last message must reach the URL even if its file is gone
		return s
	}
	return &settings.Settings{}
}

func notifySetting() string { return readSettings().Notify }
