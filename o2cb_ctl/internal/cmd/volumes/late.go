// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	units "github.com/coreos/go-systemd/v22/unit"

	"github.com/o2cb-go/o2cb/init/clinit/unit"
	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/latemount"
	"github.com/o2cb-go/o2cb/internal/mounthelper"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

const (
	// The pause between two checks grows with the time that the volume has been away.
	shortestPause, longestPause = 2 * time.Second, 30 * time.Second
	// maxAttempts limits the mounts that fail although nothing is missing. Each one writes heartbeats,
	// and the living nodes count a node that does so in their quorum.
	maxAttempts = 5
)

// pendingLine returns the line of a mount point if its late mount is still wanted.
func pendingLine(p latemount.Point, lines []fstab.Line) (fstab.Line, bool) {
	i := slices.IndexFunc(lines, func(l fstab.Line) bool { return isVolume(l) && fstab.Resolve(p.Root, l.Target, nil) == p.Path })
	// Only our mount.ocfs2 makes the checks, and records their result.
	if i < 0 || !p.Pending() || isMounted(p.Path) || mounthelper.Original(p.Root) == "" || mounthelper.Unchecked(p.Root) {
		return fstab.Line{}, false
	}
	return lines[i], isMountedAtBoot(lines[i])
}

// isMountedAtBoot is false for an automount, which systemd tries again at each use.
func isMountedAtBoot(l fstab.Line) bool {
	systemd := unit.HasSystemd()
	return l.Automatic(systemd) && !(systemd && l.Has("x-systemd.automount"))
}

// missingVolume returns the mount point of a volume that l depends on, and that is not mounted. systemd
// would mount that volume with l, although it may be settled.
func missingVolume(lines []fstab.Line, l fstab.Line) string {
	for _, v := range lines {
		if isVolume(v) && dependsOn("/", l, v) && !isMounted(fstab.Resolve("/", v.Target, nil)) {
			return v.Target
		}
	}
	return ""
}

// isMounted reports whether a volume is mounted on a path. After an error it
// reports true, so that nothing is mounted twice.
func isMounted(path string) bool {
	table, err := procfs.New("/").Here("ocfs2")
	return err != nil || slices.ContainsFunc(table, func(m procfs.Mount) bool { return m.Target == path })
}

// startLateMounts starts a process for each pending volume. It waits for none of them.
func startLateMounts(ctx context.Context, env *front.Env, lines []fstab.Line) error {
	var errs []error
	for _, l := range lines {
		if !isVolume(l) {
			continue
		}
		p := latemount.Point{Root: env.Root, Path: fstab.Resolve(env.Root, l.Target, nil)}
		if isMounted(p.Path) {
			errs = append(errs, p.Settle()) // an older mount.ocfs2 has not
		}
		if _, wanted := pendingLine(p, lines); !wanted {
			continue
		}
		if unit.HasSystemd() {
			errs = append(errs, run(ctx, "systemctl", "--no-block", "start", "o2cb-mount@"+units.UnitNamePathEscape(p.Path)+".service"))
			continue
		}
		cmd := reexec.Command("o2cb_ctl", verb, "wait", p.Path)
		cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true}
		errs = append(errs, cmd.Start())
	}
	return errors.Join(errs...)
}

// mountLate mounts the volume of a mount point as soon as nothing is missing. It returns when the
// mount point is settled, and settles it if it has to give up or is stopped.
func mountLate(ctx context.Context, env *front.Env, path string) error {
	p := latemount.Point{Root: env.Root, Path: path}
	claim, err := p.Claim()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil // another process waits already
	} else if err != nil {
		return err
	}
	defer claim.Close()
	ctx, stop := cli.CatchSignals(ctx)
	defer stop()
	log := daemon.SystemLog("o2cb-mount", io.Discard)
	needs, announced, attempts := &needs{env: env}, "", 0
	for began := time.Now(); ; {
		lines, _ := readFstab(env.Root) // the administrator may have removed the line
		line, wanted := pendingLine(p, lines)
		if !wanted {
			return nil
		}
		pause := min(max(time.Since(began)/20, shortestPause), longestPause)
		event, err := needs.missing(ctx, lines, line)
		if err == nil && event == "" && ctx.Err() == nil {
			// A signal does not end the attempt: the stop that sent it has to see the result.
			failure := p.Attempt(ctx, func() error { return mount(context.WithoutCancel(ctx), lines, line) })
			if attempts++; failure == nil {
				return p.Settle()
			} else if attempts == maxAttempts || !p.Pending() {
				err = failure
			} else {
				log.Warnf("%s is not mounted: %v", path, failure)
				// Two nodes that cannot reach each other both fail if they mount at the same time.
				event, pause = "the next attempt succeeds", 15*time.Second+rand.N(time.Minute)
			}
		}
		if err == nil && event != announced && ctx.Err() == nil {
			announced = event
			log.Infof("%s will be mounted when %s", path, event)
			_ = os.WriteFile(claim.Name(), []byte(event), 0o600) // only status reads it
		}
		if err == nil {
			err = patience.Sleep(ctx, pause)
		}
		if err != nil {
			log.Warnf("the late mount of %s is given up: %v; to mount it: mount %[1]s", path, err)
			return p.Settle()
		}
	}
}

// mount mounts a volume, and then the lines that could not be mounted without it.
func mount(ctx context.Context, lines []fstab.Line, volume fstab.Line) error {
	systemd := unit.HasSystemd()
	for _, l := range withDependents("/", lines, volume) {
		path := fstab.Resolve("/", l.Target, nil)
		var err error
		switch {
		case !isMountedAtBoot(l), missingVolume(lines, l) != "":
		case systemd: // it merges this with a job that the disk's arrival has started
			err = run(ctx, "systemctl", "start", "--", units.UnitNamePathEscape(path)+".mount")
		case run(ctx, "mountpoint", "-q", path) != nil:
			err = run(ctx, "mount", path)
		}
		if err != nil {
			return err
		}
	}
	if systemd { // the next start of the cluster would start a failed unit again, also after an unmount
		_ = run(ctx, "systemctl", "reset-failed", "o2cb-volumes.service")
	}
	return nil
}

func run(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, strings.Join(strings.Fields(string(out)), " "))
	}
	return nil
}
