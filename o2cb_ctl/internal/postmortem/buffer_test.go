// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"testing"
)

func TestFullBuffer(t *testing.T) {
	const (
		gone        = "o2net: No longer connected to node alpha (num 0) at 192.0.2.1:7777"
		evicted     = "o2cb: o2dlm has evicted node 0 from domain AB12"
		interrupted = "(shop,811,0):o2net_send_tcp_msg:953 ERROR: sendmsg returned -512 instead of 96"
		bug         = "kernel BUG at fs/ocfs2/dlm/dlmmaster.c:1340!"
		panics      = "Kernel panic - not syncing: Fatal exception"
	)
	at := kernelMessage
	thenReset := func(lines ...testLine) []testLine {
		return append(lines, at(469, hangs), at(500, timeout), at(500, stops), at(500, fences))
	}
	for name, c := range map[string]struct {
		log   []testLine
		named bool
	}{
		"the heartbeat stops at a death": {thenReset(at(408, isIdle), at(440, gone)), true},
		"it went on after the death":     {thenReset(at(408, isIdle), at(440, gone), at(440, evicted)), false},
		"it stops long after a death":    {thenReset(at(410, gone)), false},
		"it had stopped before":          {thenReset(at(465, gone)), false},
		"the other node has left":        {thenReset(at(440, closes), at(440, gone)), false},
		"a signal, and an oops":          {[]testLine{at(500, interrupted), at(500, bug)}, true},
		"a signal, and a panic":          {[]testLine{at(500, interrupted), at(500, bug), at(500, panics)}, true},
		"the same check without it":      {[]testLine{at(500, bug), at(500, panics)}, false},
	} {
		for _, format := range []string{"journalctl", "console with callers"} {
			v := verdict(t, formats[format](slices.Concat(before, c.log)))
			if strings.Contains(v.Summary, "send buffer") != c.named || strings.Contains(v.Fix, "fault 21") != c.named {
				t.Errorf("%s, %s: %s\n%s", name, format, v.Summary, v.Fix)
			}
		}
	}
}

func TestDeniedSend(t *testing.T) {
	const (
		denied = "(shop,811,0):o2net_send_tcp_msg:954 ERROR: sendmsg returned -13 instead of 96"
		bug    = "kernel BUG at fs/ocfs2/dlm/dlmmaster.c:1342!"
		panics = "Kernel panic - not syncing: Fatal exception"
	)
	at := kernelMessage
	for name, c := range map[string]struct {
		log   []testLine
		named bool
	}{
		"an oops":         {[]testLine{at(500, denied), at(500, bug)}, true},
		"a panic":         {[]testLine{at(500, denied), at(500, bug), at(500, panics)}, true},
		"only the panic":  {[]testLine{at(500, denied), at(500, "Kernel panic - not syncing: BUG!")}, true},
		"another error":   {[]testLine{at(500, strings.Replace(denied, "-13", "-131", 1)), at(500, bug)}, false},
		"an older denial": {[]testLine{at(400, denied), at(900, bug)}, false},
	} {
		for _, format := range []string{"journalctl", "console with callers"} {
			v := verdict(t, formats[format](slices.Concat(before, c.log)))
			if strings.Contains(v.Summary, "SELinux or AppArmor") != c.named || strings.Contains(v.Fix, "fault 22") != c.named {
				t.Errorf("%s, %s: %s\n%s", name, format, v.Summary, v.Fix)
			}
		}
	}
}
