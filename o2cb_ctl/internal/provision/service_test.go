// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/internal/fixture"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/service"
)

// site is a cluster of alpha and beta, for commands on alpha about the group web. The steps that read, check and write
// tables are the real ones, on files below dir, unless the script has an answer. The script answers all other steps.
type site struct {
	*script
	dir     string
	cluster *members
	daemons map[string]*clinit.Report // the status of clinit on each node; nil if it does not run
	started clinit.GroupReport        // what the daemons report after set-level
}

const (
	server   = "command sleep 1000"
	webTable = ":::service:web\nweb:sleep::respawn:sleep 1000\n" // what that option writes
	dbTable  = ":::service:db\ndb:sleep::respawn:sleep 2000\n"
)

// readOnlySteps change nothing on a node.
var readOnlySteps = []string{"look-daemon", "look-service", "check-table", "await-health", "look-storage", "try-addresses"}

func newSite(t *testing.T) *site {
	s := &site{script: newScript(t), dir: fixture.TrustedDir(t), daemons: map[string]*clinit.Report{}, started: runningGroup()}
	s.cluster = s.running("alpha", "beta")
	s.write(clusterFile, string(s.cluster.file.Bytes()))
	for _, n := range s.cluster.all {
		s.facts[n.name].Services, s.daemons[n.name] = true, &clinit.Report{Syntax: 1}
	}
	s.connect = func(_ context.Context, n *node) error {
		n.ask = func(ctx context.Context, step string, question []byte) ([]byte, error) {
			return s.ask(ctx, n.name, step, question)
		}
		return nil
	}
	return s
}

func runningGroup() clinit.GroupReport {
	return clinit.GroupReport{GroupStatus: clinit.GroupStatus{Name: "web", Level: "run", State: clinit.Done}, Node: "beta",
		Cluster: &clinit.ClusterReport{Node: "beta", Standby: []string{"alpha"}}}
}

func (s *site) ask(ctx context.Context, name, step string, question []byte) ([]byte, error) {
	scripted, err := s.answer(name, step, question)
	s.lock.Lock()
	defer s.lock.Unlock()
	if step == "set-level" {
		s.know(s.started)
	}
	if s.answers[step] != nil || s.answers[step+" "+name] != nil {
		return scripted, err
	}
	m := machine.Below(filepath.Join(s.dir, name))
	switch step {
	case "look-clinit":
		c, err := m.LookAtClinit(ctx, struct{}{})
		c.Running = c.Table != "" && s.daemons[name] != nil
		c.Enabled = c.Running
		return encodeReply(c, err)
	case "look-daemon", "await-health":
		return encodeReply(s.daemons[name], nil)
	case "look-service":
		return encodeReply(m.LookAtService(ctx, decodeQuestion[machine.Service](s.t, question)))
	case "check-table":
		return encodeReply(m.CheckTable(ctx, decodeQuestion[machine.Clinit](s.t, question)))
	case "edit-table":
		return encodeReply(nil, m.EditTable(ctx, decodeQuestion[machine.Edit](s.t, question)))
	}
	return scripted, err
}

func decodeQuestion[Q any](t *testing.T, text []byte) (question Q) {
	if err := json.Unmarshal(text, &question); err != nil {
		t.Error(err)
	}
	return question
}

func encodeReply(answer any, err error) ([]byte, error) {
	if err != nil {
		return json.Marshal(machine.Reply{Error: err.Error()})
	}
	result, err := json.Marshal(answer)
	if err != nil {
		return nil, err
	}
	return json.Marshal(machine.Reply{Result: result})
}

// know makes the daemons report a group.
func (s *site) know(g clinit.GroupReport) {
	for _, report := range s.daemons {
		report.Groups = []clinit.GroupReport{g}
	}
}

// before calls do before each time that a node does a step.
func (s *site) before(step string, do func()) {
	connect := s.connect
	s.connect = func(ctx context.Context, n *node) error {
		err := connect(ctx, n)
		ask := n.ask
		n.ask = func(ctx context.Context, name string, question []byte) ([]byte, error) {
			if name == step {
				do()
			}
			return ask(ctx, name, question)
		}
		return err
	}
}

// write writes a file on both nodes.
func (s *site) write(path, text string) {
	s.writeOn("alpha", path, text)
	s.writeOn("beta", path, text)
}

func (s *site) writeOn(name, path, text string) {
	fixture.Write(s.t, s.dir, map[string]string{name + path: text})
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// file is the state of a file or a folder.
type file struct {
	mode fs.FileMode
	text string
}

// files returns everything below dir, by paths such as alpha/etc/cltab.
func (s *site) files() map[string]file {
	all := map[string]file{}
	s.must(filepath.Walk(s.dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			text, _ := os.ReadFile(path) // a folder has only its mode
			all[strings.TrimPrefix(path, s.dir+"/")] = file{info.Mode(), string(text)}
		}
		return err
	}))
	return all
}

// edit runs a command. Afterwards s.steps has only its steps that can change a node.
func (s *site) edit(do func(*editor) error) error {
	s.steps, s.remaining = nil, nil
	s.out.Reset()
	e := &editor{session: &s.session, members: s.cluster, root: filepath.Join(s.dir, "alpha"), group: "web", tables: map[*node]*table{}}
	err := e.withTables(s.t.Context(), do)
	s.steps = slices.DeleteFunc(s.steps, func(step string) bool { return slices.Contains(readOnlySteps, strings.Fields(step)[0]) })
	return err
}

// add is clinit add web, with options such as "unit nginx, after db". DIR is replaced by s.dir.
func (s *site) add(options string) error {
	spec := service.Spec{Name: "web"}
	for option := range strings.SplitSeq(options, ", ") {
		name, value, _ := strings.Cut(option, " ")
		spec.Options = append(spec.Options, service.Option{Name: name, Value: strings.ReplaceAll(value, "DIR", s.dir)})
	}
	lines, err := spec.Lines()
	s.must(err)
	return s.edit(func(e *editor) error { return e.addService(s.t.Context(), spec, lines) })
}

// remove is clinit remove web.
func (s *site) remove() error {
	return s.edit(func(e *editor) error { return e.removeService(s.t.Context()) })
}

// refuses checks that a command ends with status 1, changes nothing, and reports one problem on the given nodes.
func (s *site) refuses(command func() error, nodes, what, fix string) {
	s.t.Helper()
	before := s.files()
	err := command()
	s.check(err, "", "Nothing was changed: 1 problem is in the way.\n  "+nodes+": ", what, fix)
	if !errors.Is(err, cli.ExitStatus(1)) {
		s.t.Errorf("the command ends with %v", err)
	}
	if after := s.files(); !maps.Equal(before, after) {
		s.t.Errorf("the files have changed from %v to %v", before, after)
	}
}

// expectTables checks the lines of both tables.
func (s *site) expectTables(want string) {
	s.t.Helper()
	for _, n := range s.cluster.all {
		if got := s.files()[n.name+build.TableFile].text; !slices.Equal(service.Entries(got), service.Entries(want)) {
			s.t.Errorf("the table of %s is\n%swant\n%s", n.name, got, want)
		}
	}
}

func (s *site) freeze() {
	g := runningGroup()
	g.Cluster.Frozen = true
	s.write(build.TableFile, webTable)
	s.know(g)
}

// skipTableCheck keeps the check of a table from asking the systemd, libvirt or NFS server of the machine that runs the test.
func (s *site) skipTableCheck() { s.answers["check-table"] = machine.TableCheck{} }
