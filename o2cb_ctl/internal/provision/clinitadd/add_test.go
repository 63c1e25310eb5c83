// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/hanfs"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd/service"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/ssh"
)

const (
	bothNodes  = "alpha, beta"
	nfsPackage = "ADDRESS=192.0.2.80\nSTATE=/srv/data/state\nEXPORT=/srv/data/home 192.0.2.9(rw)\n"

	unitsDisabled = "disable-units alpha, disable-units beta"
	tablesWritten = "edit-table alpha, edit-table beta, use-table alpha, use-table beta"
	serviceAdded  = unitsDisabled + ", " + tablesWritten + ", set-level alpha"
)

// These functions prepare a site.

func unchanged(*site) {}

func withTable(text string) func(*site) {
	return func(s *site) { s.write(build.TableFile, text) }
}

func withUnits(alpha, beta machine.Unit) func(*site) {
	return func(s *site) {
		s.skipTableCheck()
		s.answers["look-service alpha"] = machine.ServiceFacts{Units: []machine.Unit{alpha}}
		s.answers["look-service beta"] = machine.ServiceFacts{Units: []machine.Unit{beta}}
	}
}

func unitOf(uid, owns string) machine.Unit {
	return machine.Unit{Name: "db.service", ID: "db.service", User: "db", UID: uid, Owns: owns}
}

// withFinding makes beta report a finding about a line. Lines 1 and 2 belong to db, and the others to the new group.
func withFinding(line int, v cluster.Violation) func(*site) {
	return func(s *site) {
		v.Found, v.Mend = "the finding", "its fix"
		s.write(build.TableFile, dbTable)
		s.answers["check-table beta"] = machine.TableCheck{Findings: conf.Findings{v.At(build.TableFile, line, 1)}}
	}
}

// withRiskyMount makes hanfs on beta warn of the volume of a package. Its TestRiskyMount shows that it writes this sentence.
func withRiskyMount(name, risk string) func(*site) {
	return withNFSWarning(name, logtext.RiskyMount.With(name, "/srv/data", risk, "type: mount"))
}

func withNFSWarning(name, warning string) func(*site) {
	return func(s *site) {
		s.skipTableCheck()
		s.writeOn("alpha", "/etc/hanfs/web.conf", nfsPackage)
		s.answers["check-table beta"] = machine.TableCheck{Notes: []machine.Note{{Found: warning, Package: name}}}
	}
}

// withCgroups gives the kernel of beta these file systems, and mounts none.
func withCgroups(types string) func(*site) {
	return func(s *site) {
		s.writeOn("beta", "/proc/filesystems", types)
		s.writeOn("beta", "/proc/self/mountinfo", "")
	}
}

func withOldSocket(s *site) {
	const nodes = "/sys/kernel/config/cluster/web/node/"
	for path, text := range map[string]string{"/sys/fs/selinux/enforce": "1", nodes + "beta/local": "1"} {
		s.writeOn("beta", path, text)
	}
}

func withDaemonOutside(s *site) {
	g := clinit.GroupReport{Waits: "outside", WaitsCode: problemcode.NotJoined, Nowhere: true, Cluster: &clinit.ClusterReport{}}
	g.Name, g.State = "db", clinit.Waiting
	s.answers["look-daemon beta"] = &clinit.Report{Syntax: 1, Groups: []clinit.GroupReport{g}}
}

func withActiveAgent(s *site) {
	s.skipTableCheck()
	s.t.Setenv("OCF_ROOT", s.dir)
	fixture.Write(s.t, s.dir, map[string]string{"resource.d/test/Disk": "#!/bin/sh\n[ $1 = monitor ]\n"})
	s.must(os.Chmod(s.dir+"/resource.d/test/Disk", 0o755))
}

// withoutLogin makes the login on beta fail, as with --ssh false.
func withoutLogin(s *site) {
	s.t.Setenv("SUDO_USER", "")
	shell, err := ssh.Open(s.Std, "false")
	s.must(err)
	s.t.Cleanup(shell.Close)
	login := s.login
	s.login = func(ctx context.Context, node string) (provision.Ask, error) {
		if node != "beta" {
			return login(ctx, node)
		}
		_, err := shell.Login(ctx, node, netip.Addr{})
		return nil, err
	}
}

// TestAddServiceRefuses has a case for each refusal of clinit add.
func TestAddServiceRefuses(t *testing.T) {
	alias := machine.Unit{Name: "mysql.service", ID: "mariadb.service"}
	warning := func(v cluster.Violation) func(*site) {
		v.Severity = cluster.SeverityWarning
		return withFinding(4, v)
	}
	for name, c := range map[string]struct {
		options          string
		prepare          func(*site)
		nodes, what, fix string
	}{
		// The nodes.
		"no login":     {server, withoutLogin, "beta", "ssh cannot log in", "all nodes have to be up"},
		"older daemon": {server, func(s *site) { s.daemons["beta"].Syntax = 0 }, "beta", "older clinit", "systemctl restart clinit"},
		"hung daemon": {server, func(s *site) { s.answers["look-clinit beta"] = machine.Clinit{Table: dbTable} },
			"beta", "does not answer", "systemctl restart clinit"},
		"offline": {server, func(s *site) { s.facts["beta"].Online = nil }, "beta", "offline", "clform"},
		"halted":  {server, func(s *site) { s.daemons["beta"].Cluster = &clinit.Membership{Halted: true} }, "beta", "halted", "clform"},
		"frozen":  {server, (*site).freeze, bothNodes, "frozen", "clinit thaw web"},
		"untrusted configuration": {server, func(s *site) { s.must(os.Chmod(s.dir+"/beta"+clusterFile, 0o666)) },
			"beta", "users other than root", "chmod go-w"},

		"no cgroup2": {server, withCgroups("nodev\tcgroup\n"), "beta", "its kernel lacks", "CONFIG_CGROUPS"},
		"old socket": {server, withOldSocket, "beta", "SELinux confines can crash", "reboot"},
		"no heartbeat": {server + ", only beta", func(s *site) { s.answers["look-service beta"] = machine.ServiceFacts{NoHeartbeat: true} },
			"beta", "no heartbeat runs", "mount a volume"},
		"no daemon has joined": {server + ", only beta", withDaemonOutside, "beta", "has not joined", "journalctl -u clinit"},
		"drained": {server + ", only beta", func(s *site) { s.daemons["beta"].Cluster = &clinit.Membership{Drained: []string{"beta"}} },
			"beta", "no other node could run web", "clinit undrain beta"},

		// Their tables.
		"other options": {"command sleep 5", withTable(webTable), bothNodes, "exists already", "clinit remove web"},
		"tables differ": {server, func(s *site) { s.writeOn("beta", build.TableFile, dbTable) }, "beta", "differs from the one on alpha", "clbuild"},
		"unread edit":   {server, func(s *site) { s.daemons["beta"].Unread = true }, "beta", "has not read it", "clbuild"},
		"a local group would start": {server, func(s *site) {
			s.write(build.TableFile, "db:a:run,:respawn:sleep 2000\n:::boot:db=run\n")
			delete(s.daemons, "beta")
		}, "beta", "would also start the group db", machine.StartClinit},
		"error in an old line": {server, withTable("db:a:run,:sometimes:true\n"), "alpha", "/etc/cltab:1: ", "test or ocf; then type clbuild"},
		"unknown group":        {server + ", after db", unchanged, "alpha", "in the line :::after:web=db", "name of a group"},
		"unknown node":         {server + ", prefer betta", unchanged, "alpha", "in the line :::prefer:web=betta", "beta"},
		"ssh":                  {"unit ssh", unchanged, "alpha", "could not log in", "its own unit"},
		"sshd":                 {"unit sshd", unchanged, "alpha", "could not log in", "its own unit"},
		"unit of another group": {"unit db", withTable(":::service:db\ndb:a::respawn:unit:db.service\n"),
			"alpha", "group db has db.service", "clinit remove db"},

		// The service on each node.
		"missing program": {"command DIR/server", unchanged, bothNodes, "/server is missing", "install"},
		"missing volume":  {server + ", volume DIR", unchanged, bothNodes, "is not mounted", "/etc/fstab"},
		"failed test":     {server + ", test echo no licence >&2; false", unchanged, bothNodes, "false: no licence", "prepare the node"},
		"no interface": {server + ", address 192.0.2.80/24@nowhere0", (*site).skipTableCheck,
			bothNodes, "no interface nowhere0", "choose an unused address"},
		"active resource":        {"agent test:Disk", withActiveAgent, bothNodes, "test:Disk is in use", "stop or unmount it"},
		"two active resources":   {"agent test:Disk a=1, agent test:Disk a=2", withActiveAgent, bothNodes, "test:Disk is in use", "stop or unmount it"},
		"systemctl as a command": {"command systemctl start nginx", unchanged, "alpha", "cannot stop", "use --unit"},
		"restart policy":         {"command docker run --restart always web", unchanged, bothNodes, "restart policy", "remove --restart"},
		"alias of a unit":        {"unit mysql", withUnits(alias, alias), bothNodes, "only another name", "--unit mariadb.service"},
		"numbers of a user":      {"unit db", withUnits(unitOf("101", "/srv/db"), unitOf("102", "")), "beta", "102 there, and 101 on alpha", "usermod -u"},
		"files of beta's user":   {"unit db", withUnits(unitOf("", ""), unitOf("102", "/srv/db")), "beta", "only one node could use /srv/db", "usermod -u"},
		"error on a node":        {server, withFinding(4, cluster.Violation{Severity: cluster.SeverityError}), "beta", "the finding", "its fix"},
		"unknown name on a node": {server, warning(cluster.Violation{Code: cltab.CodeNames}), "beta", "the finding", "its fix"},
		"untrusted program":      {server, warning(cluster.Violation{Code: trust.Code}), "beta", "the finding", "its fix"},
		"unsaved firmware":       {server, warning(cluster.Violation{Code: guestlock.CodeUnsaved}), "beta", "the finding", "its fix"},
		"no NFS package":         {"nfs true", unchanged, "alpha", "/etc/hanfs/web.conf is missing", "hanfs sample"},
		"NFS without sync":       {"nfs true", withRiskyMount("web", logtext.WithoutSync), "beta", "/srv/data is mounted " + logtext.WithoutSync, "\n      type: mount"},
		"NFS without barrier":    {"nfs true", withRiskyMount("web", logtext.WithoutBarrier), "beta", logtext.WithoutBarrier, "\n      type: mount"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.prepare(s)
			s.refuses(func() error { return s.add(c.options) }, c.nodes, c.what, c.fix)
		})
	}
}

func TestAddServiceRefusesUnreadableGuest(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can read every file")
	}
	s := newSite(t)
	s.must(os.WriteFile(s.dir+"/alpha/etc/web.xml", nil, 0))
	s.refuses(func() error { return s.add("guest /etc/web.xml") }, "alpha", "permission denied", "make the file readable")
}

// TestAddServiceRunsNoUntrustedTest: the test would create a file, which counts as a change.
func TestAddServiceRunsNoUntrustedTest(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the rule of trust applies only to root")
	}
	s := newSite(t)
	fixture.Write(t, s.dir, map[string]string{"ready": "#!/bin/sh\ntouch $0.ran\n"})
	s.must(os.Chmod(s.dir+"/ready", 0o777))
	s.refuses(func() error { return s.add(server + ", test DIR/ready") }, bothNodes, "users other than root", "chmod go-w")
}

func TestServiceWithoutCluster(t *testing.T) {
	manager := libo2cb.New(libo2cb.Options{Root: fixture.Lay(t, fixture.Machine(), nil)})
	spec := service.Spec{Name: "web"}
	fixture.Says(t, Add(t.Context(), provision.Options{}, manager, spec), "what is web to run?")
	spec.Options = []service.Option{{Name: "unit", Value: "nginx"}}
	fixture.Says(t, Add(t.Context(), provision.Options{SSH: "ssh"}, manager, spec), "in no cluster")
	fixture.Says(t, Remove(t.Context(), provision.Options{SSH: "ssh"}, manager, "web"), "in no cluster")
}

// TestAddServiceAccepts has the cases that come close to a refusal, and the warnings.
func TestAddServiceAccepts(t *testing.T) {
	const noTasks = "web runs on beta, and alpha can take it over\n" + success
	running := machine.Unit{Enabled: []string{"db.socket", "db.service"}, Active: []string{"db.service"}}
	for name, c := range map[string]struct {
		options string
		prepare func(*site)
		want    string
	}{
		"a test that needs another group": {server + ", test false, after db", withTable(dbTable), noTasks},
		"an interrupted call": {server, func(s *site) {
			s.writeOn("alpha", build.TableFile, webTable)
			s.daemons["alpha"].Unread = true
		}, "\n  beta: add to /etc/cltab"},
		"its own active resource": {"agent test:Disk", func(s *site) {
			withActiveAgent(s)
			s.writeOn("alpha", build.TableFile, ":::service:web\nweb:disk::ocf:test:Disk\n")
		}, noTasks},
		"a finding about another group": {server, withFinding(2, cluster.Violation{Severity: cluster.SeverityError}), noTasks},
		"a lesser finding":              {server, withFinding(4, cluster.Violation{Severity: cluster.SeverityWarning}), "beta: the finding: its fix"},
		"a node that may not run it":    {"unit db, only alpha", withUnits(unitOf("101", "/srv/db"), unitOf("102", "")), "\n  alpha: be ready"},
		"a user without files":          {"unit db", withUnits(unitOf("101", ""), unitOf("102", "")), "Before the service keeps files"},
		"cgroup2 is not mounted yet":    {server, withCgroups("nodev\tcgroup2\n"), noTasks},
		"a running unit":                {"unit db", withUnits(machine.Unit{}, running), "beta: disable db.socket and db.service in systemd\n  beta: stop db.service"},
		"NFS without commit":            {"nfs true", withRiskyMount("web", logtext.WithoutCommit), logtext.WithoutCommit},
		"another NFS package":           {"nfs true", withRiskyMount("home", logtext.WithoutSync), noTasks},
		"Pacemaker":                     {server, func(s *site) { s.answers["look-service beta"] = machine.ServiceFacts{Pacemaker: true} }, "systemctl mask pacemaker"},
		"a read-only unit":              {server, func(s *site) { s.answers["look-storage beta"] = machine.Storage{ReadOnly: "db.service"} }, "systemctl edit db.service"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.prepare(s)
			s.check(s.add(c.options), serviceAdded, c.want, success)
		})
	}
}

// TestAddAsyncExport: an administrator who writes async has chosen the risk, and gets only the warning of hanfs.
func TestAddAsyncExport(t *testing.T) {
	s := newSite(t)
	p, err := hanfs.New("web", io.Discard, func(warning string) { withNFSWarning("web", warning)(s) })
	s.must(err)
	p.Propose(strings.Replace(nfsPackage, "(rw)", "(rw,async)", 1))
	_, _, err = p.Preview()
	s.must(err)
	s.check(s.add("nfs true"), serviceAdded, "Still to do", "async", success)
	if got := s.files()["beta/etc/hanfs/web.conf"].text; got != nfsPackage {
		t.Errorf("beta has the package %q", got)
	}
}

// TestAddServiceOrder: no table names the service until it has stopped on all nodes.
func TestAddServiceOrder(t *testing.T) {
	const stopped = unitsDisabled + ", run-stops alpha, run-stops beta"
	for failing, steps := range map[string]string{
		"look-clinit beta":   "",
		"look-service beta":  "",
		"check-table beta":   "",
		"disable-units beta": unitsDisabled,
		"run-stops beta":     stopped,
		"edit-table alpha":   stopped + ", edit-table alpha",
	} {
		s := newSite(t)
		s.answers[failing] = errors.New("I/O error")
		s.check(s.add(server+", stop true"), steps, "I/O error")
		s.expectTables("")
		delete(s.answers, failing)
		s.check(s.add(server+", stop true"), stopped+", "+tablesWritten+", set-level alpha", success)
	}
}

func TestAddServiceNeedsConsent(t *testing.T) {
	s := newSite(t)
	s.DryRun = true
	s.check(s.add(server), "", "add to /etc/cltab", success)
	keyboard, screen := fixture.Terminal(t)
	_, err := keyboard.WriteString("n\n")
	s.must(err)
	s.DryRun, s.Std.In, s.Std.Err = false, screen, screen
	s.check(s.add(server), "", "nothing was changed")
	s.expectTables("")
}

func TestAddServiceKeepsConcurrentEdit(t *testing.T) {
	s := newSite(t)
	s.before("edit-table", func() { s.write(build.TableFile, dbTable) })
	s.check(s.add(server), unitsDisabled+", edit-table alpha", "has changed since the plan")
	s.expectTables(dbTable)
}

// TestAddServiceAgain: only the first call probes the address. Afterwards the group itself has it.
func TestAddServiceAgain(t *testing.T) {
	s := newSite(t)
	s.skipTableCheck()
	s.answers["look-service"] = machine.ServiceFacts{Interfaces: []string{"192.0.2.80/24 on eth0"}}
	for i, want := range []string{"with 192.0.2.80/24 on eth0", "web has these options already"} {
		s.check(s.add(server+", address 192.0.2.80"), serviceAdded, want, "web has no check", success)
		s.expectTables(webTable + ":::address:web=192.0.2.80\n")
		if q := decodeQuestion[machine.Service](t, []byte(s.questions["look-service beta"])); len(q.Probe) != 1-i {
			t.Errorf("call %d probes %q", i+1, q.Probe)
		}
	}
}

func TestAddServiceHidesPassword(t *testing.T) {
	s := newSite(t)
	s.write(build.TableFile, dbTable)
	s.check(s.add("command env mariadb-admin -pSECRET"), serviceAdded, success)
	for _, n := range s.nodes {
		if mode := s.files()[n+build.TableFile].mode; mode&0o077 != 0 {
			t.Errorf("the table of %s has mode %v", n, mode)
		}
	}
}

// TestAddFailedService: the same command stops a group that has failed, and starts it again.
func TestAddFailedService(t *testing.T) {
	for _, failure := range []string{"group web has failed", ""} { // during the wait, and just after it
		s := newSite(t)
		s.answers["set-level"] = failure
		s.started.State, s.started.Trouble, s.started.Cause = clinit.Failed, "port in use", "port in use"
		err := s.add(server)
		s.check(err, serviceAdded, "port in use", "clinit remove web")
		if !errors.Is(err, ErrGroupFailed) {
			t.Errorf("got %v, want ErrGroupFailed", err)
		}
		s.answers["set-level"], s.started = "", runningGroup()
		s.check(s.add(server), unitsDisabled+", "+tablesWritten+", set-level beta, clear-group alpha, clear-group beta, set-level alpha", success)
	}
}

// TestAddRecoveredService: a service that has recovered on another node keeps running, and gets its standby back.
func TestAddRecoveredService(t *testing.T) {
	for obstacle, clears := range map[clinit.Obstacle]bool{
		{Node: "alpha", Code: "group-failed-there", Subject: "web"}: true,
		{Node: "alpha", Code: "group-failed-there", Subject: "db"}:  false,
		{Node: "alpha", Code: "volume-differs", Subject: "/srv"}:    false,
	} {
		s := newSite(t)
		s.check(s.add(server), serviceAdded, success)
		recovered := runningGroup()
		recovered.Cluster.Standby, recovered.Cluster.Obstacles = nil, []clinit.Obstacle{obstacle}
		s.know(recovered)
		if clears {
			s.check(s.add(server), unitsDisabled+", "+tablesWritten+", clear-group alpha, set-level alpha", "alpha: forget that web has failed")
			s.know(recovered)
			s.write(build.TableFile, webTable+":::prefer:web=alpha\n:::failback:web=yes\n")
			s.check(s.add(server+", prefer alpha"), serviceAdded, success)
		} else {
			s.check(s.add(server), serviceAdded, "web has these options already")
		}
	}
}

// TestAddServerAsStart: a start command that does not end gets one hint.
func TestAddServerAsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.skipTableCheck()
		starting := runningGroup()
		starting.State, starting.Lines = clinit.Starting, []clinit.LineReport{{Tag: "start", Mode: string(cltab.Wait)}}
		s.know(starting)
		s.before("set-level", func() { time.Sleep(70 * time.Second) })
		s.check(s.add("start sleep 1000"), serviceAdded, success)
		if strings.Count(s.out.String(), "needs --command") != 1 {
			t.Errorf("want one hint in\n%s", &s.out)
		}
	})
}
