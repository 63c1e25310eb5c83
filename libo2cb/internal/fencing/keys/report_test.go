// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// messages is the log of a service.
type messages struct {
	mu    sync.Mutex
	lines []string
}

func (l *messages) Errorf(format string, args ...any) { l.Warnf(format, args...) }

func (l *messages) Warnf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

// expect fails unless the log has one line for each part, which contains that part.
func (l *messages) expect(t *testing.T, parts ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.EqualFunc(l.lines, parts, strings.Contains) {
		t.Errorf("the log has %q, want %q", l.lines, parts)
	}
}

// sda is mounted. Some cases change it in second 2.
func TestReportAndLog(t *testing.T) {
	const (
		registered = "registered this node's key"
		lost       = "has lost its reservation"
		ioError    = "input/output error"
		foreign    = "another program"
		noPath     = "a path has no key"
	)
	unsupported := reservation.ErrUnsupported.Error()
	type steps []func(*machine)
	hasKey := func(m *machine) { m.register(m.sda) }
	noThird := func(m *machine) { m.sda.Unregister(firstKey(third)) }
	noReservations := func(m *machine) { m.sda.readErr = reservation.ErrUnsupported }
	unsuitable := func(m *machine) { m.sda.checkErr = reservation.ErrUnsupported }
	checkFails := func(m *machine) { m.sda.checkErr = unix.EIO }
	unreadable := func(m *machine) { m.volumes["sda"].openErr = unix.EIO }
	foreignUser := func(m *machine) { m.sda.keys = append(m.sda.keys, foreignKey) }
	deadPath := func(m *machine) { m.sda.paths = []string{"sdx"} }
	ignores := func(m *machine) { m.sda.ignores = true }
	risky := func(m *machine) { m.sda.risk = errors.New("it is passed through") }
	global := func(m *machine) { m.cluster.HeartbeatMode = cluster.GlobalHeartbeat }
	ownRegion := func(m *machine) { m.beat("sda") }
	neighbour := func(m *machine) { m.addVolume(m.sda, "sda2") }
	nameless := func(m *machine) { m.volumes["sda2"].super.ClusterName = "" }
	usesNeighbour := func(m *machine) { m.mount("sda2") }
	reserves := []string{registered, "reserved sda"}
	cleared := func(m *machine) { m.sda.keys, m.sda.reserved = nil, false }

	for name, tt := range map[string]struct {
		off, empty     bool // the setting; it is true without these
		before         steps
		later          func(*machine)
		state, problem string
		log            []string
	}{
		"the last key":         {before: steps{unreserve}, state: Protected, log: []string{registered, "reserved sda"}},
		"a node has no key":    {before: steps{unreserve, noThird}, state: Waiting, log: []string{registered}},
		"a dead path":          {before: steps{hasKey, deadPath}, state: Protected, problem: noPath, log: []string{noPath}},
		"waiting, a dead path": {before: steps{unreserve, noThird, hasKey, deadPath}, state: Waiting, problem: noPath, log: []string{noPath}},
		"no key":               {state: Failed, problem: "has no key", log: []string{"has no key"}},
		"the key is dropped":   {before: steps{unreserve, ignores}, state: Failed, problem: "does not keep", log: []string{"does not keep"}},
		"a foreign key":        {before: steps{unreserve, foreignUser}, state: Unsupported, problem: foreign, log: []string{foreign}},
		"no reservations":      {before: steps{noReservations}, state: Unsupported, problem: unsupported, log: []string{unsupported}},
		"unsuitable":           {before: steps{unreserve, unsuitable}, state: Unsupported, problem: unsupported, log: []string{unsupported}},
		"the check fails":      {before: steps{unreserve, checkFails}, state: Failed, problem: ioError, log: []string{ioError}},
		"an unreadable volume": {before: steps{unreserve, unreadable}, state: Failed, problem: ioError, log: []string{ioError}},
		"unreadable keys":      {before: steps{failDisk}, state: Failed, problem: ioError, log: []string{ioError}},
		"cleared":              {before: steps{hasKey}, later: cleared, state: Lost, log: []string{registered, lost}},
		"another server": {
			before: steps{hasKey}, later: noReservations,
			state: Lost, problem: unsupported, log: []string{lost, unsupported},
		},
		"another server, never reserved": {
			before: steps{unreserve, noThird, hasKey}, later: noReservations,
			state: Unsupported, problem: unsupported, log: []string{unsupported},
		},
		"another server before the start": {
			before: steps{hasKey, noReservations},
			state:  Unsupported, problem: unsupported, log: []string{unsupported},
		},

		"true, a risky disk": {before: steps{unreserve, risky}, state: Protected, log: []string{registered, "reserved sda"}},

		"empty, the last key":       {empty: true, before: steps{unreserve}, state: Protected, log: []string{registered, "reserved sda"}},
		"empty, a node has no key":  {empty: true, before: steps{unreserve, noThird}, state: Waiting, log: []string{registered}},
		"empty, a risky disk":       {empty: true, before: steps{unreserve, risky}, state: Off, problem: "passed", log: []string{"passed"}},
		"empty, risky and reserved": {empty: true, before: steps{hasKey, risky}, state: Protected},
		"empty, unsuitable":         {empty: true, before: steps{unreserve, unsuitable}, state: Unsupported, problem: unsupported},
		"empty, the check fails":    {empty: true, before: steps{unreserve, checkFails}, state: Unsupported, problem: ioError},
		"empty, the key is dropped": {empty: true, before: steps{unreserve, ignores}, state: Unsupported, problem: "does not keep"},
		"empty, a foreign key":      {empty: true, before: steps{unreserve, foreignUser}, state: Unsupported, problem: foreign},
		"empty, a global heartbeat elsewhere": {
			empty: true, before: steps{unreserve, global},
			state: Off, problem: "has not mounted", log: []string{"has not mounted"},
		},
		"empty, the helper has registered": {empty: true, before: steps{unreserve, global, hasKey}, state: Protected, log: reserves[1:]},
		"empty, a global heartbeat here":   {empty: true, before: steps{unreserve, global, ownRegion}, state: Protected, log: reserves},
		"empty, a volume of this cluster":  {empty: true, before: steps{unreserve, neighbour}, state: Protected, log: reserves},
		"empty, a nameless volume": {
			empty: true, before: steps{unreserve, neighbour, nameless},
			state: Off, problem: "another cluster", log: []string{"another cluster"},
		},
		"empty, a nameless volume in use": {
			empty: true, before: steps{unreserve, neighbour, nameless, usesNeighbour},
			state: Protected, log: reserves,
		},
		"empty, cleared": {
			empty: true, before: steps{hasKey}, later: cleared,
			state: Waiting, log: []string{registered, "no longer reserved"},
		},

		"off":                  {off: true, before: steps{unreserve}, state: Off},
		"off, unsuitable":      {off: true, before: steps{unreserve, unsuitable}, state: Unsupported, problem: unsupported},
		"off, the check fails": {off: true, before: steps{unreserve, checkFails}, state: Unsupported, problem: ioError},
		"off, unreadable keys": {off: true, before: steps{failDisk}, state: Unsupported, problem: ioError},
		"off, cleared":         {off: true, before: steps{hasKey}, later: cleared, state: Off},
		"off, another server":  {off: true, before: steps{hasKey}, later: noReservations, state: Unsupported, problem: unsupported},
		"off, a reserved disk fails": {
			off: true, before: steps{hasKey, failDisk},
			state: Failed, problem: ioError, log: []string{ioError},
		},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			m.mount("sda")
			for _, step := range tt.before {
				step(m)
			}
			log := new(messages)
			s := New(watch.New(t.Context(), m.self, m.cluster), log)
			s.Follow(t.Context(), &settings.Settings{StorageFencing: !tt.off && !tt.empty, StorageFencingOff: tt.off})
			m.runUntil(2)
			if tt.later != nil {
				_ = m.sda.do(func() { tt.later(m) })
			}
			m.runUntil(5)
			got := s.Reports()[0]
			if got.State != tt.state || !strings.Contains(got.Problem, tt.problem) || (got.Problem == "") != (tt.problem == "") {
				t.Errorf("the state is %s, with the problem %q", got.State, got.Problem)
			}
			log.expect(t, tt.log...)
		})
	}
}

func TestReportNamesKeys(t *testing.T) {
	play(t, "all kinds", func(t *testing.T, m *machine) {
		m.sda.keys = append(m.sda.keys, firstKey(maintenance), foreignKey, 0)
		all, err := Inspect(m.self, "sda")
		checkError(t, err, "")
		if got := fmt.Sprint(all[0].Keys, all[0].Missing); got != "[other third maintenance 0x0000000000001234] [this]" {
			t.Errorf("the keys and the missing nodes are %s", got)
		}
	})
}

func TestCommandsWithoutReservations(t *testing.T) {
	play(t, "a loop device", func(t *testing.T, m *machine) {
		if all, err := Inspect(m.self, "loop0"); err != nil || len(all) != 1 || all[0].State != Unsupported {
			t.Errorf("Inspect returns %+v, %v", all, err)
		}
		if added, err := AddKey(t.Context(), m.self, "loop0"); added || err != nil {
			t.Errorf("AddKey returns %t, %v", added, err)
		}
		if removed, err := RemoveKey(t.Context(), m.self, "loop0"); removed || err != nil {
			t.Errorf("RemoveKey returns %t, %v", removed, err)
		}
	})
}
