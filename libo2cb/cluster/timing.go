// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// Timing holds a cluster's timeouts. They should be equal on all nodes. The kernel refuses to connect to a node
// with a different idle timeout, keepalive delay or dead threshold.
//
// A zero field is unknown, or is to be left unchanged.
type Timing struct {
	IdleTimeout    time.Duration // silence on a connection before it is given up; 30 s by default
	KeepaliveDelay time.Duration // silence before a keepalive packet is sent; 2 s by default
	ReconnectDelay time.Duration // pause before the next attempt to connect; 2 s by default
	DeadThreshold  int           // missed heartbeats until a node is dead, plus one; 31 by default, at least 3
	FenceMethod    string        // what a cut-off node does to itself: "reset" (default) or "panic"
}

// heartbeatInterval is the time between two heartbeats of a node. O2HB_REGION_TIMEOUT_MS in
// fs/ocfs2/cluster/heartbeat.h.
const heartbeatInterval = 2 * time.Second

// DeadTime returns how long a node must be silent on disk to be declared dead, or 0 if the
// threshold is unknown. A node that cannot write resets itself after the same time
// (O2HB_MAX_WRITE_TIMEOUT_MS in fs/ocfs2/cluster/heartbeat.h).
func (t Timing) DeadTime() time.Duration {
	if t.DeadThreshold == 0 {
		return 0
	}
	return time.Duration(t.DeadThreshold-1) * heartbeatInterval
}

// Setting is the name in configfs of one value of a Timing. settings.Variable returns its name in the settings file.
type Setting string

// The settings of a Timing. See o2nm_cluster_attrs in fs/ocfs2/cluster/nodemanager.c,
// o2hb_heartbeat_group_attrs in fs/ocfs2/cluster/heartbeat.c.
const (
	IdleTimeout    Setting = "idle_timeout_ms"
	KeepaliveDelay Setting = "keepalive_delay_ms"
	ReconnectDelay Setting = "reconnect_delay_ms"
	DeadThreshold  Setting = "dead_threshold"
	FenceMethod    Setting = "fence_method"
)

// TimingSettings returns the settings of a Timing in the order of its fields.
func TimingSettings() []Setting {
	return []Setting{IdleTimeout, KeepaliveDelay, ReconnectDelay, DeadThreshold, FenceMethod}
}

// Get returns a setting as the kernel prints it, or "" if it is zero.
func (t Timing) Get(s Setting) string {
	switch s {
	case IdleTimeout:
		return milliseconds(t.IdleTimeout)
	case KeepaliveDelay:
		return milliseconds(t.KeepaliveDelay)
	case ReconnectDelay:
		return milliseconds(t.ReconnectDelay)
	case DeadThreshold:
		return number(int64(t.DeadThreshold))
	case FenceMethod:
		return t.FenceMethod
	}
	return ""
}

// Only returns t with all settings except s set to zero.
func (t Timing) Only(s Setting) Timing {
	switch s {
	case IdleTimeout:
		return Timing{IdleTimeout: t.IdleTimeout}
	case KeepaliveDelay:
		return Timing{KeepaliveDelay: t.KeepaliveDelay}
	case ReconnectDelay:
		return Timing{ReconnectDelay: t.ReconnectDelay}
	case DeadThreshold:
		return Timing{DeadThreshold: t.DeadThreshold}
	case FenceMethod:
		return Timing{FenceMethod: t.FenceMethod}
	}
	return Timing{}
}

// Or returns t with each zero field taken from other.
func (t Timing) Or(other Timing) Timing {
	return Timing{
		IdleTimeout:    cmp.Or(t.IdleTimeout, other.IdleTimeout),
		KeepaliveDelay: cmp.Or(t.KeepaliveDelay, other.KeepaliveDelay),
		ReconnectDelay: cmp.Or(t.ReconnectDelay, other.ReconnectDelay),
		DeadThreshold:  cmp.Or(t.DeadThreshold, other.DeadThreshold),
		FenceMethod:    cmp.Or(t.FenceMethod, other.FenceMethod),
	}
}

func milliseconds(d time.Duration) string { return number(d.Milliseconds()) }

func number(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// timingJSON is a Timing with the kernel's names and units.
type timingJSON struct {
	IdleTimeoutMS    int64  `json:"idle_timeout_ms,omitempty"`
	KeepaliveDelayMS int64  `json:"keepalive_delay_ms,omitempty"`
	ReconnectDelayMS int64  `json:"reconnect_delay_ms,omitempty"`
	DeadThreshold    int    `json:"dead_threshold,omitempty"`
	FenceMethod      string `json:"fence_method,omitempty"`
}

// MarshalJSON writes the settings that are not zero, under their names.
func (t Timing) MarshalJSON() ([]byte, error) {
	return json.Marshal(timingJSON{
		IdleTimeoutMS:    t.IdleTimeout.Milliseconds(),
		KeepaliveDelayMS: t.KeepaliveDelay.Milliseconds(),
		ReconnectDelayMS: t.ReconnectDelay.Milliseconds(),
		DeadThreshold:    t.DeadThreshold,
		FenceMethod:      t.FenceMethod,
	})
}

// UnmarshalJSON reads what MarshalJSON writes.
func (t *Timing) UnmarshalJSON(data []byte) error {
	var j timingJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return err
	}
	*t = Timing{
		IdleTimeout:    time.Duration(j.IdleTimeoutMS) * time.Millisecond,
		KeepaliveDelay: time.Duration(j.KeepaliveDelayMS) * time.Millisecond,
		ReconnectDelay: time.Duration(j.ReconnectDelayMS) * time.Millisecond,
		DeadThreshold:  j.DeadThreshold,
		FenceMethod:    j.FenceMethod,
	}
	return nil
}

// Codes of the violations in a Timing.
const (
	CodeTimingRange   Code = "timing-range"   // a number that the kernel refuses or ignores
	CodeTimingLow     Code = "timing-low"     // a number below the minimum of the C init script's dialogue
	CodeKeepaliveIdle Code = "keepalive-idle" // a keepalive delay that reaches the idle timeout
	CodeFenceMethod   Code = "fence-method"   // neither reset nor panic
)

// DefaultTiming returns the kernel's defaults, from tcp.h, heartbeat.c and nodemanager.c (fence
// method 0) in fs/ocfs2/cluster.
func DefaultTiming() Timing {
	return Timing{
		IdleTimeout:    30 * time.Second,
		KeepaliveDelay: 2 * time.Second,
		ReconnectDelay: 2 * time.Second,
		DeadThreshold:  31,
		FenceMethod:    "reset",
	}
}

// MaxTimingNumber is the highest number that the kernel accepts (o2nm_cluster_attr_write in
// fs/ocfs2/cluster/nodemanager.c).
const MaxTimingNumber = math.MaxUint32 - 1

// TimingLimit returns the highest number that this program accepts. That is the kernel's limit or,
// on a 32-bit machine, the largest int, which is 24 days in milliseconds.
func TimingLimit() uint64 { return min(uint64(MaxTimingNumber), math.MaxInt) }

// timingLimits returns the lowest values of a setting that the kernel and the dialogue of the C
// init script (o2cb.init.sh) accept.
//
// The kernel ignores a threshold of O2HB_MIN_DEAD_THRESHOLD (fs/ocfs2/cluster/heartbeat.h) or
// less.
func timingLimits(s Setting) (least, usual uint64) {
	switch s {
	case DeadThreshold:
		return 3, 7
	case IdleTimeout:
		return 1, 5000
	case KeepaliveDelay:
		return 1, 1000
	}
	return 1, 2000
}

// LeastUsual returns the lowest value of a setting that the dialogue of the C init script accepts.
// CheckTimingNumber warns about lower values.
func LeastUsual(s Setting) uint64 {
	_, usual := timingLimits(s)
	return usual
}

// CheckTimingNumber checks the value of a numeric setting. It returns an error if the kernel does
// not accept the value, and a warning if a busy node could easily be declared dead with it.
func CheckTimingNumber(s Setting, n uint64) []Violation { return CheckTimingAs(string(s), s, n) }

// CheckTimingAs is like CheckTimingNumber, but uses the given name for the setting in messages.
func CheckTimingAs(name string, s Setting, n uint64) []Violation {
	subject := Subject{Kind: KindCluster, Attribute: string(s)}
	least, usual := timingLimits(s)
	if n < least || n > TimingLimit() {
		return []Violation{{
			Subject: subject, Code: CodeTimingRange, Severity: SeverityError,
			Found:    fmt.Sprintf("%s is %d, which is out of range", name, n),
			Expected: fmt.Sprintf("%d to %d", least, TimingLimit()),
			Mend:     "correct the number, or leave it out for the kernel's default",
		}}
	}
	if n < usual {
		return []Violation{{
			Subject: subject, Code: CodeTimingLow, Severity: SeverityWarning,
			Found:    fmt.Sprintf("%s is %d, at which a busy node is easily declared dead", name, n),
			Expected: fmt.Sprintf("at least %d, as the C init script asks for", usual),
			Mend:     "raise it, on all nodes",
		}}
	}
	return nil
}

// CheckFenceMethod returns a violation unless a fence method is reset or panic
// (o2nm_fence_method_desc in fs/ocfs2/cluster/nodemanager.c).
func CheckFenceMethod(method string) []Violation {
	if method == "reset" || method == "panic" {
		return nil
	}
	return []Violation{{
		Subject: Subject{Kind: KindCluster, Attribute: string(FenceMethod)},
		Code:    CodeFenceMethod, Severity: SeverityError,
		Found: fmt.Sprintf("fence method %q", shorten(method)), Expected: "reset or panic",
		Mend: "write reset, or leave it out for the kernel's default",
	}}
}

// Check returns all violations in the nonzero settings. The attribute of each subject is the setting.
func (t Timing) Check() []Violation { return t.CheckAs(func(s Setting) string { return string(s) }) }

// CheckAs is like Check, but calls name to get the settings' names for messages.
func (t Timing) CheckAs(name func(Setting) string) []Violation {
	var found []Violation
	for _, s := range []struct {
		setting Setting
		number  int64
	}{
		{IdleTimeout, t.IdleTimeout.Milliseconds()},
		{KeepaliveDelay, t.KeepaliveDelay.Milliseconds()},
		{ReconnectDelay, t.ReconnectDelay.Milliseconds()},
		{DeadThreshold, int64(t.DeadThreshold)},
	} {
		if s.number != 0 {
			// A negative number converts to one that is out of range.
			found = append(found, CheckTimingAs(name(s.setting), s.setting, uint64(s.number))...)
		}
	}
	if !slices.ContainsFunc(found, func(v Violation) bool { return v.Severity == SeverityError }) {
		found = append(found, t.checkKeepalive(name)...)
	}
	if t.FenceMethod != "" {
		found = append(found, CheckFenceMethod(t.FenceMethod)...)
	}
	return found
}

// checkKeepalive checks that the keepalive delay is below the idle timeout. An unset value counts
// as the kernel's default.
func (t Timing) checkKeepalive(name func(Setting) string) []Violation {
	used := t.Or(DefaultTiming())
	if used.KeepaliveDelay < used.IdleTimeout {
		return nil
	}
	// Attach the violation to a setting that t has set.
	about := KeepaliveDelay
	if t.KeepaliveDelay == 0 {
		about = IdleTimeout
	}
	return []Violation{{
		Subject: Subject{Kind: KindCluster, Attribute: string(about)}, Code: CodeKeepaliveIdle, Severity: SeverityError,
		Found: fmt.Sprintf("%s is %d and %s is %d, which the kernel refuses",
			name(KeepaliveDelay), used.KeepaliveDelay.Milliseconds(),
			name(IdleTimeout), used.IdleTimeout.Milliseconds()),
		Expected: "a delay below the timeout", Mend: "set both, the delay to a tenth of the timeout or so",
	}}
}
