// SPDX-License-Identifier: Apache-2.0

// Package inquiry asks the nodes of a cluster, over ssh, for their logs and their state. It does the work of
// the verbs why, history and report. Package postmortem explains the answers.
//
// A node that cannot be asked does not fail a command: the result lists it as unasked, with the reason. A gap is a
// part of a log that could not be read. The end of a node is its reset, crash or shutdown.
package inquiry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/gather"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

// LogsVerb is the hidden verb with which why, history and report read the logs of other nodes.
const LogsVerb = "why-kept"

// Options say which cluster to ask, and how.
type Options struct {
	Std       cli.Streams // for the questions of ssh and sudo
	Root      string      // the root directory of this machine
	Config    string      // the path of cluster.conf, including Root
	LocalNode string      // the name of this node, if it is not the host name
	SSH       string      // the command that reaches the other nodes
	NoPeers   bool        // do not ask the other nodes
}

// Inquiry asks the nodes of a cluster for their logs. One goroutine calls its methods. The goroutines that they
// start only read its fields.
type Inquiry struct {
	options  Options
	own      string         // the name of this node
	nodes    []cluster.Node // all nodes of the cluster, including this one; nil without a configuration
	private  bool           // this user may not read the configuration
	password ssh.Password
	unasked  []string // why nodes could not be asked
	gaps     []string // what limits have left out of the logs, each with its node
}

// New returns an inquiry of the nodes in the configuration.
func New(options Options) *Inquiry {
	q := &Inquiry{options: options}
	file, _, err := conf.Load(options.Config)
	q.private = errors.Is(err, fs.ErrPermission) && options.Root == "/"
	q.readNodes(file)
	return q
}

// readNodes reads which nodes there are, and which one this is. After a reset the configuration may have
// errors, so only what is needed here counts. Without a configuration this machine is alone.
func (q *Inquiry) readNodes(file *conf.File) {
	host, err := os.ReadFile(filepath.Join(q.options.Root, "/proc/sys/kernel/hostname"))
	if err != nil { // a disk of another machine
		host, _ = os.ReadFile(filepath.Join(q.options.Root, "/etc/hostname"))
	}
	q.own, _, _ = strings.Cut(strings.TrimSpace(string(host)), ".")
	name := cmp.Or(q.options.LocalNode, q.own)
	if s, _, _, err := settings.LoadMachine(q.options.Root); err == nil && q.options.LocalNode == "" && s.Node != "" {
		name = s.Node
	}
	if file == nil {
		return
	}
	for _, c := range file.Clusters() {
		if own, err := c.LocalNode(name); err == nil {
			q.own, q.nodes = own.Name, c.Nodes
			return
		}
	}
}

// readPrivateNodes reads a configuration through sudo if this user may not. It returns what is missing if that fails too.
func (q *Inquiry) readPrivateNodes(ctx context.Context) (unasked []string) {
	if !q.private || q.options.NoPeers {
		return nil
	}
	var text []byte
	host, end, err := q.login(ctx, q.options.Std, q.own)
	if err == nil {
		defer end()
		text, err = host.ReadFile(ctx, q.options.Config)
	}
	if err != nil {
		return []string{fmt.Sprintf("the other nodes: this user may not read %s: %v", q.options.Config, err)}
	}
	file, _ := conf.Parse(q.options.Config, text)
	q.readNodes(file)
	return nil
}

// Nodes returns the names of the nodes that [Inquiry.History] and [Inquiry.Collect] ask.
func (q *Inquiry) Nodes() []string {
	if q.options.NoPeers || len(q.nodes) == 0 {
		return []string{q.own}
	}
	var names []string
	for _, n := range q.nodes {
		names = append(names, n.Name)
	}
	return names
}

// logQuery selects an excerpt of a node's log.
type logQuery struct {
	local      func(context.Context) (postmortem.NodeLog, error) // runs the query on this machine
	remoteFlag string                                            // the same query as a flag of LogsVerb
}

func (q *Inquiry) queryAround(at time.Time) logQuery {
	return logQuery{func(ctx context.Context) (postmortem.NodeLog, error) {
		return gather.Around(ctx, q.options.Root, at)
	}, fmt.Sprintf("--seen-at %d", at.Unix())}
}

func (q *Inquiry) querySince(from time.Time) logQuery {
	return logQuery{func(ctx context.Context) (postmortem.NodeLog, error) {
		return gather.Since(ctx, q.options.Root, from)
	}, fmt.Sprintf("--since %d", from.Unix())}
}

// withoutTerminal returns streams on which ssh and sudo cannot ask a question.
func (q *Inquiry) withoutTerminal() cli.Streams {
	return cli.Streams{In: strings.NewReader(""), Out: q.options.Std.Out, Err: q.options.Std.Err}
}

// askEach calls ask for all nodes at the same time, without a terminal. Then it retries, one at a time, the nodes for
// which ssh or sudo has a question. It returns why nodes did not answer, and an error if none did.
func (q *Inquiry) askEach(ctx context.Context, nodes []string, ask func(std cli.Streams, i int) error) (unasked []string, err error) {
	problems := ssh.Each(nodes, func(i int, _ string) error { return ask(q.withoutTerminal(), i) })
	for i := range nodes {
		refused, is := errors.AsType[*ssh.LoginError](problems[i])
		needsTerminal := is && refused.NeedsAnswer
		if needsTerminal && q.options.Std.CanAsk() && ctx.Err() == nil {
			problems[i] = ask(q.options.Std, i)
		}
		if problems[i] != nil {
			unasked = append(unasked, problems[i].Error())
		}
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	if len(unasked) == len(nodes) {
		return nil, fmt.Errorf("no node has answered: %w", errors.Join(problems...))
	}
	return unasked, nil
}

// login connects to a node, or to this one. end closes the connection.
func (q *Inquiry) login(ctx context.Context, std cli.Streams, name string) (host *ssh.Host, end func(), err error) {
	shell, err := ssh.Open(std, q.options.SSH)
	if err != nil {
		return nil, nil, err
	}
	shell.Password = &q.password
	if name == q.own {
		host, err = shell.Here(ctx, name)
	} else {
		var n cluster.Node
		if i := slices.IndexFunc(q.nodes, func(n cluster.Node) bool { return n.Name == name }); i >= 0 {
			n = q.nodes[i]
		}
		host, err = shell.Login(ctx, name, n.Address)
	}
	if err != nil {
		shell.Close()
		return nil, nil, err
	}
	return host, shell.Close, nil
}

// ask runs a verb on another node and reads its JSON.
func (q *Inquiry) ask(ctx context.Context, std cli.Streams, name string, answer any, verb string) error {
	host, end, err := q.login(ctx, std, name)
	if err != nil {
		return err
	}
	defer end()
	out, err := host.Run(ctx, nil, host.Program()+" "+verb)
	if err == nil {
		err = json.Unmarshal(out, answer)
	}
	if failed, is := errors.AsType[*ssh.CommandError](err); is && strings.Contains(failed.Message, logtext.UnknownVerb) {
		return fmt.Errorf("%s: its version of o2cb_ctl is too old", name)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// WhyReport is why a node has ended.
type WhyReport struct {
	postmortem.Verdict
	Others  []postmortem.Verdict `json:"others"`  // the other ends that the log has, the oldest first
	Unasked []string             `json:"unasked"` // the nodes that could not be asked, each with the reason
	// Incomplete says which parts of the logs were left out because of their size.
	Incomplete []string `json:"incomplete,omitempty"`
}

// NewWhyReport returns a report whose answer is all[main].
func NewWhyReport(all []postmortem.Verdict, main int) WhyReport {
	return WhyReport{Verdict: all[main], Others: append(all[:main:main], all[main+1:]...), Unasked: []string{}}
}

// Why explains the last end of a node, or of this one if name is empty.
func (q *Inquiry) Why(ctx context.Context, name string) (WhyReport, error) {
	q.unasked = append([]string{}, q.readPrivateNodes(ctx)...)
	name = cmp.Or(name, q.own)
	m, err := q.machine(ctx, name)
	if err != nil && (name == q.own || ctx.Err() != nil) {
		return WhyReport{}, err
	}
	if err != nil {
		q.unasked = append(q.unasked, err.Error())
	}
	// The kernel's messages name a node by its number. "none" matches no message.
	number := "none"
	if i := slices.IndexFunc(q.nodes, func(n cluster.Node) bool { return n.Name == name }); i >= 0 {
		number = strconv.Itoa(q.nodes[i].Number)
	}
	q.noteGaps(name, m.Gaps)
	all := m.Explain()
	// If the node's own log has a verdict, refine it with the logs of the other nodes.
	if main, found := postmortem.MainVerdict(all); found {
		report := NewWhyReport(all, main)
		if report.Uncertainty() > 5*time.Minute { // queryAround covers only some minutes, and could miss the end
			unasked, gaps := q.unasked, q.gaps
			report.LocateEnd(q.peerLogs(ctx, name, q.querySince(report.EndTime())), number)
			q.unasked, q.gaps = unasked, gaps // the next query reports them again
		}
		report.AddPeerLogs(q.peerLogs(ctx, name, q.queryAround(report.EndTime())), number)
		report.Unasked, report.Incomplete = q.unasked, q.gaps
		return report, nil
	}
	// Otherwise only the other nodes can know. The time 0 asks for their newest messages.
	v, found := postmortem.ExplainFromPeers(name, number, q.peerLogs(ctx, name, q.queryAround(time.Unix(0, 0))))
	if !found {
		return WhyReport{}, q.noVerdictError(name, err)
	}
	return WhyReport{Verdict: v, Others: []postmortem.Verdict{}, Unasked: q.unasked, Incomplete: q.gaps}, nil
}

// noVerdictError returns the error that says why no end of a node was found.
func (q *Inquiry) noVerdictError(name string, err error) error {
	if err != nil {
		return fmt.Errorf("%w; the other nodes have logged no failure or shutdown of %s", err, name)
	}
	if len(q.gaps) > 0 {
		return fmt.Errorf("found no end of %s in the logs, which are incomplete: %s", name, strings.Join(q.gaps, "; "))
	}
	if os.Geteuid() != 0 {
		return cli.Instead(fmt.Errorf("this user may not read what %s has kept", name), "type it as root")
	}
	return cli.Instead(fmt.Errorf("%s has kept nothing of an earlier run: its journal begins with this one", name),
		"to keep the next journal: mkdir /var/log/journal and systemctl restart systemd-journald")
}

func (q *Inquiry) noteGaps(node string, gaps []string) {
	for _, gap := range gaps {
		q.gaps = append(q.gaps, node+": "+gap)
	}
}

// machine returns what a node has saved about its last boots.
func (q *Inquiry) machine(ctx context.Context, name string) (m postmortem.Machine, err error) {
	if name == q.own {
		m, err = q.ownMachine(ctx)
	} else {
		err = q.ask(ctx, q.options.Std, name, &m, LogsVerb)
	}
	m.Name = name // as the cluster calls it
	m.Running = name != q.own || q.options.Root == "/"
	return m, err
}

// ownMachine is machine for this node. A user may be able to read the journal, but not pstore, so sudo comes first.
func (q *Inquiry) ownMachine(ctx context.Context) (m postmortem.Machine, err error) {
	if os.Geteuid() == 0 || q.options.Root != "/" {
		return gather.Machine(ctx, q.options.Root)
	}
	sudoErr := q.ask(ctx, q.options.Std, q.own, &m, LogsVerb)
	if sudoErr == nil || ctx.Err() != nil {
		return m, sudoErr
	}
	q.unasked = append(q.unasked, sudoErr.Error())
	return gather.Machine(ctx, q.options.Root)
}

// ownLog returns an excerpt of this node's log. For a user who may not read the journal it would be empty, so sudo comes first.
func (q *Inquiry) ownLog(ctx context.Context, query logQuery) (log postmortem.NodeLog, err error) {
	isUser := os.Geteuid() != 0 && q.options.Root == "/"
	if isUser && q.ask(ctx, q.withoutTerminal(), q.own, &log, LogsVerb+" "+query.remoteFlag) == nil {
		return log, nil
	}
	return query.local(ctx)
}

// peerLogs returns the logs of all nodes, in the order of q.nodes. The log of the node named except stays empty, as
// does that of a node which does not answer. The nodes are asked at the same time, without a terminal. Only a node
// whose sudo needs a password is then asked again with a prompt.
func (q *Inquiry) peerLogs(ctx context.Context, except string, query logQuery) []postmortem.NodeLog {
	logs := make([]postmortem.NodeLog, len(q.nodes))
	problems := ssh.Each(q.nodes, func(i int, n cluster.Node) (err error) {
		switch {
		case n.Name == except, q.options.NoPeers && n.Name != q.own:
			// This node is not asked.
		case n.Name == q.own:
			logs[i], err = q.ownLog(ctx, query)
		default:
			err = q.ask(ctx, q.withoutTerminal(), n.Name, &logs[i], LogsVerb+" "+query.remoteFlag)
		}
		return err
	})
	for i, err := range problems {
		if refused, is := errors.AsType[*ssh.LoginError](err); is && refused.NeedsPassword && q.options.Std.CanAsk() {
			err = q.ask(ctx, q.options.Std, q.nodes[i].Name, &logs[i], LogsVerb+" "+query.remoteFlag)
		}
		q.noteGaps(q.nodes[i].Name, logs[i].Gaps)
		logs[i].Node = q.nodes[i].Name
		if err != nil {
			q.unasked = append(q.unasked, err.Error())
		}
	}
	return logs
}

// History returns the events of all nodes from a time on.
func (q *Inquiry) History(ctx context.Context, from time.Time) (HistoryReport, error) {
	unknown := q.readPrivateNodes(ctx)
	nodes, query := q.Nodes(), q.querySince(from)
	logs := make([]postmortem.NodeLog, len(nodes))
	unasked, err := q.askEach(ctx, nodes, func(std cli.Streams, i int) error {
		var nodeLog postmortem.NodeLog
		var err error
		if nodes[i] == q.own {
			if nodeLog, err = query.local(ctx); err != nil {
				err = fmt.Errorf("%s: %w", q.own, err)
			}
		}
		// An ordinary user reads the log of this node through sudo too.
		if nodes[i] != q.own || errors.Is(err, fs.ErrPermission) && q.options.Root == "/" {
			err = q.ask(ctx, std, nodes[i], &nodeLog, LogsVerb+" "+query.remoteFlag)
		}
		if err == nil {
			nodeLog.Node = nodes[i]
			logs[i] = nodeLog
		}
		return err
	})
	report := historyOf(from, logs)
	report.Unasked = append(report.Unasked, slices.Concat(unknown, unasked)...)
	return report, err
}

// HistoryReport is what happened to a cluster.
type HistoryReport struct {
	Since      time.Time              `json:"since"`
	Events     []postmortem.Happening `json:"events"`               // of all nodes, the oldest first
	Unasked    []string               `json:"unasked"`              // the nodes that could not be asked, each with the reason
	Incomplete []string               `json:"incomplete,omitempty"` // what the logs of the nodes that answered lack, each with the node and the reason
}

// historyOf returns the events in the logs of nodes from a time on.
func historyOf(from time.Time, logs []postmortem.NodeLog) HistoryReport {
	report := HistoryReport{Since: from, Events: []postmortem.Happening{}, Unasked: []string{}}
	for _, nodeLog := range logs {
		for _, gap := range nodeLog.Gaps {
			report.Incomplete = append(report.Incomplete, nodeLog.Node+": "+gap)
		}
	}
	for _, e := range postmortem.Timeline(logs) {
		if !e.Time.Before(from) {
			report.Events = append(report.Events, e)
		}
	}
	return report
}
