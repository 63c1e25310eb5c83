// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"reflect"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/internal/tree"
)

// Answers holds settings that were entered by a user or read from an answer file. A nil field keeps
// the value in the settings file.
type Answers struct {
	Enabled            *bool
	Stack              *string
	Cluster            *string // empty or "none" clears it
	HeartbeatThreshold *int64  // 0 means the kernel's default, as in the next three fields
	IdleTimeoutMS      *int64
	KeepaliveDelayMS   *int64
	ReconnectDelayMS   *int64
	FenceMethod        *string // empty means the kernel's default
	Node               *string // empty means the node that matches the host name
	KnownConnections   *string // as in the settings file
	StorageFencing     *bool
	IfDeclaredDead     *string // empty means Reset
	FenceAfter         *string // empty means DefaultFenceAfter
	FenceRestart       *bool
	WatchdogFencing    *string // true, false or seconds; empty means false
	Notify             *string // empty means no messages
}

// NoCluster is the answer that clears the cluster to start at boot, as in the dialogue
// of the C init script.
const NoCluster = "none"

// answer links a variable to its field in Answers.
type answer struct {
	variable string
	to       any // **bool, **string or **int64
}

// all returns the answers in the order of the template.
func (a *Answers) all() []answer {
	return []answer{
		{Enabled, &a.Enabled}, {Stack, &a.Stack}, {BootCluster, &a.Cluster},
		{HeartbeatThreshold, &a.HeartbeatThreshold}, {IdleTimeoutMS, &a.IdleTimeoutMS},
		{KeepaliveDelayMS, &a.KeepaliveDelayMS}, {ReconnectDelayMS, &a.ReconnectDelayMS},
		{FenceMethod, &a.FenceMethod}, {Node, &a.Node}, {KnownConnections, &a.KnownConnections},
		{StorageFencing, &a.StorageFencing}, {IfDeclaredDead, &a.IfDeclaredDead},
		{FenceAfter, &a.FenceAfter}, {FenceRestart, &a.FenceRestart},
		{WatchdogFencing, &a.WatchdogFencing}, {Notify, &a.Notify},
	}
}

// Or returns a with its nil fields filled in with copies of the values in other.
func (a Answers) Or(other Answers) Answers {
	all, others := reflect.ValueOf(&a).Elem(), reflect.ValueOf(other)
	for i := range all.NumField() {
		if field, value := all.Field(i), others.Field(i).Elem(); field.IsNil() && value.IsValid() {
			field.Set(reflect.New(value.Type()))
			field.Elem().Set(value)
		}
	}
	return a
}

// Changes returns the variables that the answers set, in the order of the template.
func (a Answers) Changes() []Change {
	var changes []Change
	for _, each := range a.all() {
		// to points to a field, which is nil if there is no answer. The answers
		// 0 and NoCluster become the empty value, which selects the default.
		value, answered := "", false
		switch to := each.to.(type) {
		case **bool:
			answered = *to != nil
			if answered {
				value = strconv.FormatBool(**to)
			}
		case **string:
			answered = *to != nil
			if answered && (each.variable != BootCluster || **to != NoCluster) {
				value = **to
			}
		case **int64:
			answered = *to != nil
			if answered && **to != 0 {
				value = strconv.FormatInt(**to, 10)
			}
		}
		if answered {
			changes = append(changes, Change{each.variable, value})
		}
	}
	return changes
}

// MaxAnswers is the maximum size of an answer file in bytes. A file with every answer takes a tenth of it.
const MaxAnswers = 4 << 10

// answerKeys returns the keys of an answer file.
func answerKeys() (keys []string) {
	for _, each := range new(Answers).all() {
		keys = append(keys, keyOf(each.variable))
	}
	return keys
}

// ReadAnswers parses an answer file. The format is TOML with top-level keys, each at most once.
//
//	enabled = true
//	cluster = "web"
//	heartbeat_threshold = 61
//
// It never fails. Unless the syntax is broken, the findings report all problems at once: unknown
// keys, values of the wrong type, and values that a settings file must not hold. The answers
// contain everything that could be parsed. Check Findings.Err before using them. The name is only
// used as the file name in the findings.
func ReadAnswers(name string, text []byte) (Answers, Findings) {
	var answers Answers
	r, root := tree.Read(name, string(text), MaxAnswers, "KEY = VALUE, a line each")
	if root == nil {
		return answers, r.Findings
	}
	root = r.Table("the answer file", root, answerKeys(), nil)
	for _, each := range answers.all() {
		key := keyOf(each.variable)
		value := root.Table[key]
		if value == nil {
			continue
		}
		// These two variables take words as well as numbers, so their fields
		// are strings. Accept TOML's numbers for both, and its booleans for
		// WatchdogFencing.
		if seconds, is := value.Value.(int64); is && (each.variable == FenceAfter || each.variable == WatchdogFencing) {
			value.Value = strconv.FormatInt(seconds, 10)
		} else if on, is := value.Value.(bool); is && each.variable == WatchdogFencing {
			value.Value = strconv.FormatBool(on)
		}
		switch to := each.to.(type) {
		case **bool:
			*to = r.Switch(root, key)
		case **string:
			*to = r.Text(root, key)
			if *to != nil {
				**to = strings.TrimSpace(textfile.PlainBlanks(**to))
			}
		case **int64:
			*to = r.Number(root, key)
		}
		// Check the answer that was just read.
		for _, c := range answers.Changes() {
			if refused, is := errors.AsType[*ChangeError](c.Check()); is && c.Variable == each.variable {
				r.Report(value, tree.Fault(CodeAnswer, refused.Found, refused.Expected, refused.Mend))
			}
		}
	}
	r.Findings.Sort()
	return answers, r.Findings
}

// keyOf returns the key of a variable: idle_timeout_ms for O2CB_IDLE_TIMEOUT_MS.
func keyOf(variable string) string {
	if variable == BootCluster {
		return "cluster"
	}
	return strings.ToLower(strings.TrimPrefix(variable, "O2CB_"))
}
