// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file parses the lines of mode ocf, which name an OCF resource agent with its parameters. A resource is one use
// of an agent. Each such line becomes three: one that starts the resource, a check that monitors it, and one that
// stops it.

// ocfMode is the mode of a line that names an OCF resource agent. No Line has it: Parse expands such a line into a
// start, a monitor and a stop.
const ocfMode = "ocf"

// AgentProgram is the built-in program that runs an OCF resource agent. Its arguments are the
// action, the agent, the name of the resource, and the parameters as NAME=VALUE with each value
// escaped as in a URL's query.
const (
	AgentProgram = "clinit-ocf"
	AgentStart   = "start"
	AgentStop    = "stop"
	AgentMonitor = "monitor"
)

// CodeAgent reports an error in the line of a resource agent.
const CodeAgent cluster.Code = "cltab-agent"

// DefaultAgentTimeout is how long the start or the stop of a resource agent may take.
const DefaultAgentTimeout = 2 * time.Minute

// defaultMonitorTimeout is long because one failed monitor restarts the group, as in Pacemaker.
const defaultMonitorTimeout = time.Minute

// heartbeatProvider is the prefix of the agents in the package resource-agents.
const heartbeatProvider = "heartbeat:"

const agentForm = "GROUP:TAG:LEVELS:ocf:PROVIDER:AGENT NAME=VALUE …"

var (
	agentName     = lazy.Regexp(`^\w[\w.+-]*$`)
	instanceName  = lazy.Regexp(`^\w[\w.:-]{0,199}$`) // it becomes part of file names
	parameterName = lazy.Regexp(`^[A-Za-z_][\w.-]*$`)
	shellVariable = lazy.Regexp(`^\$\{?[A-Z_][A-Z0-9_]*\}?$`)
	noInterval    = lazy.Regexp(`^--interval=0[a-z]*$`)
	// lostCharacter matches a backslash or a quote that splitWords removes, although crm or pcs print it as part of a value.
	lostCharacter = lazy.Regexp(`^[^="']+=(?:"(?:[^"\\]|\\.)*\\[\\$\x60]|[^"'][^"']*["']|(?:[^"'].*)?\\\S)`)
	notInInstance = lazy.Regexp(`[^\w.-]`)
)

// Agent returns the resource agent that the line starts, monitors or stops, such as "heartbeat:Filesystem".
// It is empty for all other lines.
func (l Line) Agent() string {
	if !strings.HasPrefix(l.Command, builtinPrefix+AgentProgram+" ") {
		return ""
	}
	if own := l.Own(); len(own) > 2 { // the program, the action, the agent, and more
		return own[2]
	}
	return ""
}

// Generated reports whether Parse added the line: for an address, a check or the volumes, or to monitor or
// stop a resource agent or a guest. The line that starts one of these counts as a line of the file.
func (l Line) Generated() bool {
	if l.Mode == Check {
		return true
	}
	if l.Own() == nil || l.GuestAction() == GuestStart {
		return false
	}
	return l.Agent() == "" || l.Own()[1] != AgentStart
}

// Named reports whether a line starts a resource that has the option --name.
func (t *Table) Named(l Line) bool {
	r := t.resources[[2]string{l.Group, l.Tag}]
	return r != nil && r.named
}

// resource holds the parsed line of a resource agent.
type resource struct {
	source      string // the line as the file has it
	agent       string // PROVIDER:AGENT
	instance    string // the name under which the agent knows the resource; by default GROUP.TAG
	named       bool   // the option --name has set instance
	parameters  map[string]string
	monitor     Line           // holds only the Timeout and the Watch of the monitor
	depth       string         // the option --depth, for the monitor; empty if not set
	start, stop *time.Duration // the timeouts from the options; nil if the setting "timeout" or the default applies
}

// isAgentLine reports whether a line names a resource agent. The agent may also follow an ordinary mode, as in
// respawn:ocf:heartbeat:Dummy.
func isAgentLine(l Line) bool {
	return l.Mode == ocfMode || slices.Contains([]Mode{Wait, Once, Respawn, Test}, l.Mode) && hasOCFPrefix(l.Command)
}

func hasOCFPrefix(text string) bool { return strings.HasPrefix(strings.ToLower(text), ocfMode+":") }

// readAgent parses the line of a resource agent, and returns the line that starts it. The findings never quote a
// value, which may be a password.
func (p *parser) readAgent(l Line) (Line, *resource) {
	r := &resource{
		source:     l.String(),
		instance:   notInInstance().ReplaceAllString(l.Group+"."+l.Tag, "_"),
		parameters: make(map[string]string),
		monitor:    Line{Timeout: defaultMonitorTimeout, Watch: Watch{Interval: DefaultInterval, Retries: 1}},
	}
	if l.Mode == Test {
		p.agentError(l.Command, "a resource agent in a line of mode test", "the mode ocf", "remove test: from the line")
	}
	for _, level := range []string{"stop", "test"} {
		if l.Levels.Has(level) {
			p.agentError(string(l.Levels), "a resource agent with the level "+level,
				"the levels at which the resource runs",
				"remove the level "+level+": clinit stops the resource at all levels that the line does not have")
		}
	}
	p.readWords(r, l.Command)
	if other, taken := p.instances[r.instance]; taken && other != [2]string{l.Group, l.Tag} {
		fix := "choose another tag"
		if r.named {
			fix = "choose another value for --name"
		}
		p.agentError(l.Tag, "a second resource that the agents know as "+textfile.Quote(r.instance),
			"a name for each resource", fix)
	}
	p.instances[r.instance] = [2]string{l.Group, l.Tag}
	l.Mode = Wait
	l.Command = r.command(AgentStart)
	l.Timeout = unsetTime // addAgents chooses it, after the settings are applied
	l.Watch = r.monitor.Watch
	return l, r
}

func (p *parser) agentError(at, found, expected, fix string) {
	p.report(at, cluster.SeverityError, CodeAgent, found, expected, fix)
}

// readWords reads the agent, the options and the parameters, up to the first mistake.
func (p *parser) readWords(r *resource, command string) {
	words, bad := splitWords(command)
	if bad != nil {
		p.agentError(bad.at, bad.found, `NAME=VALUE or NAME="A VALUE"`, bad.fix)
		return
	}
	for _, w := range words {
		ok := true
		switch {
		case noInterval().MatchString(w.text):
			ok = false
			p.agentError(w.suffix, "a monitor that does not repeat", "a time above 0",
				"remove the option: clinit monitors every resource, and only the interval of a monitor matters")
		case strings.HasPrefix(w.text, "-"):
			ok = r.option(w.text)
			if !ok {
				found := "a wrong option or value"
				if name, _, _ := strings.Cut(w.text, "="); strings.HasPrefix(name, "--") { // -pSECRET has its value in the word
					found += " at " + textfile.Quote(name)
				}
				p.agentError(w.suffix, found, "--NAME=VALUE without a space, and a time in s, m or h",
					"write one of --start-timeout=2m --stop-timeout=2m --interval=10s --timeout=1m --retries=1 --start-period=0s --depth=0 --name=NAME")
			}
		case r.agent == "":
			ok = p.readAgentName(r, w)
		case w.text != "params": // crm(8) writes this word before the parameters; skip it
			ok = p.readParameter(r, w)
		}
		if !ok {
			return
		}
	}
	if r.agent == "" {
		p.agentError("", "a line without a resource agent", agentForm,
			"name the agent, such as ocf:heartbeat:Filesystem")
	}
}

// readAgentName reads PROVIDER:AGENT, also after ocf: or ocf:: as Pacemaker's tools print it.
func (p *parser) readAgentName(r *resource, w word) bool {
	name := w.text
	for hasOCFPrefix(name) {
		name = name[len(ocfMode+":"):]
	}
	provider, kind, both := strings.Cut(strings.TrimPrefix(name, ":"), ":")
	switch {
	case both && agentName().MatchString(provider) && agentName().MatchString(kind):
		r.agent = provider + ":" + kind
		return true
	case !both && agentName().MatchString(provider):
		p.agentError(w.suffix, "the agent "+textfile.Quote(provider)+" without a provider", agentForm,
			"write ocf:heartbeat:"+provider+", or name its provider")
	default:
		p.agentError(w.suffix, "no name of a resource agent", agentForm,
			"begin with the agent, such as ocf:heartbeat:Filesystem")
	}
	return false
}

// readParameter reads NAME=VALUE, and reports whether it is valid. It recognises Pacemaker's words op and meta, to
// give specific advice.
func (p *parser) readParameter(r *resource, w word) bool {
	name, value, both := strings.Cut(w.text, "=")
	_, twice := r.parameters[name]
	switch {
	case w.text == "op":
		p.agentError(w.suffix, "an operation of Pacemaker", "options",
			"write the monitor's times as --interval=10s --timeout=1m, and the others as --start-timeout=2m --stop-timeout=2m")
	case w.text == "meta":
		p.agentError(w.suffix, "meta attributes of Pacemaker", "parameters of the agent",
			"remove them; cltab(5) has settings such as restarts and prefer")
	case !both || !parameterName().MatchString(name):
		p.agentError(w.suffix, "a word that is not a parameter",
			"NAME=VALUE", `write no spaces around =, and put a value with spaces in quotes: NAME="A VALUE"`)
	case twice:
		p.agentError(w.suffix, "the parameter "+textfile.Quote(name)+" a second time",
			"each parameter once", "remove one of them")
	case name == checkLevel:
		p.agentError(w.suffix, checkLevel+" as a parameter", "an option", "write --depth instead of "+checkLevel)
	default:
		r.parameters[name] = value
		p.checkValue(name, value, w)
		return true
	}
	return false
}

// checkValue warns about a value that is probably a mistake, and that the agent will receive unchanged. Quoting
// the value confirms it.
func (p *parser) checkValue(name, value string, w word) {
	warn := func(found, fix string) {
		p.report(w.suffix, cluster.SeverityWarning, CodeAgent, found+" in the parameter "+textfile.Quote(name),
			"the value itself", fix+", or put the value in quotes")
	}
	switch {
	case value == "******":
		p.report(w.suffix, cluster.SeverityWarning, CodeAgent,
			"the stars that crm prints for a password, in the parameter "+textfile.Quote(name), "the value itself",
			"write the password, which cibadmin --query shows")
	case lostCharacter().MatchString(w.raw):
		p.report(w.suffix, cluster.SeverityWarning, CodeAgent,
			"a backslash or a quote that clinit would remove from the parameter "+textfile.Quote(name), "the value itself",
			"put the value in single quotes, exactly as the agent needs it")
	case w.raw != w.text:
		// The word has quotes or escapes, so the value is intended.
	case shellVariable().MatchString(value):
		warn("a variable", "write its value: nothing is expanded")
	case strings.HasSuffix(value, ","):
		warn("a comma at the end", "separate parameters with spaces only")
	}
}

// checkLevel is the variable that tells an agent how thorough its monitor should be.
const checkLevel = "OCF_CHECK_LEVEL"

// option sets an option, and reports whether its name and value are valid.
func (r *resource) option(text string) bool {
	name, value, _ := strings.Cut(text, "=")
	d, err := parseDuration(value)
	switch name {
	case "--start-timeout":
		r.start = &d
	case "--stop-timeout":
		r.stop = &d
	case "--name":
		r.instance, r.named = value, true
		return instanceName().MatchString(value)
	case "--depth":
		r.depth = value
		_, err = strconv.ParseUint(value, 10, 8)
		return err == nil
	default:
		return r.monitor.option(text)
	}
	return err == nil && d > 0
}

// command returns the command for an action. It omits the timeouts and sorts the parameters, because a new timeout
// or another order must not restart the resource.
func (r *resource) command(action string) string {
	words := []string{AgentProgram, action, r.agent, r.instance}
	for _, name := range slices.Sorted(maps.Keys(r.parameters)) {
		words = append(words, name+"="+url.QueryEscape(r.parameters[name]))
	}
	if action == AgentMonitor && r.depth != "" {
		words = append(words, checkLevel+"="+r.depth)
	}
	return builtinPrefix + strings.Join(words, " ")
}

// addAgents adds the monitors and the stops of the resource agents after the last line of their group.
// The stops are in the reverse order of the starts.
func (p *parser) addAgents() {
	stops := make(map[string][]Line) // by group
	for i, l := range p.table.Lines {
		r := p.table.resources[[2]string{l.Group, l.Tag}]
		if r == nil {
			continue
		}
		derive := func(action string, levels Levels, mode Mode, timeout time.Duration) Line {
			return Line{
				Group:    l.Group,
				Tag:      fmt.Sprintf("%s:%s", action, l.Tag),
				Levels:   levels,
				Mode:     mode,
				Command:  r.command(action),
				Pos:      l.Pos,
				Timeout:  timeout,
				StopWait: DefaultStopWait,
				Watch:    l.Watch,
			}
		}
		start, stop := r.timeouts(l.Timeout)
		p.addLast(derive(AgentMonitor, l.Levels, Check, r.monitor.Timeout))
		stops[l.Group] = append(stops[l.Group], derive(AgentStop, negationPrefix+l.Levels, Wait, stop))
		p.table.Lines[i].Timeout = start
		p.table.checked[l.Group] = true
	}
	for _, lines := range stops {
		for _, stop := range slices.Backward(lines) {
			p.addLast(stop)
		}
	}
}

// timeouts returns how long the start and the stop may take. setting is the line's setting timeout, or unsetTime.
func (r *resource) timeouts(setting time.Duration) (start, stop time.Duration) {
	start, stop = setting, setting
	if setting == unsetTime {
		start, stop = DefaultAgentTimeout, DefaultAgentTimeout
		if databaseAgent().MatchString(r.agent) {
			start = databaseStartPeriod
		}
	}
	return *cmp.Or(r.start, &start), *cmp.Or(r.stop, &stop)
}

// word is one shell-style word in the line of a resource agent or a guest.
type word struct {
	text   string // without quotes
	raw    string // as the line has it
	suffix string // the rest of the line from this word on, for the column of a finding
}

// wordError describes why a line cannot be split into words.
type wordError struct{ at, found, fix string }

// typographicQuotes are what a word processor or a web page makes of " and '.
const typographicQuotes = "“”„‘’«»"

// splitWords splits a text at white space. Quotes, backslashes and comments work as in the shell, but
// nothing is expanded.
func splitWords(text string) ([]word, *wordError) {
	var words []word
	for {
		text = strings.TrimLeftFunc(text, unicode.IsSpace)
		if text == "" || text[0] == '#' {
			return words, nil
		}
		first, rest, bad := firstWord(text)
		if bad != nil {
			return nil, bad
		}
		words, text = append(words, word{first, text[:len(text)-len(rest)], text}), rest
	}
}

// firstWord returns the word with which a text begins, and the rest of the text.
func firstWord(text string) (first, rest string, bad *wordError) {
	var b strings.Builder
	var quote rune // the quote that is open; 0 outside quotes
	for rest = text; rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		switch {
		case quote == 0 && unicode.IsSpace(r):
			return b.String(), rest, nil
		case quote == 0 && strings.ContainsRune(typographicQuotes, r):
			return "", "", &wordError{rest, "the typographic quote " + string(r), `write " instead`}
		case quote == 0 && rest == `\`:
			return "", "", &wordError{text, "a backslash at the end of the line",
				"write the whole resource on one line"}
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote != 0 && r == quote:
			quote = 0
		case r == '\\' && escapesNext(rest, quote):
			b.WriteByte(rest[1])
			size++
		default:
			b.WriteString(rest[:size])
		}
		rest = rest[size:]
	}
	if quote != 0 {
		return "", "", &wordError{text, "a quote that is not closed", "add the closing " + string(quote)}
	}
	return b.String(), "", nil
}

// escapesNext reports whether the backslash with which rest begins escapes the next byte. As in the shell, it escapes
// any byte outside quotes, only a few in double quotes, and none in single quotes. quote is the open quote, or 0.
func escapesNext(rest string, quote rune) bool {
	if quote == 0 {
		return true
	}
	return quote == '"' && len(rest) > 1 && strings.Contains("\"\\$`", rest[1:2])
}
