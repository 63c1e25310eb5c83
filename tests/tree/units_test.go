// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// oldKeys are the keys of our units that the oldest supported systemd has: 239 of RHEL 8.3, which Oracle Linux rebuilds.
var oldKeys = strings.Fields(`
	After Also AssertPathExists Before CapabilityBoundingSet ConditionPathExists Conflicts DefaultDependencies Delegate
	Description Documentation Environment EnvironmentFile ExecCondition ExecReload ExecStart ExecStartPost ExecStartPre
	ExecStop ExecStopPost IPAddressDeny IgnoreOnIsolate KillMode LockPersonality LogExtraFields MemoryDenyWriteExecute
	NoNewPrivileges NotifyAccess OOMScoreAdjust OnFailure PartOf PrivateNetwork PrivateTmp ProtectControlGroups ProtectHome
	ProtectKernelModules ProtectKernelTunables ProtectSystem ReadWritePaths RemainAfterExit Requires Restart
	RestartPreventExitStatus RestartSec RestrictAddressFamilies RestrictNamespaces RestrictRealtime RestrictSUIDSGID
	StandardOutput StartLimitIntervalSec SuccessExitStatus SyslogIdentifier SystemCallArchitectures SystemCallErrorNumber
	SystemCallFilter TasksMax TimeoutStartSec TimeoutStopSec Type UMask WantedBy Wants WatchdogSec`)

// newerKeys are those that it ignores, each with the reason why that does no harm.
var newerKeys = map[string]string{
	"RestartKillSignal":       "the daemons call daemon.WillRestart after SIGTERM",
	"TimeoutStartFailureMode": "the daemons call daemon.WillRestart after SIGTERM",
	"TimeoutAbortSec":         "TimeoutStopSec applies",
	"OOMPolicy":               "it always continues",
	"ProtectHostname":         "only a protection",
	"ProtectKernelLogs":       "only a protection",
	"ProtectProc":             "only a protection",
}

func TestUnitsSuitOldestSystemd(t *testing.T) {
	assignment, checked := regexp.MustCompile(`^(\w+)=`), 0
	for _, file := range allFiles(t) {
		if !within(file, "init/systemd") || path.Ext(file) == "" { // the generator is a script
			continue
		}
		for i, line := range rawLines(t, file) {
			m := assignment.FindStringSubmatch(line)
			if m == nil {
				continue
			}
			if checked++; !slices.Contains(oldKeys, m[1]) && newerKeys[m[1]] == "" {
				t.Errorf("%s:%d: look %s up in src/core/load-fragment-gperf.gperf.m4 of systemd 239, and add it to oldKeys or newerKeys", file, i+1, m[1])
			}
		}
	}
	if checked == 0 {
		t.Error("found no units")
	}
}
