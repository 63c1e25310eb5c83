// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// TestAccess: a client gets the access that EXPORT gives it, and hanfs start applies a change to a package that is being served.
func TestAccess(t *testing.T) {
	c := start(t, 3, settings)
	c.Node(0).MustShell("mkdir -m 777 /srv/data/work && chmod 777 /srv/data/home && echo hosts: files >/etc/nsswitch.conf")
	inheritsSlash(t, c.Node(0))
	unsafeState(t, c.Node(0))
	for _, namespace := range []string{"no", "yes"} {
		t.Log("NAMESPACE=" + namespace)
		changeAccess(t, c.Node(0), c.Node(2), "ADDRESS="+address+"\nSTATE=/srv/data/.hanfs\nGRACE=10\nINTERVAL=1\nNAMESPACE="+namespace+"\n")
	}
	skippedLines(t, c.Node(0), c.Node(2))
	outdatedExports(t, c.Node(0), c.Node(1))
}

// skippedLines: a line that would export another directory, or has an impossible client, does not keep the others from
// being served. The link that the message advises works.
func skippedLines(t *testing.T, server, client *lab.Node) {
	export := func(lines string) {
		server.WriteFile("/etc/hanfs/nfs.conf", []byte(strings.Replace(settings, "/srv/data/home", "/srv/data/shared", 1)+lines), 0o644)
	}
	server.MustShell("cd /srv/data && mkdir projects 'projects public' && touch 'projects public/notes' && ln -s 'projects public' shared")
	export("EXPORT=/srv/data/projects public 192.0.2.5(rw)\nEXPORT=/srv/data/home 192.0.2.5,192.0.2.6(rw)\n")
	for _, why := range []string{`"/srv/data/projects public" has a space`, "separate clients with spaces"} {
		refused(t, server, "hanfs check nfs", why)
		says(t, server, "CLINIT_GROUP=nfs hanfs check nfs && hanfs start nfs", why)
	}
	onlyPublic := func() {
		t.Helper()
		list := strings.ReplaceAll(server.MustRun("exportfs", "-s").Stdout, `\040`, " ")
		if !strings.HasPrefix(list, "/srv/data/projects public ") || strings.Count(list, "\n") != 1 {
			t.Errorf("the exports are %q", list)
		}
	}
	onlyPublic()
	mount(client)
	client.MustShell("ls /mnt/notes && umount /mnt")

	// A typing error takes no directory away from a server that runs.
	export("EXPORT=/srv/data/shared a,b(rw)\nEXPORT=/srv/data/home *\n")
	refused(t, server, "hanfs start nfs", "still served with its previous exports")
	onlyPublic()
	export("")
	server.MustShell("hanfs check nfs && hanfs stop nfs && hanfs start nfs && hanfs stop nfs")
}

// outdatedExports: a client that was removed on the serving node only does not regain its access in a move.
func outdatedExports(t *testing.T, edited, other *lab.Node) {
	const removed = "192.0.2.7"
	for _, n := range []*lab.Node{edited, other} {
		n.WriteFile("/etc/hanfs/nfs.conf", []byte(strings.Replace(settings, "*(", removed+"(rw,fsid=0) 192.0.2.8(", 1)), 0o644)
	}
	edited.MustShell("hanfs start nfs && sleep 2 && sed -i 's/" + removed + "([^)]*) //' /etc/hanfs/nfs.conf && hanfs start nfs && hanfs stop nfs")
	_, advice, _ := strings.Cut(says(t, other, "hanfs start nfs", "has outdated EXPORT lines"), "to use these lines, type ")
	advice, _, _ = strings.Cut(advice, "\n")
	if list := other.MustShell("hanfs start nfs && exportfs -s").Stdout; strings.Contains(list, removed) || list == "" {
		t.Errorf("after the move the exports are %s", list)
	}
	other.MustShell("sleep 2 && " + advice + " && hanfs start nfs && exportfs -s | grep " + removed)
}

func changeAccess(t *testing.T, server, client *lab.Node, others string) {
	export := func(clients string, more ...string) {
		text := `EXPORT="/srv/data/home ` + clients + "\"\n" + others + strings.Join(more, "\n")
		server.WriteFile("/etc/hanfs/nfs.conf", []byte(text), 0o644)
	}
	const write, work = "echo x | dd of=/mnt/file conv=fsync status=none", "EXPORT=/srv/data/work 192.0.2.1(rw)"

	export("10.9.0.0/28(ro,fsid=0) 10.9.0.0/24(rw,fsid=0) #192.0.2.2(rw)")
	server.MustRun("hanfs", "start", "nfs")
	if r := server.MustRun("hanfs", "status", "nfs"); strings.Count(r.Stdout, "/srv/data/home") != 2 || strings.Contains(r.Stdout, "*") {
		t.Errorf("a client is commented out, and the exports are: %s", r.Stdout)
	}
	mount(client)
	refused(t, client, write, "Read-only file system")

	export("10.9.0.0/24(rw,fsid=0)", work)
	says(t, server, "hanfs status nfs", "to apply them, type: hanfs start nfs")
	says(t, server, "hanfs start nfs", "its new exports apply now")
	client.MustShell(write)
	m := monitor(server)
	daemons := server.MustShell("cat /run/hanfs/nfs/nfsdcld /run/hanfs/nfs/rpc.mountd").Stdout

	// After a bad list the previous one applies.
	for clients, why := range map[string]string{
		"10.9.0.0/24(ro,fsid=0,no_root_sqash)":               "there is no option",
		"10.9.0.0/24(ro,fsid=0) *(anonuid=nobody)":           "has a wrong value",
		"10.9.0.0/24(ro,fsid=0) unknown.invalid(all_squash)": "unknown.invalid cannot be resolved",
	} {
		export(clients)
		if r := server.Shell("hanfs start nfs"); r.Status != 1 || !strings.Contains(r.Stderr, why) || !strings.Contains(r.Stderr, "its previous exports") {
			t.Errorf("%s: status %d: %s", clients, r.Status, r.Stderr)
		}
		client.MustShell(write)
	}

	// A name keeps its restriction while it cannot be resolved. In a namespace DNS is out of reach at every start.
	export("10.9.0.0/24(rw,fsid=0) guest(ro,fsid=0)", work)
	refused(t, server, "hanfs check nfs", "guest cannot be resolved")
	server.MustShell("echo " + client.Addr() + " guest >>/etc/hosts && hanfs start nfs && sed -i /guest/d /etc/hosts && hanfs start nfs")
	server.MustShell(`if [ -d /run/hanfs/.nfs.own ]; then nsenter -t $(cat /run/hanfs/nfs/rpc.mountd) -m -n exportfs -r; else exportfs -r; fi`)
	refused(t, client, write, "Read-only file system")
	says(t, server, "hanfs check nfs", "guest cannot be resolved") // only a warning, because the next start has the record
	server.MustRun("sleep", "3")                                   // the monitor looks twice, and must not try to export the name again
	export("10.9.0.0/24(rw,fsid=0)", work)
	server.MustRun("hanfs", "start", "nfs")

	// A file that is already open becomes read-only too.
	writer := client.Start(lab.Command{Args: []string{"sh", "-c", `exec 3>/mnt/open; echo opened
		until test -e /tmp/narrowed; do sleep 0.1; done; rm /tmp/narrowed; echo x | dd conv=fsync status=none >&3`}})
	writer.WaitLine("opened")
	export("10.9.0.0/24(ro,fsid=0)", "THREADS=4")
	says(t, server, "hanfs start nfs", "a change of THREADS applies only after")
	client.MustRun("touch", "/tmp/narrowed")
	if r := writer.Wait(); r.Status == 0 {
		t.Error("a read-only client writes to a file that it has opened before")
	}
	refused(t, client, write, "Read-only file system")

	// The monitor follows the list, so a directory that has left it may be removed.
	server.MustShell("rmdir /srv/data/work && sleep 2 && mkdir -m 777 /srv/data/work")
	if m.Stdout() != "" {
		t.Errorf("the monitor says %s", m.Stdout())
	}

	// An unknown name that only loses access is no obstacle.
	export("192.0.2.0/24(ro,fsid=0) unknown.invalid(rw,fsid=0)")
	server.MustRun("hanfs", "start", "nfs")
	if r := client.Shell("dd if=/mnt/file iflag=direct"); r.Status == 0 {
		t.Error("a client that was removed still reads")
	}
	if now := server.MustShell("cat /run/hanfs/nfs/nfsdcld /run/hanfs/nfs/rpc.mountd").Stdout; now != daemons {
		t.Error("a change of EXPORT has restarted the server")
	}
	export("10.9.0.0/24(ro,fsid=0)")
	server.MustRun("hanfs", "start", "nfs")
	client.MustRun("umount", "/mnt")

	// An older version may have started the package with a line that is refused today.
	server.MustShell(`echo 'EXPORT="/srv/data/home #node2(rw)"' >>/run/hanfs/nfs/settings && hanfs stop nfs`)
	m.Wait()
	if r := server.Run("hanfs", "status", "nfs"); r.Status != 1 || r.Stdout != "nfs is not served here\n" {
		t.Errorf("hanfs status after a stop: status %d: %s", r.Status, r.Stdout)
	}
}

// says runs a command that has to succeed with a message, and returns its messages.
func says(t *testing.T, n *lab.Node, command, message string) string {
	t.Helper()
	r := n.Shell(command)
	if r.Status != 0 || !strings.Contains(r.Stderr, message) {
		t.Errorf("%s: status %d, want 0 and %q: %s%s", command, r.Status, message, r.Stdout, r.Stderr)
	}
	return r.Stderr
}
