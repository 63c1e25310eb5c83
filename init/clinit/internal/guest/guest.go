// SPDX-License-Identifier: Apache-2.0

// Package guest is the program that starts, checks, migrates and stops a libvirt guest, for the setting guest of
// cltab(5). It acts through virsh(1), but takes QEMU's process and the locks of the libvirt hook as the truth about
// where the guest runs. Package decide chooses the actions.
//
// A guest is a virtual machine, and its definition is its XML file. The libvirt hook is a program of this project that
// libvirt calls when a guest starts. It holds a cluster-wide lock for the guest, and so keeps it from running on two
// hosts. In results, away is the name of another host on which the guest was found, or "".
package guest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

func init() { reexec.Register(cltab.GuestProgram, run) }

// Job is what the program needs besides its arguments.
type Job struct {
	cltab.Guest
	Result  string // the file for the result; empty for a check, whose output the daemon reads
	Leaves  bool   // the group leaves this node, so a guest on another host is no surprise
	Aborted bool   // another node may have the group already
}

const jobVariable = "CLINIT_GUEST"

// Env returns the variable that passes the job to the program.
func (j Job) Env() string {
	text, _ := json.Marshal(j) // it has only strings, numbers and booleans
	return jobVariable + "=" + string(text)
}

const runsOn = "the guest runs on "

// RunsOn returns the result of a line that has found the guest on another host.
func RunsOn(host string) string { return runsOn + host }

// Host returns the host in a result of RunsOn, and "" for any other result.
func Host(result string) string {
	if host, is := strings.CutPrefix(result, runsOn); is {
		return host
	}
	return ""
}

// guest is one guest on this host.
type guest struct {
	Job
	name string
	machine
	poll time.Duration // the pause between two tests of a condition in until
}

// machine is this host. Tests have their own.
type machine interface {
	virsh(ctx context.Context, args ...string) (string, error)
	pid(name string) int // of the guest's QEMU; 0: it does not run here
	kill(pid int, signal syscall.Signal)
	// protected reports whether the libvirt hook is enabled.
	protected() bool
	// definition returns an error if the guest's definition cannot be used on this host.
	definition(name, file string) error
	// boot returns the definition to boot from, or why a boot could lose data.
	boot(name, file string) (*guestlock.Element, error)
	// holders returns the other hosts that hold the guest's lock, and whether this one does. It blocks while the volume does.
	holders(name, file string) (others []string, here bool, err error)
	// resolve returns the address of a node, and reports whether its name can be used instead.
	resolve(node string) (address string, named bool)
}

// run is the main function of the program. args are the action, the guest's name, and for a migration the destination.
func run(args []string) error {
	g := guest{machine: host{guestlock.New("/")}, poll: 250 * time.Millisecond}
	if len(args) < 2 || json.Unmarshal([]byte(os.Getenv(jobVariable)), &g.Job) != nil {
		return errors.New("only clinit calls this program")
	}
	g.name = args[1]
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	g.record("") // an earlier daemon may have used the file
	away, err := g.do(ctx, args[0], args[2:])
	// A check fails if the guest is on another host. The other actions succeed, and name that host in their result.
	switch {
	case away != "" && args[0] == cltab.GuestCheck:
		return errors.New(RunsOn(away))
	case away != "":
		fmt.Println(RunsOn(away))
		g.record(RunsOn(away))
	case err != nil:
		g.record(err.Error())
	}
	return err
}

// record writes the result to the file from which the daemon reads it, if the job has one.
func (g *guest) record(result string) {
	if g.Result == "" {
		return
	}
	mkdirErr := os.MkdirAll(filepath.Dir(g.Result), 0o700)
	if err := errors.Join(mkdirErr, smallfile.Write(g.Result, []byte(result), 0o600)); err != nil {
		fmt.Fprintln(os.Stderr, err) // the next check finds out where the guest is
	}
}

// do carries out an action. away is another host on which it has found the guest.
func (g *guest) do(ctx context.Context, action string, args []string) (away string, err error) {
	switch {
	case action == cltab.GuestTest:
		return "", g.test()
	case action == cltab.GuestStart:
		return g.start(ctx)
	case action == cltab.GuestCheck:
		return g.check()
	case action == cltab.GuestStop:
		return g.stop(ctx)
	case action == cltab.GuestMigrate && len(args) == 1:
		return g.migrate(ctx, args[0])
	}
	return "", fmt.Errorf("unknown action %q", action)
}

func (g *guest) runs() bool { return g.pid(g.name) != 0 }

// elsewhere returns another host that has the guest, or "". A failed search is no proof of anything, but the hook
// still refuses a second start.
func (g *guest) elsewhere() string {
	if hosts, _, _ := g.holders(g.name, g.File); len(hosts) > 0 {
		return hosts[0]
	}
	return ""
}

// test passes if this host can start the guest, or has it already.
func (g *guest) test() error {
	switch {
	case g.runs():
		return nil
	case !g.protected():
		return errors.New("the libvirt hook is not enabled; to enable it, type: o2cb_ctl libvirt enable")
	}
	return g.definition(g.name, g.File)
}

// arrivalLimit is how long a start waits for an incoming migration, before it leaves the result to the check. It is well below
// the timeout of the start, after which the guest would be shut down.
const arrivalLimit = 2 * time.Minute

// start boots the guest, unless it runs here or on another host.
func (g *guest) start(ctx context.Context) (away string, err error) {
	// An incoming migration ends by itself. If its source has died, libvirt ends its QEMU after about 30 seconds.
	migrationEnded := func() bool { return !g.runs() || g.state(ctx) != stateMigrating }
	g.until(ctx, min(g.MigrateTimeout, arrivalLimit), migrationEnded)
	if g.runs() {
		fmt.Println("the guest runs already")
		return "", nil
	}
	away = g.elsewhere()
	if away != "" {
		return away, nil
	}
	if err := g.test(); err != nil {
		return "", err
	}
	err = g.create(ctx)
	if g.runs() {
		return "", nil
	}
	// The start has failed. Another host may have started the guest meanwhile.
	away = g.elsewhere()
	if away != "" {
		return away, nil
	}
	if err == nil {
		err = errors.New("QEMU has ended right after its start; see /var/log/libvirt/qemu/" + g.name + ".log")
	}
	return "", err
}

// create boots the guest from a copy of its definition. The copy can have a password, so it stays in memory.
func (g *guest) create(ctx context.Context) error {
	doc, err := g.boot(g.name, g.File)
	if err != nil {
		return err
	}
	g.prepare(ctx, doc)
	f, err := smallfile.InMemory(g.name+".xml", []byte(doc.String()))
	if err != nil {
		return err
	}
	defer f.Close()
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd())
	_, err = g.virsh(ctx, "create", path)
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), path, g.File))
	}
	return nil
}

// check passes while QEMU runs, also if the guest is paused. It does not need libvirtd.
func (g *guest) check() (away string, err error) {
	if g.runs() {
		return "", nil
	}
	away = g.elsewhere()
	if away != "" {
		return away, nil
	}
	return "", errors.New("its QEMU does not run")
}

// call is virsh with a timeout.
func (g *guest) call(ctx context.Context, limit time.Duration, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return g.virsh(ctx, args...)
}

// stateMigrating is the state on the destination of a migration, and on the source during its last step.
const stateMigrating = "paused (migrating)"

// state returns the guest's state and its reason, or "" if libvirt does not answer.
func (g *guest) state(ctx context.Context) string {
	state, _ := g.call(ctx, callLimit, "domstate", "--reason", g.name)
	return state
}

// until waits for a condition, and reports whether it came true in time.
func (g *guest) until(ctx context.Context, limit time.Duration, is func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !is() {
		select {
		case <-time.After(g.poll):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// prepare readies this host and a definition for "virsh create".
func (g *guest) prepare(ctx context.Context, doc *guestlock.Element) {
	for _, tpm := range doc.All("devices/tpm/backend") {
		if tpm.Attr("type") == "emulator" { // otherwise libvirt deletes the TPM, even if the hook could not copy it
			tpm.SetAttr("persistent_state", "yes")
		}
	}
	g.refreshPools(ctx, doc)
}

// refreshLimit is how long libvirt may take to read the header of each image in a pool.
const refreshLimit = time.Minute

// refreshPools makes libvirt find the guest's volumes that another host has created. options are for virsh. It leaves
// errors to the start or the migration. It refreshes only where that is needed, because libvirt stops a pool whose refresh fails.
func (g *guest) refreshPools(ctx context.Context, doc *guestlock.Element, options ...string) {
	for _, source := range doc.All("devices/disk/source") {
		pool := source.Attr("pool")
		if pool == "" {
			continue
		}
		args := append(options, "vol-path", "--pool", pool, "--vol", source.Attr("volume"))
		if _, err := g.call(ctx, callLimit, args...); err == nil {
			continue
		}
		if _, err := g.call(ctx, refreshLimit, append(options, "pool-refresh", "--pool", pool)...); err != nil {
			fmt.Println(err)
		}
	}
}

// Times of a stop.
const (
	buttonPause  = 10 * time.Second // a guest that is booting misses the power button
	callLimit    = 10 * time.Second
	destroyLimit = 45 * time.Second // libvirt waits for QEMU to flush its disks
	signalLimit  = 10 * time.Second
)

// stop shuts the guest down, and forces that after StopTimeout. It works without libvirtd too, but not gracefully.
func (g *guest) stop(ctx context.Context) (away string, err error) {
	gone := func() bool { return !g.runs() }
	ran := g.runs()
	// Escalate: the power button, virsh destroy, SIGTERM and SIGKILL. If another node may have the group already, go
	// straight to SIGKILL.
	if !g.Aborted {
		grace, cancel := context.WithTimeout(ctx, g.StopTimeout)
		defer cancel()
		for g.runs() && grace.Err() == nil {
			if _, err := g.call(grace, callLimit, "shutdown", g.name); err != nil && grace.Err() == nil {
				fmt.Println(err)
			}
			g.until(grace, buttonPause, gone)
		}
		if g.runs() {
			fmt.Printf("the guest has not shut down within %v, and is powered off\n", g.StopTimeout)
			if _, err := g.call(ctx, destroyLimit, "destroy", g.name); err != nil {
				fmt.Println(err)
			}
		}
		g.signal(syscall.SIGTERM)
	}
	g.signal(syscall.SIGKILL)
	if g.runs() {
		return "", errors.New("QEMU has survived SIGKILL")
	}
	if ran && !g.Aborted {
		// Wait until the hook has released the guest's lock. Otherwise the next host would conclude that the guest
		// still runs here.
		g.until(ctx, signalLimit, func() bool { _, here, _ := g.holders(g.name, g.File); return !here })
	}
	if g.Leaves {
		return "", nil
	}
	return g.elsewhere(), nil
}

// signal sends a signal to QEMU if that runs, and waits a while for its end.
func (g *guest) signal(signal syscall.Signal) {
	if pid := g.pid(g.name); pid != 0 {
		g.kill(pid, signal)
		g.until(context.Background(), signalLimit, func() bool { return !g.runs() })
	}
}

// settleLimit is how long the source may take to return to normal after an aborted migration.
const settleLimit = 45 * time.Second

// migrate moves the guest to a node. If that fails, takes too long or is canceled, the guest continues here.
func (g *guest) migrate(ctx context.Context, node string) (away string, err error) {
	limited, cancel := context.WithTimeout(ctx, g.MigrateTimeout)
	defer cancel()
	args := g.migration(node)
	live, _ := guestlock.New("/").Live(g.name) // without it, the migration reports a missing volume
	doc, _ := guestlock.ParseElement(live.XML)
	g.refreshPools(limited, doc, "--connect", args[slices.Index(args, "--desturi")+1])
	// libvirt aborts the migration when its client disconnects, which works even if the destination hangs.
	_, err = g.virsh(limited, args...)
	if err == nil && g.until(context.Background(), signalLimit, func() bool { return !g.runs() }) {
		return node, nil
	}
	// The migration has not succeeded. Find the best explanation, and then make sure that the guest is not left
	// paused.
	if m := snapshots("/", g.name); m != nil && err != nil {
		err = m // libvirt's own message has no advice
	}
	if limited.Err() != nil {
		_, _ = g.call(context.Background(), callLimit, "domjobabort", g.name) // it fails if the job has ended
		if ctx.Err() != nil {
			err = errors.New("it was canceled")
		} else {
			err = fmt.Errorf("it was aborted after %v, see --migrate-timeout in cltab(5)", g.MigrateTimeout)
		}
	}
	err = cmp.Or(err, errors.New("libvirt reports success, but QEMU still runs here"))
	if !g.until(context.Background(), settleLimit, g.settle) {
		return "", fmt.Errorf("the guest is paused, and may already be running on %s; if it is not, type: virsh resume %s. The cause: %w",
			node, g.name, err)
	}
	if !g.runs() {
		away = g.elsewhere()
		if away != "" {
			return away, nil
		}
	}
	return "", err
}

// settle resumes a guest that a failed migration has left paused, and reports whether the guest is in a normal state.
// If the connection breaks in the last step, libvirt leaves the guest paused, because the destination may have started
// it. So settle resumes it only if no other host holds its lock.
func (g *guest) settle() bool {
	if !g.runs() || g.state(context.Background()) != stateMigrating {
		return true
	}
	if hosts, _, err := g.holders(g.name, g.File); err != nil || len(hosts) > 0 {
		return false
	}
	_, err := g.call(context.Background(), callLimit, "resume", g.name)
	return err == nil
}

// migration returns the arguments of virsh. By default the destination is named as an administrator would type it, so
// that ssh knows its key. If that name does not resolve, the address in cluster.conf is used, also for the memory.
func (g *guest) migration(node string) []string {
	address, named := g.resolve(node)
	uri, memory := "qemu+ssh://NODE/system?no_tty=1", ""
	if !named && address != "" {
		uri, memory = "qemu+ssh://ADDRESS/system?no_tty=1", "tcp://ADDRESS"
	}
	fill := strings.NewReplacer("NODE", node, "ADDRESS", cmp.Or(address, node)).Replace
	args := []string{
		"migrate", "--live", "--auto-converge", "--abort-on-error",
		"--domain", g.name, "--desturi", fill(cmp.Or(g.URI, uri)),
	}
	memory = cmp.Or(g.MigrateURI, memory)
	if memory != "" {
		args = append(args, "--migrateuri", fill(memory))
	}
	return args
}
