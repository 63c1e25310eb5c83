// SPDX-License-Identifier: Apache-2.0

package overlaps

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The volumes. Each is mounted on /NAME.
const (
	sharedA = "a"
	sharedB = "b"
	private = "p"
)

var volumes = []string{sharedA, sharedB, private}

// A draw is the state of the node at the beginning, and what happens then. Its text has the words of the state, and then
// each step after a bar:
//
//	mounted:a mounted:p clinit | 0 force interrupt:3.5 | 2.5 mount:b | 4 pause:15
type draw struct {
	// state has these words: offline, global (heartbeat), large (cluster.conf lists nine nodes), clinit (runs),
	// mounted:VOLUME, and beating:VOLUME (a heartbeat without a mount).
	state []string
	steps []step
}

type step struct {
	at        float64 // in seconds
	verb      string  // a key of commands, or join, start-clinit, stop-clinit or pause
	argument  string  // a volume, or the seconds of a pause
	interrupt float64 // Ctrl-C comes so many seconds later; 0: never
}

func (s step) String() string {
	text := fmt.Sprint(s.at, " ", s.verb)
	if s.argument != "" {
		text += ":" + s.argument
	}
	if s.interrupt > 0 {
		text += fmt.Sprint(" interrupt:", s.interrupt)
	}
	return text
}

func (d draw) String() string {
	parts := []string{strings.Join(d.state, " ")}
	for _, s := range d.steps {
		parts = append(parts, s.String())
	}
	return strings.Join(parts, " | ")
}

func parseDraw(t *testing.T, text string) draw {
	t.Helper()
	seconds := func(word string) float64 {
		value, err := strconv.ParseFloat(word, 64)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		return value
	}
	parts := strings.Split(text, "|")
	d := draw{state: strings.Fields(parts[0])}
	for _, part := range parts[1:] {
		words := strings.Fields(part)
		if len(words) < 2 {
			t.Fatalf("the step %q needs a time and a verb", part)
		}
		s := step{at: seconds(words[0])}
		s.verb, s.argument, _ = strings.Cut(words[1], ":")
		if len(words) > 2 {
			s.interrupt = seconds(strings.TrimPrefix(words[2], "interrupt:"))
		}
		d.steps = append(d.steps, s)
	}
	return d
}

func (d draw) begins(word string) bool { return slices.Contains(d.state, word) }

// count returns how many steps have a verb and an argument.
func (d draw) count(verb, argument string) (n int) {
	for _, s := range d.steps {
		if s.verb == verb && s.argument == argument {
			n++
		}
	}
	return n
}

func (d draw) has(verb string) bool {
	return slices.ContainsFunc(d.steps, func(s step) bool { return s.verb == verb })
}

func (d draw) isInterrupted(verb string) bool {
	return slices.ContainsFunc(d.steps, func(s step) bool { return s.verb == verb && s.interrupt > 0 })
}

func (d draw) beginsWith(volume string) bool {
	return d.begins("mounted:"+volume) || d.begins("beating:"+volume)
}

func (d draw) startsPrivate() bool {
	return d.count("mount", private)+d.count("start-heartbeat", private) > 0
}

// mayKeepOnlyPrivate reports whether the draw itself stops the shared heartbeats, but not the private one. The nodes then
// cannot see each other, and no lock excludes them. offline --force does not count.
func (d draw) mayKeepOnlyPrivate() bool {
	if d.begins("global") || !d.beginsWith(private) && !d.startsPrivate() && !d.has("start-ocfs2") && !d.has("mount-all") {
		return false
	}
	stops := func(volume string) bool {
		if d.begins("beating:" + volume) {
			return d.count("stop-heartbeat", volume)+d.count("hb-ctl", volume) > 0
		}
		return d.count("umount", volume) > 0 || d.has("stop-ocfs2")
	}
	if !d.beginsWith(sharedA) && !d.beginsWith(sharedB) { // start-ocfs2 and mount-all mount all three
		return stops(sharedA) && stops(sharedB)
	}
	return (!d.beginsWith(sharedA) || stops(sharedA)) && (!d.beginsWith(sharedB) || stops(sharedB))
}

// mayStartOnlyPrivate reports whether the draw can start the private heartbeat on a node without a shared one.
// That is no overlap: locks need a common volume.
func (d draw) mayStartOnlyPrivate() bool {
	mayLackShared := !d.beginsWith(sharedA) && !d.beginsWith(sharedB) || d.has("force") && d.has("online")
	mayStopHalfway := d.isInterrupted("start-ocfs2") || d.isInterrupted("mount-all")
	return mayLackShared && (d.startsPrivate() || d.beginsWith(private) && !d.has("force") || mayStopHalfway)
}

// excusesForce reports whether a step of offline --force may fail.
func (d draw) excusesForce(force step) bool {
	return force.interrupt > 0 || slices.ContainsFunc(d.steps, func(s step) bool {
		return s.at >= force.at && slices.Contains([]string{"online", "mount", "mount-all", "start-ocfs2"}, s.verb)
	})
}

// states are drawn with equal chances.
var states = []string{
	"", "offline", "mounted:a", "mounted:a", "mounted:a mounted:b", "mounted:a mounted:p", "mounted:p mounted:a",
	"mounted:a mounted:b mounted:p", "mounted:p mounted:b mounted:a", "beating:a", "beating:b mounted:p", "large mounted:b",
	"global mounted:a",
}

var verbs = []string{
	"mount", "mount", "umount", "umount", "start-heartbeat", "stop-heartbeat", "hb-ctl", "online", "force", "force",
	"mount-all", "mount-all", "start-ocfs2", "stop-ocfs2", "start-clinit", "stop-clinit",
}

// drawAtRandom draws two or three commands. Most draws also have the program that retries its Join, because only it can
// show a second holder.
func drawAtRandom(random *rand.Rand) draw {
	// between returns a time that is a multiple of a tenth of a second.
	between := func(least, most int) float64 { return float64(10*least+random.IntN(10*(most-least))) / 10 }
	for {
		d := draw{state: strings.Fields(states[random.IntN(len(states))])}
		for i := range 2 + random.IntN(2) {
			s := step{verb: verbs[random.IntN(len(verbs))]}
			if i > 0 {
				s.at = between(0, 8)
			}
			if strings.Contains(commands[s.verb], "VOLUME") || strings.Contains(commands[s.verb], "UUID") {
				s.argument = volumes[random.IntN(len(volumes))]
			}
			if s.verb != "stop-clinit" && random.IntN(6) == 0 {
				s.interrupt = between(1, 9)
			}
			d.steps = append(d.steps, s)
		}
		hasHeartbeat := d.beginsWith(sharedA) || d.beginsWith(sharedB)
		if hasHeartbeat && !d.has("start-clinit") && (d.has("stop-clinit") || random.IntN(5) == 0) {
			d.state = append(d.state, "clinit")
		}
		if random.IntN(4) > 0 {
			d.steps = append(d.steps, step{at: between(0, 12), verb: "join"})
		}
		if random.IntN(3) == 0 {
			// After 30 s of silence, o2net would close the connection.
			d.steps = append(d.steps, step{at: between(0, 12), verb: "pause", argument: strconv.Itoa(8 + random.IntN(13))})
		}
		if !d.mayStartOnlyPrivate() {
			return d
		}
	}
}

func TestDrawsRepeat(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		d := drawAtRandom(random)
		if again := parseDraw(t, d.String()); !slices.Equal(again.state, d.state) || !slices.Equal(again.steps, d.steps) {
			t.Fatalf("%q is read as %q", d, again)
		}
	}
}

func TestExcuseForSecondHolder(t *testing.T) {
	for text, want := range map[string]bool{
		"mounted:a mounted:p | 0 umount:a":                         true,
		"mounted:a mounted:b mounted:p | 0 stop-ocfs2":             true,
		"mounted:a mounted:b mounted:p | 0 umount:a":               false,
		"mounted:a mounted:b | 0 stop-ocfs2":                       false,
		"mounted:a mounted:p | 0 force interrupt:3":                false,
		"mounted:a mounted:b mounted:p | 0 umount:a | 1 force":     false,
		"mounted:a mounted:p | 0 stop-heartbeat:a | 1 start-ocfs2": false,
	} {
		if got := parseDraw(t, text).mayKeepOnlyPrivate(); got != want {
			t.Errorf("%s: %t, want %t", text, got, want)
		}
	}
}
