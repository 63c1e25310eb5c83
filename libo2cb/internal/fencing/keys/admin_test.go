// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestAdministration(t *testing.T) {
	reserve := func(m *machine) error { return Reserve(m.t.Context(), m.self, "sda") }
	clearDisk := func(m *machine) error { return Clear(m.t.Context(), m.self, "sda", false) }
	forceClear := func(m *machine) error { return Clear(m.t.Context(), m.self, "sda", true) }
	addKey := func(m *machine) error { _, err := AddKey(m.t.Context(), m.self, "sda"); return err }
	removeKey := func(m *machine) error { _, err := RemoveKey(m.t.Context(), m.self, "sda"); return err }

	type steps []func(*machine)
	use := (*machine).useSda
	otherLives := func(m *machine) { m.volumes["sda"].beats[other] = beats{until: never} }
	otherCrashed := func(m *machine) { m.volumes["sda"].beats[other] = beats{} }
	otherIsLate := func(m *machine) { m.volumes["sda"].beats[other] = beats{fresh: true} }
	otherData := func(m *machine) { m.addVolume(m.sda, "sda2").openErr = volume.ErrNotOCFS2 }
	otherStopped := func(m *machine) { m.volumes["sda"].beats[other] = stopped }
	otherHasSlot := func(m *machine) { m.volumes["sda"].slotMap = []int{other} }
	otherKeyless := func(m *machine) { m.sda.Unregister(firstKey(other)) }
	foreign := func(m *machine) { m.sda.keys = append(m.sda.keys, foreignKey) }
	otherType := func(m *machine) { m.sda.otherType = true }
	offline := func(m *machine) { m.offline = true }
	ignores := func(m *machine) { m.sda.ignores = true }
	unreadable := func(m *machine) { m.volumes["sda"].readErr = unix.EIO }
	unsuitable := func(m *machine) { m.sda.checkErr = reservation.ErrUnsupported }
	mount := func(m *machine) { m.mount("sda") }
	unmount := func(m *machine) { m.mounts = nil }
	maintain := func(m *machine) { checkError(m.t, addKey(m), "") }
	othersMaintain := func(m *machine) { m.sda.keys = append(m.sda.keys, firstKey(maintenance)) }
	const withMaintenance = "reserved [0 2 255]"

	for name, tt := range map[string]struct {
		command   func(*machine) error
		before    steps
		disk, err string
	}{
		"reserve":                            {reserve, steps{unreserve, use, otherLives}, allKeys, ""},
		"reserve again":                      {reserve, steps{use}, allKeys, ""},
		"reserve with a live keyless node":   {reserve, steps{unreserve, use, otherKeyless, otherLives}, "[1 2]", "has no key"},
		"reserve with a keyless slot":        {reserve, steps{unreserve, use, otherKeyless, otherHasSlot}, "[1 2]", "has no key"},
		"reserve with a dead keyless node":   {reserve, steps{unreserve, use, otherKeyless, otherCrashed}, withoutOther, ""},
		"reserve with a late keyless node":   {reserve, steps{unreserve, use, otherKeyless, otherIsLate}, "[1 2]", "has no key"},
		"reserve with unknown users":         {reserve, steps{unreserve, use, unreadable}, "[0 1 2]", "input/output"},
		"reserve without a key":              {reserve, steps{unreserve}, "[0 2]", "this node has no key"},
		"reserve with a foreign key":         {reserve, steps{unreserve, use, foreign}, "[0 1 2 x]", "another program"},
		"reserve over another type":          {reserve, steps{use, otherType}, allKeys, "another program"},
		"reserve an unsuitable disk":         {reserve, steps{unreserve, use, unsuitable}, "[0 1 2]", reservation.ErrUnsupported.Error()},
		"reserve offline":                    {reserve, steps{unreserve, offline}, "[0 2]", "no cluster"},
		"reserve is ignored":                 {reserve, steps{unreserve, use, ignores}, "[0 1 2]", "does not keep"},
		"clear":                              {clearDisk, steps{use, otherLives}, "[]", ""},
		"clear beside other data":            {clearDisk, steps{use, otherData}, "[]", ""},
		"clear only keys":                    {clearDisk, steps{unreserve, otherKeyless, otherLives}, "[]", ""},
		"clear with a fenced node":           {clearDisk, steps{use, otherKeyless, otherCrashed}, withoutOther, "was fenced"},
		"clear with a stopped node":          {clearDisk, steps{use, otherKeyless, otherStopped}, "[]", ""},
		"clear with a foreign key":           {clearDisk, steps{use, foreign}, "reserved [0 1 2 x]", "another program"},
		"clear another type":                 {clearDisk, steps{use, otherType}, allKeys, "another program"},
		"clear offline":                      {clearDisk, steps{offline}, "[]", ""},
		"clear offline with a user":          {clearDisk, steps{offline, otherLives}, withoutMe, "uses a volume"},
		"clear is ignored":                   {clearDisk, steps{use, ignores}, allKeys, "does not remove"},
		"force with a fenced node":           {forceClear, steps{use, otherKeyless, otherCrashed}, "[]", ""},
		"force on a fenced node":             {forceClear, steps{use, fenceMe}, withoutMe, "reboot this node"},
		"add a key":                          {addKey, nil, withMaintenance, ""},
		"add a key twice":                    {addKey, steps{maintain}, withMaintenance, ""},
		"add a key beside the node's":        {addKey, steps{use}, allKeys, ""},
		"add a key to an unreserved disk":    {addKey, steps{unreserve}, "[0 2]", ""},
		"add a key to another type":          {addKey, steps{otherType}, withoutMe, "another program"},
		"add a key under a mount":            {addKey, steps{mount}, withoutMe, "reboot this node"},
		"add a key under a fenced heartbeat": {addKey, steps{use, unmount, fenceMe}, withoutMe, "reboot this node"},
		"remove a key":                       {removeKey, steps{maintain}, withoutMe, ""},
		"remove a key that is in use":        {removeKey, steps{maintain, mount}, withMaintenance, "still uses"},
		"remove another machine's key":       {removeKey, steps{othersMaintain}, withMaintenance, ""},
		"remove the node's key":              {removeKey, steps{use}, allKeys, ""},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			for _, step := range tt.before {
				step(m)
			}
			checkError(t, tt.command(m), tt.err)
			m.sda.expect(t, tt.disk)
		})
	}
}

func TestInspect(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*machine)
		state  string
	}{
		"reserved":        {asIs, Protected},
		"only keys":       {unreserve, Waiting},
		"empty":           {func(m *machine) { _ = m.sda.Clear(0) }, Off},
		"another type":    {func(m *machine) { m.sda.otherType = true }, Unsupported},
		"a foreign key":   {func(m *machine) { unreserve(m); m.sda.keys = []uint64{foreignKey} }, Unsupported},
		"unsuitable":      {func(m *machine) { unreserve(m); m.sda.checkErr = reservation.ErrUnsupported }, Unsupported},
		"without cluster": {func(m *machine) { m.offline = true }, Protected},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			tt.change(m)
			if all, err := Inspect(m.self, "sda"); err != nil || len(all) != 1 || all[0].State != tt.state {
				t.Errorf("%+v, %v; want %s", all, err, tt.state)
			}
		})
	}
}
