// SPDX-License-Identifier: Apache-2.0

package legacy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// Only the kernel's command line may count as an unmount, because that stop does not wait for a mount in progress.
func TestParseHeartbeatControl(t *testing.T) {
	region, device := libo2cb.Target{Region: "R1"}, libo2cb.Target{Device: "/dev/sdb"}
	for line, want := range map[string]heartbeatControl{
		"-K -u R1":            {action: 'K', target: region, service: "ocfs2", unmount: true},
		"-K -u R1 ocfs2":      {action: 'K', target: region, service: "ocfs2"},
		"-K -d /dev/sdb o2cb": {action: 'K', target: device, service: "o2cb"},
		"-S -u R1 o2cb":       {action: 'S', target: region, service: "o2cb"},
		"-K -S -u R1 o2cb":    {action: 'S', target: region, service: "o2cb"},
		"-K -I -u R1":         {action: 'I', target: region},
		"-K -u R1 -h":         {action: 'h'},
		"-K -u R1 -V":         {action: 'V'},
	} {
		if got, err := parseHeartbeatControl(strings.Fields(line)); got != want || err != nil {
			t.Errorf("%s: got %+v, %v, want %+v", line, got, err, want)
		}
	}
	for line, want := range map[string]string{
		"-u R1 o2cb":                "is missing",
		"-S -u R1":                  "the service is missing",
		"-K -d /dev/sdb":            "the service is missing",
		"-K o2cb":                   "name one volume",
		"-K -u R1 -d /dev/sdb o2cb": "name one volume",
		"-K -u R1 o2cb R2":          "unexpected argument",
	} {
		if _, err := parseHeartbeatControl(strings.Fields(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// A start or a stop that has failed is a success only in global mode.
func TestIsNoOp(t *testing.T) {
	global := fmt.Errorf("cluster web: %w", heartbeat.ErrGlobal)
	for action, want := range map[byte]bool{'S': true, 'K': true, 'I': false, 'P': false} {
		c := heartbeatControl{action: action}
		if got := c.isNoOp(global); got != want {
			t.Errorf("-%c in global mode: got %t, want %t", action, got, want)
		}
		if c.isNoOp(&libo2cb.InUseError{Cluster: "web"}) {
			t.Errorf("-%c: a refusal counts as a success", action)
		}
	}
}
