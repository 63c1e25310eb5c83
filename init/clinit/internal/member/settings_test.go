// SPDX-License-Identifier: Apache-2.0

package member

import (
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

func TestWrittenDefaultsDoNotDiffer(t *testing.T) {
	own := &settings.Settings{HeartbeatThreshold: 61, IdleTimeoutMS: 30000}
	for theirs, want := range map[settings.Settings]int{
		{HeartbeatThreshold: 61}: 0,
		{HeartbeatThreshold: 61, KeepaliveDelayMS: 2000, FenceMethod: "reset"}: 0,
		{IdleTimeoutMS: 30000}:                       1,
		{HeartbeatThreshold: 61, BootCluster: "web"}: 1,
	} {
		infos := nodeInfos{own: localInfo(Plan{}, own), settings: own, others: map[string]receivedInfo{"beta": {Card: localInfo(Plan{}, &theirs)}}}
		if got := infos.nodes(map[string]peer{"beta": {}})[0].Differs; len(got) != want {
			t.Errorf("%+v: got %q", theirs, got)
		}
		if equal := settingsSum(&theirs) == settingsSum(own); equal != (want == 0) {
			t.Errorf("%+v: the checksums are equal: %t", theirs, equal)
		}
		// 0.7.0 publishes the sum of the values that are written out, and compares with matchesSettings.
		released := sumWithTiming(&theirs, theirs.Timing())
		if matchesSettings(released, own) != (want == 0) || matchesSettings(settingsSum(own), &theirs) != (want == 0) {
			t.Errorf("%+v: the result differs beside 0.7.0", theirs)
		}
	}
}
