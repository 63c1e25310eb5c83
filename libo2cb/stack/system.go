// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// system is the part of the kernel's interface that is not files.
type system interface {
	mount(source, target, fstype string) error
	unmount(target string) error
	detach(target string) error // unmount a file system in use, which ends with its last user
	modprobe(ctx context.Context, module string) error
	deleteModule(module string) error
	settle() error                        // waits for pending RCU callbacks
	onOneProcessor(do func() error) error // binds the thread to a processor, as settle requires
	magic(path string) (int64, error)
}

// host is the running system. It looks for module files below root, and for modprobe(8) in the
// given places and then in PATH.
type host struct {
	root   string
	places []string
}

// mount mounts a pseudo file system, on which no program may run and no device may be used.
func (host) mount(source, target, fstype string) error {
	err := unix.Mount(source, target, fstype, unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "")
	if errors.Is(err, os.ErrPermission) { // as in a container
		return fmt.Errorf("mount %s on %s: %w; %s", fstype, target, err, previewAdvice)
	}
	if err != nil {
		return fmt.Errorf("mount %s on %s: %w", fstype, target, err)
	}
	return nil
}

func (host) unmount(target string) error {
	if err := unix.Unmount(target, unix.UMOUNT_NOFOLLOW); err != nil {
		return fmt.Errorf("unmount %s: %w", target, err)
	}
	return nil
}

func (host) detach(target string) error {
	if err := unix.Unmount(target, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH); err != nil {
		return fmt.Errorf("detach %s: %w", target, err)
	}
	return nil
}

// deleteModule removes an unused module. It never waits for a module in use. See delete_module(2).
func (host) deleteModule(module string) error {
	if err := unix.DeleteModule(module, unix.O_NONBLOCK); err != nil {
		return fmt.Errorf("remove module %s: %w", module, err)
	}
	return nil
}

func (host) magic(path string) (int64, error) {
	return patience.Uninterrupted(func() (int64, error) {
		var st unix.Statfs_t
		err := unix.Statfs(path, &st)
		return int64(st.Type), err
	})
}

// modprobe loads a module and its dependencies with modprobe(8), so that the administrator's
// modprobe.d applies. It uses no shell and a fixed environment, without variables such as
// MODPROBE_OPTIONS. If ctx ends, it kills modprobe, and the error wraps context.Cause.
func (h host) modprobe(ctx context.Context, module string) error {
	program, err := h.findModprobe()
	if err != nil {
		return fmt.Errorf("load module %s: %w", module, err)
	}
	args := []string{}
	if h.root != "/" {
		args = append(args, "--dirname", h.root)
	}
	cmd := exec.CommandContext(ctx, program, append(args, module)...)
	cmd.Env = []string{"PATH=/sbin:/usr/sbin:/bin:/usr/bin", "LC_ALL=C"}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx) // not the signal that ended modprobe
		}
		return fmt.Errorf("load module %s: %s: %w%s", module, program, err, h.explainModprobe(stderr.String()))
	}
	return nil
}

// explainModprobe returns the message of modprobe in one line, with a fix if there is a known one.
func (h host) explainModprobe(stderr string) string {
	lines := strings.FieldsFunc(strings.TrimSpace(stderr), func(r rune) bool { return r == '\n' || r == '\r' })
	text := strings.Join(lines, "; ")
	switch {
	case text == "":
		return ""
	case strings.Contains(text, "not found"):
		return ": " + text + "; " + h.installAdvice()
	case strings.Contains(text, "Unknown symbol"): // the index lists a module whose file is missing
		return ": " + text + "; a file of the modules may be missing: depmod -a, and then " + h.installAdvice()
	case strings.Contains(text, "not permitted"):
		return ": " + text + "; run the command as root"
	}
	return ": " + text
}

// findModprobe looks in the usual places first, and then in PATH. The PATH of a user often lacks
// them, and should not decide what root runs.
func (h host) findModprobe() (string, error) {
	for _, place := range h.places {
		if _, err := os.Stat(place); err == nil {
			return place, nil
		}
	}
	program, err := exec.LookPath("modprobe")
	if err != nil {
		return "", fmt.Errorf("modprobe is neither in %s nor in PATH; install kmod: %w; in a container load the modules on its host; %s",
			strings.Join(h.places, " nor in "), err, previewAdvice)
	}
	return program, nil
}

// The module configfs frees its inodes in RCU callbacks that run its own code. Unlike file systems
// with an inode cache, it does not wait for them when it is removed: see configfs_free_inode and
// configfs_exit in fs/configfs/mount.c. Removing the node manager queues such callbacks. If
// configfs is removed right after it, they jump to memory that has been freed. Linux 6.1 with one
// processor hung that way about once in thirty tries. So the callbacks have to finish before
// configfs is removed.

// afterGrace is the pause after a grace period. On uniprocessor kernels (tiny RCU) a grace period
// takes no time, and the callbacks need a task switch and a soft interrupt to run.
const afterGrace = 50 * time.Millisecond

// settle waits until the RCU callbacks that the calling thread queued have run, if the thread has
// stayed on one processor. membarrier(2) waits for a grace period with a callback of its own, and
// each processor runs its callbacks in order.
func (host) settle() error {
	const global = 1 // MEMBARRIER_CMD_GLOBAL in linux/membarrier.h, kernel 4.3
	_, _, errno := unix.Syscall(unix.SYS_MEMBARRIER, global, 0, 0)
	// ENOSYS: the kernel was built without it. EINVAL: nohz_full. The pause has to be enough then.
	if errno != 0 && errno != unix.ENOSYS && errno != unix.EINVAL {
		return fmt.Errorf("membarrier: %w", errno)
	}
	time.Sleep(afterGrace)
	return nil
}

// onOneProcessor runs do on a thread that stays on one processor. If the machine has more
// processors than a CPU set holds, it does not bind the thread, and the pause has to be enough.
func (host) onOneProcessor(do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var was, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &was); errors.Is(err, unix.EINVAL) {
		return do()
	} else if err != nil {
		return fmt.Errorf("read the processors of the thread: %w", err)
	}
	var cpu uint32
	if _, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&cpu)), 0, 0); errno != 0 {
		return fmt.Errorf("getcpu: %w", errno)
	}
	one.Set(int(cpu))
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return fmt.Errorf("keep the thread on processor %d: %w", cpu, err)
	}
	err := do()
	return errors.Join(err, unix.SchedSetaffinity(0, &was))
}
