// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestTimeline: the logs of two nodes become one, without repetitions and without what is of no interest.
func TestTimeline(t *testing.T) {
	beta := NodeLog{Node: "beta", Journal: stamped(time.RFC3339Nano)([]testLine{
		{1, "o2cb_ctl", `ann changed the cluster with "o2cb_ctl apply": remove node gamma`}, {2, "o2cb_ctl", "Registering O2CB cluster"},
		kernelMessage(10, "usb 1-1: new device"), kernelMessage(20, isIdle), kernelMessage(50, isIdle), kernelMessage(80, isIdle),
		{81, "o2hbmonitor", "Last ping 20020 msecs ago on /dev/dm-0, AB12"}, kernelMessage(82, "(o2hb-AB12,916,0):o2hb_bio_end_io:543 ERROR: IO Error 10"),
		{83, "o2hbmonitor", "Last ping 22020 msecs ago on /dev/dm-0, AB12"}, kernelMessage(84, "(o2hb-AB12,916,0):o2hb_bio_end_io:543 ERROR: IO Error 10"),
		{90, "clinit", `level=info msg="group web: run DONE"`}, {91, "clnbd", `level=warning msg="the \"server\" is back" disk=data`}, {95, "o2hbmonitor", "Starting"},
		{99, "systemd-shutdown", "Syncing filesystems and block devices."}, {99.5, "systemd-shutdown", "Sending SIGTERM to remaining processes..."},
	})}
	views := append(peerLogs(kernelMessage(30, betaIdle)), beta)
	var got []string
	for _, h := range Timeline(views) {
		got = append(got, fmt.Sprintf("%.0f %s %.30s %d", h.Time.Sub(start).Seconds(), h.Node, h.Text, h.Times))
	}
	want := []string{"1 beta ann changed the cluster with \" 0", "20 beta o2net: Connection to node alph 3", "30 alpha o2net: Connection to node beta 0",
		"81 beta Last ping 20020 msecs ago on / 2", "82 beta o2hb_bio_end_io: IO Error 10 2", "90 beta clinit: group web is running 0", "91 beta clnbd: disk data: the \"server\" 0", "99 beta the machine shuts down 0"}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestRoutineEvents: a boot, a shutdown and the groups read as an administrator would say them.
func TestRoutineEvents(t *testing.T) {
	const (
		create = `: create cluster web; set the heartbeat mode of cluster web to local; and 2 more`
		remove = `: remove node alpha, number 1, 192.0.2.1 port 7777, the local node; remove cluster web`
		stuck  = "this node resets itself: group web could not leave it: the stop line b ended with status 3: "
	)
	for logged, want := range map[string]string{
		"Linux version 6.1.0-59-amd64 (debian-kernel@lists.debian.org) #1 SMP":                             "the machine starts, with Linux 6.1.0-59-amd64",
		`o2cb_ctl|root changed the cluster with "o2cb_ctl service start --no-monitor --wait 90s"` + create: "the o2cb service has brought cluster web online",
		`o2cb_ctl|root changed the cluster with "o2cb_ctl service stop"` + remove:                          "the o2cb service has taken the cluster offline",
		`o2cb_ctl|ann changed the cluster with "o2cb_ctl online"` + create:                                 `ann brought cluster web online with "o2cb_ctl online"`,
		`o2cb_ctl|ann changed the cluster with "o2cb_ctl offline web"` + remove:                            `ann took the cluster offline with "o2cb_ctl offline web"`,
		`o2cb_ctl|ann changed the cluster with "o2cb_ctl service restart"` + remove + "; and 5 more":       `ann restarted the cluster with "o2cb_ctl service restart"`,
		`o2cb_ctl|root changed the cluster with "o2cb_ctl service start": add node beta`:                   `root changed the cluster with "o2cb_ctl service start": add node beta`,
		`clinit|level=info msg="group web: run DONE"`:                                                      "clinit: group web is running",
		`clinit|level=info msg="group web: stop DONE"`:                                                     "clinit: group web is stopped",
		`clinit|level=info msg="group web: 3 DONE"`:                                                        "clinit: group web has reached level 3",
		`clinit|level=info msg="group web: run FAILED"`:                                                    "clinit: group web: run FAILED",
		`clinit|level=info msg="group web is this node's"`:                                                 "clinit: this node takes group web",
		"o2cb: " + stuck + "SECRET":                                                                        "o2cb: " + stuck + Omitted,
		"o2cb|" + stuck + "SECRET":                                                                         stuck + Omitted,
		"ocfs2: Registered cluster interface o2cb":                                                         "",
		"o2dlm: Node 1 joins domain o2cb-peers ( 0 1 ) 2 nodes":                                            "",
		"o2dlm: Node 1 joins domain clinit":                                                                "o2dlm: Node 1 joins domain clinit",
	} {
		got := ""
		for _, h := range Timeline([]NodeLog{{Journal: stamped(time.RFC3339Nano)(logOf(logged))}}) {
			got += h.Text
		}
		if got != want {
			t.Errorf("%s\nbecomes %q, want %q", logged, got, want)
		}
	}
}

func TestRedact(t *testing.T) {
	for message, want := range map[string]string{
		`/etc/cltab:4:1: error: 4 of 5 fields in "web:dump:once:dump -pSECRET"; expected a; fix: b [cltab-fields]`: "/etc/cltab:4:1: error [cltab-fields]",
		`/etc/cltab:4:1: warning: the unknown setting "SECRET [nul]"; expected a; fix: this line was cu`:           "/etc/cltab:4:1: warning (omitted)",
		`/etc/cltab:2 has the unknown setting "cluster -p\"SECRET": write :::cluster:web`:                          "/etc/cltab:2 has the unknown setting (omitted): write :::cluster:web",
		"group web leaves this node: it has failed here, because check:ask failed 3 times: SECRET":                 "group web leaves this node: it has failed here, because check:ask failed 3 times: (omitted)",
		"group web is CHECKING: check:ask has not passed yet: SECRET":                                              "group web is CHECKING: check:ask has not passed yet: (omitted)",
		"check:ask-2 has failed: status 1: SECRET":                                                                 "check:ask-2 has failed: (omitted)",
		"the hook for group web, DONE: exit status 1: one\nSECRET\n":                                               "the hook for group web, DONE: exit status 1: (omitted)",
		"it leaves this node: line a ended with status 1: SECRET, after 3 restarts":                                "it leaves this node: line a ended with status 1: (omitted)",
		"line db ended with status 1 (generic error): SECRET":                                                      "line db ended with status 1 (generic error): (omitted)",
		"line a ends again and again: SECRET":                                                                      "line a ends again and again: (omitted)",
		"monitor:db failed 3 times: SECRET":                                                                        "monitor:db failed 3 times: (omitted)",
		"guest-check has failed: SECRET":                                                                           "guest-check has failed: (omitted)",
		"line a failed: SECRET":                                                                                    "line a failed: (omitted)",

		// These stay as they are.
		"line a ended with status 1: clinit clear web":                                          "",
		"the hook for group web, DONE: exit status 1":                                           "",
		"group web is restarted: check:http failed 3 times: 503 Service Unavailable":            "",
		"check:tcp has failed 2 times: dial tcp 127.0.0.1:80: connect: connection refused":      "",
		"the last time because check:ask failed 3 times: status 7: clinit clear web":            "",
		"/etc/cltab:4:1: error [cltab-fields]; for details type: clinit check":                  "",
		`/etc/ocfs2/cluster.conf:2:1: error: "nmae"; expected name; fix: b [attribute-unknown]`: "",
	} {
		if want == "" {
			want = message
		}
		if got := Redact(message); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// checkRedacted fails if a finding about a line, or the output of a check, keeps the word SECRET.
func checkRedacted(t *testing.T, line string) {
	t.Helper()
	_, findings := cltab.Parse("/etc/cltab", "web:a:run:once:true\n"+line)
	messages := []string{"check:ask failed 3 times: " + line, "the hook for group web, DONE: signal: killed: " + line}
	for _, f := range findings {
		messages = append(messages, f.String())
	}
	for _, message := range messages {
		if got := Redact(message); strings.Contains(got, "-pSECRET") {
			t.Errorf("%q becomes %q", message, got)
		}
	}
}

// No error in a line, whichever it is, carries a password through.
func TestRedactAnyFinding(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{":", ":::", "web", "=", " ", "check", "cluster", "once", "unit:", "-pSECRET", "-pSECRET", " [nul]", `"`, ":1:1: error: ", ","}
	for range 5000 {
		var line strings.Builder
		for range random.IntN(12) {
			line.WriteString(pieces[random.IntN(len(pieces))])
		}
		checkRedacted(t, line.String())
	}
}

func FuzzRedact(f *testing.F) {
	f.Add(":::check:web=", " ping")
	f.Fuzz(func(t *testing.T, before, after string) { checkRedacted(t, before+"-pSECRET"+after) })
}
