// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// services are the chapters of docs/services.md, each with its group, a script that writes something by
// the service on its node, one that reads it from the other node, and one that kills the service.
var services = []struct{ chapter, group, write, read, kill string }{
	{"MariaDB", "mariadb",
		`mariadb -e "create database d; create table d.t select 'still here' as x; create user c identified by 'secret'; grant select on d.t to c"`,
		`mariadb -h 10.9.0.82 -u c -psecret -e 'select x from d.t' | grep 'still here'`, "pkill -KILL -x mariadbd"},
	{"Samba", "samba", "echo 'still here' >/srv/data/documents/greeting",
		`smbclient //10.9.0.84/documents -U anna%secret -c "get greeting -" | grep 'still here'`, "pkill -KILL -x smbd"},
	{"Docker Compose", "shop", "true", "curl -fs http://10.9.0.85/ | grep 'still here'", "docker kill $(docker ps -q)"},
	// It stands before the server of the group shop.
	{"HAProxy", "haproxy", "true", "curl -fs http://10.9.0.83/ | grep 'still here'", "pkill -KILL -x haproxy"},
}

// settingsFiles has the file of each group that makes its service use the volume.
var settingsFiles = map[string]string{"mariadb": "/etc/mysql/mariadb.conf.d/90-cluster.cnf", "samba": "/etc/samba/smb.conf", "haproxy": "/etc/default/haproxy"}

// typeWithForgottenNode types a block that ends with "clinit add". The command is refused while a file of one node is
// empty, and works when it is typed again.
func typeWithForgottenNode(t *testing.T, p *booted.Page, b guide.Block, forgotten *lab.Node, file string) {
	t.Helper()
	before, add := splitAtAdd(b)
	p.Type(t, before)
	forgotten.MustShell("cp " + file + " /root/prepared && : >" + file)
	wantRefusal(t, p, add, forgotten, "the test fails")
	forgotten.MustRun("cp", "/root/prepared", file)
	p.Type(t, add)
}

// plain has Docker do without what this kernel lacks.
const plain = "mkdir -p /etc/docker && echo '{\"iptables\": false, \"ip6tables\": false}' >/etc/docker/daemon.json\n"

// image makes the image that the page pulls. It has one program, which serves files as nginx does.
const image = `mkdir -p /root/image/bin && cp /root/busybox /root/image/bin/busybox
tar -C /root/image -c . | docker import -c 'CMD ["/bin/busybox", "httpd", "-f", "-h", "/usr/share/nginx/html"]' - nginx`

// plainShop serves the page of the group shop without Docker, as a server for HAProxy.
const plainShop = `mkdir /root/html && echo 'still here' >/root/html/index.html && ip address add 10.9.0.85/32 dev lo &&
systemd-run /root/busybox httpd -f -p 10.9.0.85:80 -h /root/html`

// TestServices types docs/services.md on two booted machines with the distribution's own packages. Each
// service works, comes back after kill -9, and works on the other machine with the same data.
// CI types only the shortest chapter, HAProxy.
func TestServices(t *testing.T) {
	c := booted.Machines(t, "trixie-systemd-services", 2, plain+rig.FewGenerators, lab.Disk("data", "1G"), lab.Memory("1G"), lab.KeepRoot("3G"))
	for _, n := range c.Nodes() {
		n.Push("/bin/busybox", "/root/busybox")
	}
	booted.Install(t, c.Nodes())
	booted.Init(t, c.Nodes(), c.Disk(0))
	alpha, beta := c.Node(0), c.Node(1)
	p := booted.Read(t, "docs/services.md", map[string][]*lab.Node{"on every node": c.Nodes(), "on alpha": {alpha}},
		"192.0.2.11:80", "10.9.0.85:80", "192.0.2.", "10.9.0.", "docker compose -f /srv/data/shop/compose.yml pull", image)
	if !rig.Soaking() {
		alpha.MustShell(plainShop)
	}
	for _, s := range services {
		if !rig.Soaking() && s.group != "haproxy" {
			continue
		}
		t.Run(s.chapter, func(t *testing.T) {
			for _, b := range chapter(t, p.Name, s.chapter) {
				if file, is := settingsFiles[s.group]; is && strings.Contains(b.Text, "clinit add") {
					typeWithForgottenNode(t, p, b, beta, file)
					continue
				}
				p.Type(t, b)
			}
			here, there := alpha, beta
			running := `clstat ` + s.group + ` | grep -q "^` + s.group + ` *run *DONE"`
			if here.Shell(running).Status != 0 {
				here, there = beta, alpha
			}
			here.MustShell(s.write)
			there.MustShell(s.read)
			here.MustShell(s.kill)
			booted.Await(t, there, s.read)
			booted.Await(t, here, running)
			here.MustRun("clinit", "--wait", "move", s.group, there.Name())
			here.MustShell(s.read)
			there.MustShell(running)
			switch s.group {
			case "mariadb":
				checkBuffered(t, there, here)
			case "shop":
				testRestartPolicy(t, there, here)
				testDockerVolume(t, there)
			}
		})
	}
	t.Run("local data", func(t *testing.T) { testLocalData(t, alpha, beta) })
	t.Run("twins", func(t *testing.T) { testShortTwins(t, c) })
	if rig.Soaking() { // it cuts the power, so it comes last
		t.Run("persistent timers", func(t *testing.T) { testPersistentTimers(t, alpha, beta) })
	}
}

// checkBuffered checks that MariaDB has no file open with O_DIRECT, also after it has made a new redo log on the volume.
// The administrator's own MYSQLD_OPTS still apply. It then starts the server in each other way. n runs the group.
func checkBuffered(t *testing.T, n, standby *lab.Node) {
	t.Helper()
	expect := func(want bool) {
		t.Helper()
		files := n.MustShell(`cd /proc/$(pgrep -x mariadbd) && for fd in $(ls fd); do
			flags=$(sed -n 's/^flags:\s*//p' fdinfo/$fd) || continue # the connection of a check has ended
			echo $((flags & ` + strconv.Itoa(syscall.O_DIRECT) + `)) $(readlink fd/$fd); done`).Stdout
		if !strings.Contains(files, "/srv/data/mysql/ib_logfile0") || !strings.Contains(files, "/srv/data/mysql/ibdata1") {
			t.Fatalf("the redo log or the tables are not among the open files:\n%s", files)
		}
		var direct []string
		for line := range strings.Lines(files) {
			if flag, path, _ := strings.Cut(strings.TrimSpace(line), " "); flag != "0" {
				direct = append(direct, path)
			}
		}
		if (len(direct) > 0) != want {
			t.Errorf("open with O_DIRECT: %q\n%s", direct, n.Shell("pgrep -ax mariadbd").Stdout)
		}
		if report := n.Shell("o2cb_ctl doctor --no-peers").Stdout; strings.Contains(report, "O_DIRECT") != want {
			t.Errorf("open with O_DIRECT: %q, but doctor says:\n%s", direct, report)
		}
	}
	const config, restart = " /etc/mysql/mariadb.conf.d/90-cluster.cnf", " && clinit --wait restart mariadb"
	expect(false)
	n.MustShell("echo 'innodb_log_file_size = 128M' >>" + config + restart)
	expect(false)
	const override = " >/etc/systemd/system/mariadb.service.d/own.conf && systemctl daemon-reload"
	n.MustShell(`mkdir -p /etc/systemd/system/mariadb.service.d && echo MYSQLD_OPTS=--max-connections=77 >/etc/default/own &&
		printf '[Service]\nEnvironmentFile=/etc/default/own\n'` + override + restart + " && mariadb -Ne 'select @@max_connections' | grep -x 77")
	expect(false)
	n.MustShell("sed -i s/77/78/ /etc/default/own" + restart + " && mariadb -Ne 'select @@max_connections' | grep -x 78")

	// From here on the administrator's files ask for direct I/O.
	n.MustShell("printf 'innodb_flush_method = O_DIRECT\\ninnodb_log_file_buffering = OFF\\n' >>" + config)
	startWith := func(command string) {
		t.Helper()
		n.MustShell(`printf '[Service]\nExecStart=\nExecStart=` + command + `\n'` + override + restart)
	}
	startWith("/usr/sbin/mariadbd") // like Ubuntu's MySQL
	expect(false)

	// A script that passes on no options, like SUSE's. No other server reads the unit's option file.
	n.WriteFile("/usr/local/bin/helper", []byte("#!/bin/sh\nexec /usr/sbin/mariadbd --defaults-file=$1 --user=mysql\n"), 0o755)
	startWith("/usr/local/bin/helper /etc/mysql/my.cnf")
	expect(false)
	n.MustShell("ls /etc/mysql/*/*clinit* && ! my_print_defaults --mysqld | grep fsync")

	// With a file that includes no others, direct I/O stays on until the verdict's advice is followed.
	n.MustShell("{ echo [mysqld]; my_print_defaults --mysqld | cut -c 3-; } >/etc/mysql/own.cnf")
	startWith("/usr/local/bin/helper /etc/mysql/own.cnf")
	expect(true)
	booted.Await(t, standby, "! o2cb_ctl status --check >/tmp/verdict && grep 'uses direct I/O' /tmp/verdict")
	n.MustShell(`o2cb_ctl status | grep -o 'loose_[a-z_]*=[A-Za-z]*' >>/etc/mysql/own.cnf` + restart)
	expect(false)
	booted.Await(t, standby, "o2cb_ctl status --check")
	n.MustShell("clinit --wait stop mariadb && ! ls /etc/mysql/*/*clinit*")

	// A command and the resource agent, each in a local group.
	pushAgents(t, n)
	n.MustShell("cp /etc/cltab /root/cltab && install -d -o mysql /run/mysqld /var/log/mysql")
	for group, line := range map[string]string{
		"command": "respawn:mariadbd --user=mysql 2>>/var/log/own.log",
		"agent":   "ocf:heartbeat:mysql binary=/usr/bin/mariadbd-safe client_binary=mariadb datadir=/srv/data/mysql",
	} {
		n.MustShell("echo '" + group + ":db:run,:" + line + "' >>/etc/cltab && clinit && clinit --wait " + group + " run")
		booted.Await(t, n, "mariadb-admin ping")
		expect(false)
		n.MustShell("clinit --wait " + group + " stop")
	}
	n.MustShell("cp /root/cltab /etc/cltab && clinit")
}

// pushAgents installs the resource agents, which the root of the test lacks.
func pushAgents(t *testing.T, n *lab.Node) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "ocf.tar")
	if out, err := exec.CommandContext(t.Context(), "tar", "-C", repo.Path(".cache/agents"), "-cf", archive, "usr/lib/ocf").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n.Push(archive, "/root/ocf.tar")
	n.MustShell("tar -C / --no-same-owner -xf /root/ocf.tar")
}

// testRestartPolicy: the containers of a Compose project lose their policy on both nodes, and are still restarted after
// a crash. n runs the group shop.
func testRestartPolicy(t *testing.T, n, standby *lab.Node) {
	t.Helper()
	const policy = "docker inspect -f '{{.HostConfig.RestartPolicy.Name}} {{.State.Status}}' "
	// No check watches the worker. The other project has the same file.
	n.MustShell(`set -e; cd /srv/data/shop; cp compose.yml /root/plain.yml
		printf '  worker:\n    image: nginx\n    restart: always\n    stop_grace_period: 1s\n    volumes: ["./html:/usr/share/nginx/html"]\n' >>compose.yml
		docker compose -p test up -d worker; clinit --wait restart shop`)
	booted.Await(t, n, policy+"shop-worker-1 | grep -x 'no running'")
	n.MustShell("kill -KILL $(docker inspect -f '{{.State.Pid}}' shop-worker-1)")
	booted.Await(t, n, "journalctl -u clinit | grep 'shop-worker-1 has exited' && "+policy+"shop-worker-1 | grep -x 'no running'")

	// As if Docker had started it at boot.
	standby.MustShell("docker compose -f /srv/data/shop/compose.yml up -d worker")
	booted.Await(t, standby, policy+"shop-worker-1 | grep -x 'no exited'")
	booted.Await(t, n, "o2cb_ctl status --check")

	// A command that finds the project in its working directory.
	n.MustShell(`sed -i 's|docker compose -f /srv/data/shop/compose.yml up|cd /srv/data/shop \&\& docker compose up|' /etc/cltab &&
		clbuild --yes && clinit --wait restart shop && grep 'cd /srv/data/shop' /etc/cltab`)
	booted.Await(t, n, policy+"shop-worker-1 | grep -x 'no running'")
	n.MustShell(policy + `test-worker-1 | grep -x 'always running' && docker compose -p test down &&
		sed -i 's|cd /srv/data/shop && docker compose up|docker compose -f /srv/data/shop/compose.yml up|' /etc/cltab && clbuild --yes &&
		cp /root/plain.yml /srv/data/shop/compose.yml && clinit --wait restart shop`)
}

// chapter returns the blocks of a page below a heading.
func chapter(t *testing.T, name, heading string) []guide.Block {
	t.Helper()
	text, err := os.ReadFile(repo.Path(name))
	if err != nil {
		t.Fatal(err)
	}
	before, after, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	after, _, _ = strings.Cut(after, "\n## ")
	blocks, err := guide.Blocks(after)
	if err != nil || len(blocks) == 0 {
		t.Fatalf("%s, %s: %d blocks, %v", name, heading, len(blocks), err)
	}
	for i := range blocks {
		blocks[i].Line += strings.Count(before, "\n") + 2
	}
	return blocks
}

// splitAtAdd returns the commands of a block before its last one, "clinit add", and that command.
func splitAtAdd(b guide.Block) (before, add guide.Block) {
	before, add = b, b
	at := strings.Index(b.Text, "clinit add")
	before.Text, add.Text = b.Text[:at], b.Text[at:]
	return before, add
}

// wantRefusal types "clinit add", which has to refuse a node and leave the tables alone.
func wantRefusal(t *testing.T, p *booted.Page, add guide.Block, refused *lab.Node, reason string) {
	t.Helper()
	n := p.Places[add.Where][0]
	table := n.Shell("cat /etc/cltab").Stdout
	r := n.Shell(p.Text(add))
	t.Log(r.Stdout, r.Stderr)
	if r.Status != 1 || !strings.Contains(r.Stderr, refused.Name()+": "+reason) || strings.Contains(r.Stderr, n.Name()+": "+reason) {
		t.Fatalf("status %d, want 1 and only %s: %s", r.Status, refused.Name(), reason)
	}
	for _, n := range []*lab.Node{n, refused} {
		if got := n.Shell("cat /etc/cltab").Stdout; got != table {
			t.Errorf("after a refusal, %s has the table\n%s", n.Name(), got)
		}
	}
}
