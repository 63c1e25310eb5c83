// SPDX-License-Identifier: Apache-2.0

package service

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

const (
	settingsFile = "etc/default/o2cb"
	bootsWeb     = "O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=web\n"
)

// These actions must not start or stop the cluster web, which is online and has a heartbeat of another user.
// Each must refuse, or do nothing, in the same way as its dry run.
func TestActionsThatChangeNothing(t *testing.T) {
	const inUse = "in use"
	global := strings.Replace(fixture.Config, "\tnode_count", "\theartbeat_mode = global\n\tnode_count", 1)
	for _, test := range []struct {
		action, cluster  string
		settings, config string
		refusal          string // a part of the error
	}{
		{action: "stop", settings: bootsWeb, refusal: inUse},
		{action: "offline", settings: bootsWeb, refusal: inUse},
		{action: "unload", settings: bootsWeb, refusal: inUse},
		{action: "disable", settings: bootsWeb, refusal: inUse},
		{action: "offline", settings: "O2CB_STACK=pcmk\n", refusal: inUse}, // wrong settings must not prevent a stop
		{action: "offline", cluster: "db", settings: bootsWeb},
		{action: "offline", cluster: "db", settings: "O2CB_STACK=pcmk\n"},
		{action: "force-offline", cluster: "db", settings: bootsWeb},
		{action: "restart", settings: "O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=db\n", refusal: "web stays online"},
		{action: "force-reload", settings: bootsWeb, config: global, refusal: "web stays online"},
		{action: "start", settings: "O2CB_ENABLED=false\nO2CB_BOOTCLUSTER=db\n"},
		{action: "start", settings: bootsWeb + "O2CB_STACK=pcmk\n", refusal: "names the cluster stack pcmk"},
	} {
		for _, dryRun := range []bool{false, true} {
			s := newTestService(t)
			region := s.addRegion(1)
			fixture.Write(t, s.Root, map[string]string{settingsFile: test.settings})
			if test.config != "" {
				fixture.File(t, s.Path(s.Config), test.config)
			}
			s.dryRun = dryRun
			err := s.run(test.action, test.cluster)
			if (err != nil) != (test.refusal != "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
				t.Errorf("%+v, dry run %t: %v", test, dryRun, err)
			}
			if output := s.output.String(); strings.Contains(output, "OK") || err == nil && strings.Contains(output, region) {
				t.Errorf("%+v, dry run %t: it prints %q", test, dryRun, output)
			}
			if text, _ := os.ReadFile(filepath.Join(s.Root, settingsFile)); string(text) != test.settings {
				t.Errorf("%+v, dry run %t: the settings have become %q", test, dryRun, text)
			}
		}
	}
}

// A cluster in global mode without a region would look started, although no volume can be mounted.
func TestCheckRegions(t *testing.T) {
	global := strings.Replace(fixture.Config, "\tnode_count", "\theartbeat_mode = global\n\tnode_count", 1)
	const region = "heartbeat:\n\tcluster = web\n\tregion = 77D95EF51C0149D2823674FCC162CF8B\n"
	s := newTestService(t)
	for _, test := range []struct {
		cluster, config string
		refused         bool
	}{
		{"web", global, true},
		{"web", global + region, false},
		{"web", fixture.Config, false},
		{"db", global, false}, // the start reports the unknown cluster
	} {
		s.cluster = test.cluster
		fixture.File(t, s.Path(s.Config), test.config)
		if err := s.checkRegions(); (err != nil) != test.refused {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// Only a start that names no cluster takes the running one.
func TestDefaultToRunning(t *testing.T) {
	s := newTestService(t)
	for named, want := range map[string]string{"": "web", "db": "db"} {
		s.cluster = named
		if err := s.defaultToRunning(); s.cluster != want || err != nil {
			t.Errorf("%q: got %q, %v", named, s.cluster, err)
		}
	}
}

// The cluster web is online, and its only heartbeat is the service's own.
func TestActionsThatOnlyRead(t *testing.T) {
	const (
		disabled = "O2CB_ENABLED=false\n"
		again    = "bring cluster web online again"
		offline  = "remove cluster web"
	)
	for _, test := range []struct {
		action, cluster, settings string
		prints, omits             string
		fails                     bool
	}{
		{action: "restart", settings: bootsWeb, prints: again, omits: "O2CB_ENABLED"},
		{action: "force-reload", settings: disabled, prints: again, omits: "O2CB_ENABLED"},
		{action: "offline", settings: bootsWeb, prints: offline, omits: again},
		{action: "force-offline", settings: bootsWeb, prints: offline, omits: again},
		{action: "stop", settings: bootsWeb, prints: offline, omits: "O2CB_ENABLED"},
		{action: "disable", settings: bootsWeb, prints: "O2CB_ENABLED=false", omits: again},
		{action: "disable", settings: disabled, prints: offline, omits: "O2CB_ENABLED"},
		{action: "enable", settings: disabled, prints: "O2CB_ENABLED=true", omits: "web"},
		{action: "load", settings: disabled, prints: "Dry run", omits: "O2CB_ENABLED"},
		{action: "online", settings: disabled, omits: "Dry run", fails: true},
		{action: "online-status", settings: disabled, prints: "online", omits: "offline"},
		{action: "online-status", settings: bootsWeb, prints: "online", omits: "offline"},
		{action: "online-status", cluster: "db", settings: bootsWeb, prints: "offline", omits: "online", fails: true},
		{action: "is-enabled", settings: bootsWeb, prints: "enabled", omits: "disabled"},
		{action: "is-enabled", settings: disabled, prints: "disabled", omits: "enabled", fails: true},
	} {
		s := newTestService(t)
		region := s.addOwnRegion()
		fixture.Write(t, s.Root, map[string]string{
			settingsFile:                 test.settings,
			regionsDir + region + "/dev": "sda1\n",
			// The checks of a restart need an address of this host.
			"etc/ocfs2/cluster.conf": strings.ReplaceAll(fixture.Config, "10.0.0.", "127.0.0."),
		})
		s.dryRun = true
		err := s.run(test.action, test.cluster)
		output := s.output.String()
		if (err != nil) != test.fails || !strings.Contains(output, test.prints) || strings.Contains(output, test.omits) {
			t.Errorf("%+v: got %q, %v", test, output, err)
		}
	}
}
