// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// The volume of the image "metaecc-512". It has the label data, and belongs to the cluster web.
const (
	ourImage = "metaecc-512"
	ourUUID  = "52AA69F32F394C6EB28419F786C5BF0C"
	ourTag   = "UUID=52aa69f3-2f39-4c6e-b284-19f786c5bf0c"
	sdb      = "/dev/sdb"
)

// diskSize is large enough for libblkid to look for OCFS2.
const diskSize = 16 << 20

// fixture is a machine in a folder. Its disks are files, on which the real wipefs runs. So does sh. Other commands are recorded.
type fixture struct {
	*Machine
	t        *testing.T
	disks    []string // the index is the minor number
	commands []string // without those that only read
	// replies answer the commands that begin with the key.
	replies map[string]func(args []string) (string, error)

	reservations []fence.Disk // of every device
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, replies: map[string]func([]string) (string, error){}}
	f.Machine = &Machine{root: root, execute: f.record, stat: f.statDisk, sleep: func(time.Duration) {},
		inspect: func(string) ([]fence.Disk, error) { return f.reservations, nil },
		clearKeys: func(_ context.Context, device string, force bool) error {
			f.commands = append(f.commands, fmt.Sprint("clear ", f.inside(device), " ", force))
			return nil
		},
		service: func(name, action string) ([]string, error) {
			return []string{"/usr/lib/o2cb/init/" + name, action}, nil
		},
		admit: func(_ context.Context, device string) error {
			f.commands = append(f.commands, "admit "+f.inside(device))
			return nil
		}}
	f.write("/proc/self/mountinfo", "")
	f.write(fstabFile, "")
	f.replies["mount "] = func(args []string) (string, error) {
		disk := f.inside(args[len(args)-2])
		if f.number(disk) == "" { // a bind mount
			disk = sdb
		}
		f.mounted(disk, f.inside(args[len(args)-1]))
		return "", nil
	}
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) record(cmd *exec.Cmd) ([]byte, error) {
	line := strings.ReplaceAll(strings.Join(cmd.Args, " "), f.root, "")
	if !slices.ContainsFunc([]string{"findfs", "debugfs", "wipefs --json", "sh -c"}, func(reads string) bool { return strings.HasPrefix(line, reads) }) {
		f.commands = append(f.commands, line)
	}
	for prefix, reply := range f.replies {
		if strings.HasPrefix(line, prefix) {
			out, err := reply(cmd.Args)
			return []byte(out), err
		}
	}
	if cmd.Args[0] == "wipefs" || cmd.Args[0] == "sh" {
		return system(f.t, cmd.Args...)
	}
	return nil, nil
}

// system runs a program of util-linux. An ordinary user's PATH lacks their folders.
func system(t *testing.T, words ...string) ([]byte, error) {
	return execute(exec.CommandContext(t.Context(), "sh", append([]string{"-c", `PATH=$PATH:/usr/sbin:/sbin; exec "$@"`, "sh"}, words...)...))
}

func (f *fixture) reply(prefix, out string) {
	f.replies[prefix] = func([]string) (string, error) { return out, nil }
}

// ran compares the commands since the last call.
func (f *fixture) ran(want ...string) {
	f.t.Helper()
	if !slices.Equal(f.commands, want) {
		f.t.Errorf("ran %q, want %q", f.commands, want)
	}
	f.commands = nil
}

func (f *fixture) statDisk(path string, st *unix.Stat_t) error {
	err := unix.Stat(path, st)
	if i := slices.Index(f.disks, f.real(f.inside(path))); err == nil && i >= 0 {
		st.Mode, st.Rdev = unix.S_IFBLK, unix.Mkdev(8, uint32(i))
	}
	return err
}

func (f *fixture) write(name, text string) {
	f.t.Helper()
	f.mkdir(filepath.Dir(name))
	f.must(os.WriteFile(f.path(name), []byte(text), 0o644))
}

func (f *fixture) read(name string) string {
	f.t.Helper()
	text, err := os.ReadFile(f.path(name))
	f.must(err)
	return string(text)
}

func (f *fixture) mkdir(name string) { f.must(os.MkdirAll(f.path(name), 0o755)) }

func (f *fixture) link(name, target string) {
	f.mkdir(filepath.Dir(name))
	f.must(os.Symlink(f.path(target), f.path(name)))
}

// disk adds a disk, with an image of package volume or empty.
func (f *fixture) disk(name, image string) {
	f.write(name, "")
	f.must(os.Truncate(f.path(name), diskSize))
	f.disks = append(f.disks, name)
	f.write("/sys/block/"+filepath.Base(name)+"/size", "32768\n")
	f.link("/sys/dev/block/"+f.number(name), "/sys/block/"+filepath.Base(name))
	if image != "" {
		f.image(name, image)
	}
}

func (f *fixture) image(disk, name string) {
	packed, err := os.ReadFile("../../../../libo2cb/volume/testdata/" + name + ".img.gz")
	f.must(err)
	r, err := gzip.NewReader(bytes.NewReader(packed))
	f.must(err)
	image, err := io.ReadAll(r)
	f.must(err)
	f.patch(disk, 0, image)
}

func (f *fixture) patch(disk string, offset int64, data []byte) {
	file, err := os.OpenFile(f.path(disk), os.O_WRONLY, 0)
	f.must(err)
	defer file.Close()
	_, err = file.WriteAt(data, offset)
	f.must(err)
}

// ext4 writes as much of a superblock as libblkid reads. The label is "my old".
func (f *fixture) ext4(disk string, mountedOn string) {
	super := make([]byte, 1024)
	copy(super[0x38:], "\x53\xef")
	super[0x60] = 0x40 // extents
	if mountedOn != "" {
		super[0x60] |= 0x4
	}
	copy(super[0x68:], bytes.Repeat([]byte{0xab}, 16))
	copy(super[0x78:], "my old")
	copy(super[0x88:], mountedOn)
	f.patch(disk, 1024, super)
}

// beat writes a heartbeat: struct o2hb_disk_heartbeat_block.
func (f *fixture) beat(disk string, node int, sequence uint64) {
	v, err := volume.Open(f.path(disk))
	f.must(err)
	block := make([]byte, 512)
	binary.LittleEndian.PutUint64(block, sequence)
	block[8] = byte(node)
	block[16] = 1 // the generation
	binary.LittleEndian.PutUint32(block[12:], ^crc32.Update(^uint32(0), crc32.IEEETable, block))
	f.patch(disk, (int64(v.Area.StartBlock)+int64(node))*512, block)
}

// keepBeating has a node write heartbeats while the machine waits for them.
func (f *fixture) keepBeating(disk string, node int) {
	sequence := uint64(1)
	f.beat(disk, node, sequence)
	f.sleep = func(time.Duration) { sequence++; f.beat(disk, node, sequence) }
}

// mounted adds a volume to the mount table.
func (f *fixture) mounted(disk, target string) {
	f.mkdir(target)
	f.write("/proc/self/mountinfo", f.read("/proc/self/mountinfo")+
		fmt.Sprintf("30 1 %s / %s rw - ocfs2 %s rw\n", f.number(disk), strings.ReplaceAll(f.real(target), " ", `\040`), disk))
}

// fails checks the text of an error.
func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}
