// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Interview asks a user for the settings one question at a time, like "configure" of the C init
// script. It does no I/O, so any user interface can drive it:
//
//	for i := NewInterview(current); !i.Done(); {
//		show(i.Prompt())
//		note, err := i.Answer(fetch()) // after an error the question is asked again
//	}
//
// The questions follow the order of the original README. Enabled and cluster come first, so a
// script that knows only those may end there. The stack and the timing follow.
type Interview struct {
	current    Settings
	answers    Answers
	at         topic  // the current question
	pending    string // an answer that belongs to the next question
	script     bool   // see FromScript
	stackFirst bool   // ask in the order of ocfs2-tools 1.8
}

// topic is what a question is about, in the usual order of the questions.
type topic int

const (
	aboutEnabled topic = iota
	aboutCluster
	aboutStack
	aboutThreshold
	aboutIdle
	aboutKeepalive
	aboutReconnect
	topicCount
)

// Asked returns the variables that an interview asks for.
func Asked() []string { return variables()[:topicCount] }

// NewInterview returns an Interview that starts from a machine's current settings.
func NewInterview(current Settings) *Interview { return &Interview{current: current} }

// FromScript declares that the answers were prepared in advance. The Interview then also accepts
// answers in the order of ocfs2-tools 1.4, which does not ask for the stack. The order of 1.8, with
// the stack before the cluster, is always accepted.
func (i *Interview) FromScript() { i.script = true }

// StackFirst asks for the stack before the cluster, for users who are used to ocfs2-tools 1.8. It
// must be called before the first answer. A cluster's name in place of the stack becomes the default
// of the next question.
func (i *Interview) StackFirst() { i.stackFirst = true }

// next goes on to the next question. With stackFirst, the order is enabled,
// stack, cluster, and then the numbers.
func (i *Interview) next() {
	switch {
	case i.stackFirst && i.at == aboutEnabled:
		i.at = aboutStack
	case i.stackFirst && i.at == aboutStack:
		i.at = aboutCluster
	case i.stackFirst && i.at == aboutCluster:
		i.at = aboutThreshold
	default:
		i.at++
	}
}

// Done reports whether all questions are answered.
func (i *Interview) Done() bool { return i.at == topicCount }

// Answers returns a copy of the answers so far. Settings that were kept are nil.
func (i *Interview) Answers() Answers { return Answers{}.Or(i.answers) }

// Prompt returns the current question with its default in brackets, as the C init script prints it
// (vendor/common/o2cb.init.sh in ocfs2-tools).
func (i *Interview) Prompt() string {
	switch i.at {
	case aboutEnabled:
		current := "n"
		if i.current.Enabled {
			current = "y"
		}
		return fmt.Sprintf("Load O2CB driver on boot (y/n) [%s]: ", current)
	case aboutCluster:
		return fmt.Sprintf("Cluster to start on boot (Enter \"none\" to clear) [%s]: ",
			*cmp.Or(i.answers.Cluster, &i.current.BootCluster))
	case aboutStack:
		return fmt.Sprintf("Cluster stack backing O2CB [%s]: ", cmp.Or(i.current.Stack, defaultStack))
	}
	n := i.number()
	return fmt.Sprintf("Specify %s%s (>=%d) [%d]: ", n.name, n.unit, n.minimum(), n.current)
}

// defaultStack is the label of the stack that this package is for.
const defaultStack = "o2cb"

// Keep skips the current question and keeps its value without checking it. Call it when the input has ended.
func (i *Interview) Keep() { i.next() }

// Pending returns an answer that was given too early and belongs to the current question.
func (i *Interview) Pending() (answer string, ok bool) {
	answer, i.pending = i.pending, ""
	return answer, answer != ""
}

// Answer answers the current question. An empty text keeps the current value. An error describes
// the allowed values, and the question stays open. A note, if any, explains how an answer that was
// out of order was interpreted, or that the stack changes.
func (i *Interview) Answer(text string) (note string, err error) {
	text = strings.TrimSpace(text)
	switch i.at {
	case aboutEnabled:
		err = i.enabled(text)
	case aboutCluster:
		err = i.answerCluster(text)
	case aboutStack:
		note, err = i.answerStack(text)
	default:
		err = i.number().accept(text)
	}
	if err == nil {
		i.next()
	}
	return note, err
}

// wrongAnswer describes the allowed answers, in the words of the C init script where possible.
type wrongAnswer string

func (w wrongAnswer) Error() string { return string(w) }

func wrong(format string, args ...any) error { return wrongAnswer(fmt.Sprintf(format, args...)) }

func (i *Interview) enabled(text string) error {
	yes := false
	switch strings.ToLower(text) {
	case "":
		return nil
	case "y", "yes":
		yes = true
	case "n", "no": // yes stays false
	default:
		return wrong("Invalid answer: %s (y or n)", text)
	}
	i.answers.Enabled = &yes
	return nil
}

func (i *Interview) cluster(text string) error {
	if text == "" {
		return nil
	}
	if text != NoCluster && (Change{BootCluster, text}).Check() != nil {
		return wrong("Invalid cluster name: %s (1 to %d letters, digits, - and _, the first one a letter; or none)",
			text, cluster.MaxClusterName)
	}
	i.answers.Cluster = &text
	return nil
}

func (i *Interview) stack(text string) error {
	if text == "" {
		return nil
	}
	if (Change{Stack, text}).Check() != nil {
		return wrong("Invalid cluster stack: %s (a label of %d letters or digits, such as %s)",
			text, stackLabelLength, defaultStack)
	}
	i.answers.Stack = &text
	return nil
}

// The dialogues of ocfs2-tools differ in their order, and scripts answer without reading the questions:
//
//	ours:  enabled, cluster, stack,   threshold, ...
//	1.8:   enabled, stack,   cluster, threshold, ...
//	1.4:   enabled, cluster,          threshold, ...
//
// The other orders show at our question about the stack, which then gets a cluster's name (1.8) or a number (1.4).

// answerStack takes the answer to the question about the stack, which may belong to another question.
func (i *Interview) answerStack(text string) (note string, err error) {
	switch {
	case text == "":
		return "", nil
	case i.script && isDecimal(text):
		i.pending = text
		return fmt.Sprintf("took %s for the heartbeat dead threshold: the answers have the order of ocfs2-tools 1.4, which asks for no stack", text), nil
	case i.isClusterForStack(text):
		return i.takeAsCluster(text), nil
	}
	if err := i.stack(text); err != nil {
		return "", err
	}
	if was := cmp.Or(i.current.Stack, defaultStack); text != was {
		return fmt.Sprintf("the cluster stack changes from %s to %s", was, text), nil
	}
	return "", nil
}

// isClusterForStack reports whether an answer to the question about the stack is meant as the cluster.
func (i *Interview) isClusterForStack(text string) bool {
	canBeCluster := text == NoCluster || (Change{BootCluster, text}).Check() == nil
	if !canBeCluster || text == defaultStack {
		return false
	}
	if i.answers.Cluster == nil {
		// The cluster was kept, or has not been asked for yet. Only the text itself shows what it is.
		return !i.isStack(text)
	}
	// In the order of 1.8, the question about the cluster has got the stack.
	return *i.answers.Cluster == defaultStack
}

// takeAsCluster stores an answer to the question about the stack as the cluster, and returns a note that says so.
// The earlier answer about the cluster, if there is one, becomes the stack.
func (i *Interview) takeAsCluster(text string) (note string) {
	i.answers.Stack = i.answers.Cluster
	i.answers.Cluster = &text
	if i.script {
		return fmt.Sprintf("took %s for the cluster: the answers have the order of ocfs2-tools 1.8, which asks for the stack first", text)
	}
	// A person may have mistyped the stack. With stackFirst, the next question is the cluster, and shows the text as
	// its default.
	i.stackFirst = true
	return fmt.Sprintf("took %s for the cluster, because it is not a known cluster stack; press Enter to confirm it", text)
}

// answerCluster takes the answer to the question about the cluster.
func (i *Interview) answerCluster(text string) error {
	// The cluster has an answer already only after takeAsCluster. If the user has swapped the two answers, this one is
	// the stack.
	if i.answers.Cluster != nil && i.isStack(text) {
		return i.stack(text)
	}
	return i.cluster(text)
}

// isStack reports whether an answer is the configured stack, or one that ocfs2-tools knows.
func (i *Interview) isStack(text string) bool {
	isKnown := text == defaultStack || text == "pcmk" || text == "cman"
	return isKnown || text == i.current.Stack
}

// numberQuestion is a question about a number.
type numberQuestion struct {
	name, unit string
	setting    cluster.Setting
	current    int64       // the current value, or the kernel's default if the file has none
	store      func(int64) // sets its field of Answers
	below      int64       // an exclusive upper limit, or 0
}

// number returns the current question, which must be about a number.
func (i *Interview) number() numberQuestion {
	current := i.current.Timing().Or(cluster.DefaultTiming())
	idle := current.IdleTimeout.Milliseconds()
	if i.answers.IdleTimeoutMS != nil {
		idle = *i.answers.IdleTimeoutMS
	}
	switch i.at {
	case aboutThreshold:
		return numberQuestion{
			name:    "heartbeat dead threshold",
			setting: cluster.DeadThreshold,
			current: int64(current.DeadThreshold),
			store:   func(n int64) { i.answers.HeartbeatThreshold = &n },
		}
	case aboutIdle:
		return numberQuestion{
			name:    "network idle timeout",
			unit:    " in ms",
			setting: cluster.IdleTimeout,
			current: idle,
			store:   func(n int64) { i.answers.IdleTimeoutMS = &n },
		}
	case aboutKeepalive:
		return numberQuestion{
			name:    "network keepalive delay",
			unit:    " in ms",
			setting: cluster.KeepaliveDelay,
			current: current.KeepaliveDelay.Milliseconds(),
			store:   func(n int64) { i.answers.KeepaliveDelayMS = &n },
			below:   idle,
		}
	}
	return numberQuestion{
		name:    "network reconnect delay",
		unit:    " in ms",
		setting: cluster.ReconnectDelay,
		current: current.ReconnectDelay.Milliseconds(),
		store:   func(n int64) { i.answers.ReconnectDelayMS = &n },
	}
}

func (n numberQuestion) minimum() uint64 { return cluster.LeastUsual(n.setting) }

// accept checks and stores an answer. It compares even an unchanged keepalive delay with the idle
// timeout, because the previous answer may have lowered the timeout.
func (n numberQuestion) accept(text string) error {
	number := n.current
	if text != "" {
		if !isDecimal(text) {
			return wrong("Invalid %s value: %s (a number of at least %d)", n.name, text, n.minimum())
		}
		read, err := strconv.ParseUint(text, 10, 63)
		// The check fails for a number that is too low or too high. Above the
		// minimum it can only be too high.
		aboveLimit := err == nil && (Change{Variable(n.setting), text}).Check() != nil && read > n.minimum()
		switch {
		case errors.Is(err, strconv.ErrRange), aboveLimit:
			return wrong("%s cannot be more than %d", n.name, cluster.TimingLimit())
		case read < n.minimum():
			return wrong("%s cannot be less than %d", n.name, n.minimum())
		}
		number = int64(read)
	}
	if n.below != 0 && number >= n.below {
		return wrong("%s must be less than the network idle timeout of %d", n.name, n.below)
	}
	if text != "" {
		n.store(number)
	}
	return nil
}
