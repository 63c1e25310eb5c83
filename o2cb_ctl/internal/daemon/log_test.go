// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
)

// TestFields: a line in the journal has its priority, its group and its disk as fields. Its text stays as it
// is, and goes to standard error if the journal does not take it.
func TestFields(t *testing.T) {
	var stderr strings.Builder
	log := NewLog("clinit", &stderr, func(write func()) { write() })
	var got string
	var refusal error
	for _, hook := range log.Hooks[0] {
		hook.(*lineHook).send = func(message string, priority journal.Priority, fields map[string]string) error {
			_, line, _ := strings.Cut(message, " level=") // after the time
			got = fmt.Sprintf("%d %s|%s|%s|%s", priority, fields["SYSLOG_IDENTIFIER"], fields["O2CB_GROUP"], fields["O2CB_DISK"], line)
			return refusal
		}
	}
	for _, c := range []struct {
		write func()
		want  string
	}{
		{func() { log.Info("group web: run DONE") }, `6 clinit|web||info msg="group web: run DONE"`},
		{func() { log.Warn("group web is restarted: x") }, `4 clinit|web||warning msg="group web is restarted: x"`},
		{func() { log.Error("web.nginx.12 does not end: SIGKILL") }, `3 clinit|web||error msg="web.nginx.12 does not end: SIGKILL"`},
		{func() { log.Warn("a.b.c: x") }, `4 clinit|||warning msg="a.b.c: x"`},
		{func() { log.Info("group") }, `6 clinit|||info msg=group`},
		{func() { log.WithField("disk", "data").Info("detached") }, `6 clinit||data|info msg=detached disk=data`},
	} {
		if c.write(); got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
	if stderr.Len() > 0 {
		t.Errorf("a second time on standard error: %s", &stderr)
	}
	refusal = errors.New("no such socket")
	if log.Warn("later"); !strings.HasSuffix(stderr.String(), " level=warning msg=later\n") {
		t.Errorf("without a journal: %q", &stderr)
	}
}

// TestLater: a journal that hangs holds up neither the program nor its exit, and one that works gets the last line.
func TestLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, hangs, written := Later(), make(chan struct{}), 0
		defer close(q)
		q.Add(func() { <-hangs })
		synctest.Wait()
		for range 2 * cap(q) {
			q.Add(func() { written++ })
		}
		q.Flush()
		close(hangs)
		synctest.Wait()
		q.Add(func() { time.Sleep(time.Second); written++ })
		if q.Flush(); written != cap(q)+1 {
			t.Errorf("%d lines were written", written)
		}
	})
}
