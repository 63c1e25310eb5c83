// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// metadataTimeout is how long Check waits for all agents together.
const metadataTimeout = 30 * time.Second

// Check compares the lines of a table with the metadata of their agents. It calls each agent once.
// The findings never quote a value, which may be a password. The node needs only the agents of groups that it may run.
func Check(ctx context.Context, root, node string, table *cltab.Table) conf.Findings {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	type answer struct {
		metadata *metadata
		err      error
	}
	// Fetch the metadata of all agents in parallel.
	answers := make(map[string]*answer)
	var calls sync.WaitGroup
	for _, l := range table.Lines {
		if name := l.Agent(); name != "" && answers[name] == nil {
			if agent := newAgent(root, name); !agent.missing() && trust.Check(agent.path()) != nil {
				continue // other users can change the agent, so do not run it; standby.Untrusted reports it
			}
			a := new(answer)
			answers[name] = a
			calls.Go(func() { a.metadata, a.err = newAgent(root, name).fetchMetadata(ctx) })
		}
	}
	calls.Wait()
	var c checker
	for _, l := range table.Lines {
		a := answers[l.Agent()]
		if a == nil {
			continue
		}
		c.line = l
		c.agent = newAgent(root, l.Agent())
		c.metadata = a.metadata
		switch {
		case a.err == nil:
			c.compare()
		case l.Generated(), c.agent.missing() && !table.Policy(l.Group).Allows(node):
			// The line from which this one was generated gets the finding, or this node does not need the agent.
		default:
			c.unusable(a.err)
		}
	}
	slices.SortStableFunc(c.findings, func(a, b conf.Finding) int { return a.Line - b.Line })
	return c.findings
}

// checker collects findings. Check sets line, agent and metadata for each line in turn.
type checker struct {
	line     cltab.Line
	agent    agent
	metadata *metadata
	findings conf.Findings
}

func (c *checker) report(severity cluster.Severity, found, expected, fix string) {
	pos := c.line.Pos
	c.findings = append(c.findings, conf.Finding{Pos: pos, File: pos.File, Line: pos.Line, Column: pos.Column,
		Severity: severity, Code: cltab.CodeAgent, Found: found, Expected: expected, Mend: fix})
}

// unusable reports an agent without metadata.
func (c *checker) unusable(err error) {
	info, statErr := os.Stat(c.agent.path())
	switch {
	case c.agent.missing():
		fix := c.agent.howToInstall()
		if near := textfile.Nearest(c.agent.String(), installed(c.agent.root)); near != "" {
			fix = "did you mean " + near + "?"
		}
		c.report(cluster.SeverityError, fmt.Sprintf("the agent %s, which is not installed", c.agent),
			"the file "+c.agent.path(), fix)
	case statErr == nil && info.Mode()&0o111 == 0:
		c.report(cluster.SeverityError, fmt.Sprintf("the agent %s, which is not executable", c.agent),
			"a program", "type chmod +x "+c.agent.path())
	default:
		c.report(cluster.SeverityWarning,
			fmt.Sprintf("the agent %s, whose parameters cannot be checked: %v", c.agent, err), "its metadata",
			fmt.Sprintf("try OCF_ROOT=%s %s meta-data", c.agent.root, c.agent.path()))
	}
}

// installed returns the names of all agents.
func installed(root string) []string {
	paths, _ := filepath.Glob(filepath.Join(root, "resource.d", "*", "*"))
	for i, path := range paths {
		paths[i] = filepath.Base(filepath.Dir(path)) + ":" + filepath.Base(path)
	}
	return paths
}

// compare compares the line with its agent's metadata.
func (c *checker) compare() {
	// Warn only of a default timeout that is too short. Any other one is the administrator's choice.
	action := c.line.Own()[1]
	hasDefaultTimeout := c.line.Mode == cltab.Wait && c.line.Timeout == cltab.DefaultAgentTimeout
	if advised := c.metadata.advisedTimeout(action); hasDefaultTimeout && advised > c.line.Timeout {
		c.report(cluster.SeverityWarning, fmt.Sprintf("%v for the %s of %s", c.line.Timeout, action, c.agent),
			fmt.Sprintf("the %v that the agent advises", advised),
			fmt.Sprintf("add --%s-timeout=%.0fs", action, advised.Seconds()))
	}
	if c.line.Generated() {
		return
	}
	given := parameters(c.line)
	if c.needsPromotion(given) {
		c.report(cluster.SeverityError,
			fmt.Sprintf("%s as a promotable resource, which clinit does not support", c.agent),
			"a resource that runs on one node",
			"put its data on a shared disk and run it without replication, or keep it in Pacemaker")
	}
	if deprecated(c.metadata.Summary) {
		c.report(cluster.SeverityWarning, fmt.Sprintf("the deprecated agent %s", c.agent),
			"a maintained one", "see "+c.manual())
	}
	known := make(map[string]bool) // the parameters that have a value, also under a misspelt or an old name
	for _, p := range given {
		for _, name := range c.checkParameter(p) {
			known[name] = p.value != ""
		}
	}
	for _, d := range c.metadata.Parameters {
		required := isTrue(d.Required) && d.Content.Default == "" && d.Deprecated == nil
		if required && !known[d.Name] {
			c.report(cluster.SeverityError, fmt.Sprintf("%s without its required parameter %s", c.agent, d.Name),
				"a value for it", "give it a value: "+d.Name+"=VALUE")
		}
	}
}

// manual says where the agent's parameters are described.
func (c *checker) manual() string {
	if c.agent.provider == "heartbeat" {
		return "man ocf_heartbeat_" + c.agent.kind
	}
	return fmt.Sprintf("OCF_ROOT=%s %s meta-data", c.agent.root, c.agent.path())
}

// needsPromotion reports whether the resource would start and never serve. The metadata of some agents does not tell.
func (c *checker) needsPromotion(given []parameter) bool {
	switch c.agent.String() {
	case "heartbeat:galera", "heartbeat:mariadb", "heartbeat:rabbitmq-server-ha",
		"heartbeat:sg_persist", "heartbeat:mpathpersist":
		return true
	case "heartbeat:pgsql":
		return slices.Contains(given, parameter{"rep_mode", "sync"}) ||
			slices.Contains(given, parameter{"rep_mode", "async"})
	}
	return c.metadata.monitorsOnlyRoles()
}

// checkParameter checks one parameter. It returns the names of the declared parameters that p stands for: its own, its
// replacements, or the one of which it is a misspelling. These are then not also reported as missing.
func (c *checker) checkParameter(p parameter) []string {
	var names []string
	for _, d := range c.metadata.Parameters {
		if d.Name == p.name {
			return c.checkDeclared(d, p.value)
		}
		names = append(names, d.Name)
	}
	switchedOff := slices.Contains([]string{"0", "false", "no", "off"}, strings.ToLower(p.value))
	if p.name == "trace_ra" && p.value != "" && !switchedOff {
		c.report(cluster.SeverityWarning,
			"trace_ra, with which the agent writes all its parameters to a file that every user can read",
			"it only for a short test",
			"remove it, and delete the files in /var/lib/heartbeat/trace_ra or in trace_dir")
	}
	// The agents' shell library reads these, and no agent declares them.
	isTrace := slices.Contains([]string{"trace_ra", "trace_file", "trace_dir"}, p.name)
	if strings.HasPrefix(p.name, metaPrefix) || isTrace {
		return nil
	}
	fix, near := "remove it; see "+c.manual(), textfile.Nearest(p.name, names)
	option := strings.ReplaceAll(p.name, "_", "-")
	if near != "" {
		fix = "did you mean " + near + "?"
	} else if slices.Contains([]string{"interval", "timeout", "start-timeout", "stop-timeout"}, option) {
		fix = "write it as the option --" + option
	}
	c.report(cluster.SeverityError, "the unknown parameter "+textfile.Quote(p.name),
		"a parameter of "+c.agent.String(), fix)
	return []string{near}
}

// checkDeclared is checkParameter for a parameter that the agent has.
func (c *checker) checkDeclared(d declaredParameter, value string) []string {
	var replacements []string
	if d.Deprecated != nil {
		for _, r := range d.Deprecated.Replacements {
			replacements = append(replacements, r.Name)
		}
	}
	if d.Deprecated != nil || deprecated(d.Summary) {
		fix := "see " + c.manual()
		if replacements != nil {
			fix = "write " + strings.Join(replacements, " or ")
		}
		c.report(cluster.SeverityWarning, "the deprecated parameter "+d.Name,
			"a current parameter of "+c.agent.String(), fix)
	}
	// Only a warning: some agents accept more than they declare.
	if want := d.expectedType(value); want != "" {
		c.report(cluster.SeverityWarning,
			"a value of another type for the parameter "+d.Name, want, "correct the value")
	}
	return append(replacements, d.Name)
}

// expectedType describes the parameter's type if value does not match it, and otherwise returns "". It ignores the
// type if the agent's own default does not match it either.
func (d declaredParameter) expectedType(value string) string {
	var fits func(string) bool
	var kind string
	switch d.Content.Type {
	case "integer":
		kind = "a whole number"
		fits = func(v string) bool { _, err := strconv.ParseInt(v, 10, 64); return err == nil }
	case "boolean":
		kind, fits = "true or false", func(v string) bool {
			// Filesystem declares force_unmount as a boolean, and describes the third value "safe".
			return isBoolean(v) || strings.Contains(d.Description, `"`+v+`"`)
		}
	case "select":
		var options []string
		for _, o := range d.Content.Options {
			options = append(options, o.Value)
		}
		kind = "one of " + strings.Join(options, ", ")
		fits = func(v string) bool { return options == nil || slices.Contains(options, v) }
	}
	if fits == nil || value == "" || fits(value) {
		return ""
	}
	if d.Content.Default != "" && !fits(d.Content.Default) { // the declared type is wrong
		return ""
	}
	return kind
}

// metadata is how an agent describes itself.
type metadata struct {
	XMLName    xml.Name            `xml:"resource-agent"`
	Summary    string              `xml:"shortdesc"`
	Parameters []declaredParameter `xml:"parameters>parameter"`
	Actions    []struct {
		Name    string `xml:"name,attr"`
		Role    string `xml:"role,attr"`
		Timeout string `xml:"timeout,attr"`
	} `xml:"actions>action"`
}

// declaredParameter is a parameter in an agent's metadata.
type declaredParameter struct {
	Name        string `xml:"name,attr"`
	Required    string `xml:"required,attr"`
	Summary     string `xml:"shortdesc"`
	Description string `xml:"longdesc"`
	Deprecated  *struct {
		Replacements []struct {
			Name string `xml:"name,attr"`
		} `xml:"replaced-with"`
	} `xml:"deprecated"`
	Content struct {
		Type    string `xml:"type,attr"`
		Default string `xml:"default,attr"`
		Options []struct {
			Value string `xml:"value,attr"`
		} `xml:"option"`
	} `xml:"content"`
}

// maxMetadata is how many bytes of metadata are read.
const maxMetadata = 1 << 20

// limitedBuffer drops what does not fit.
type limitedBuffer struct{ text []byte }

func (b *limitedBuffer) Write(text []byte) (int, error) {
	b.text = append(b.text, text[:min(len(text), maxMetadata-len(b.text))]...)
	return len(text), nil
}

// fetchMetadata asks an agent for its metadata.
func (a agent) fetchMetadata(ctx context.Context) (*metadata, error) {
	var out limitedBuffer
	cmd := a.command(ctx, "meta-data", a.kind, os.Environ())
	cmd.Stdout, cmd.WaitDelay = &out, 5*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if ctx.Err() != nil {
			return nil, errors.New("it does not answer in time")
		}
		s, reason := a.outcome(err)
		return nil, errors.New(cmp.Or(reason, s.String()))
	}
	return parseMetadata(out.text)
}

// parseMetadata is lenient: shell scripts print this XML, and only its descriptions can be other than ASCII.
func parseMetadata(text []byte) (*metadata, error) {
	decoder := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("?"))))
	decoder.Strict = false
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	m := new(metadata)
	if err := decoder.Decode(m); err != nil {
		return nil, fmt.Errorf("its metadata is not valid: %w", err)
	}
	return m, nil
}

// advisedTimeout returns the time that the agent asks for an action, or 0.
func (m *metadata) advisedTimeout(action string) (longest time.Duration) {
	for _, a := range m.Actions {
		text := strings.TrimSuffix(a.Timeout, "in") // turns "5min" into "5m"; a plain number means seconds
		if _, err := strconv.Atoi(text); err == nil {
			text += "s"
		}
		if d, err := time.ParseDuration(text); err == nil && a.Name == action {
			longest = max(longest, d)
		}
	}
	return longest
}

// monitorsOnlyRoles reports whether the agent can be promoted and has no monitor for a plain resource.
func (m *metadata) monitorsOnlyRoles() bool {
	promotable := false
	for _, a := range m.Actions {
		if a.Name == "monitor" && (a.Role == "" || a.Role == "Started") {
			return false
		}
		promotable = promotable || a.Name == "promote"
	}
	return promotable
}

// isTrue reports whether a value is one that the agents' function ocf_is_true accepts.
func isTrue(value string) bool {
	return slices.Contains([]string{"yes", "true", "1", "YES", "TRUE", "True", "ja", "on", "ON"}, value)
}

func isBoolean(value string) bool {
	return isTrue(value) || slices.Contains([]string{"no", "false", "0", "off"}, strings.ToLower(value))
}

// deprecated reports whether a summary says so. Before version 1.1 the API had no element for it.
func deprecated(summary string) bool { return strings.Contains(strings.ToLower(summary), "deprecated") }
