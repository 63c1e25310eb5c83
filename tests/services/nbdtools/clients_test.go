// SPDX-License-Identifier: Apache-2.0

package nbdtools

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const imageSize = 8 << 20

// sample returns random data with two ranges of zeroes, which the clients copy with write zeroes.
func sample(seed byte) []byte {
	data := make([]byte, imageSize)
	must(rand.NewChaCha8([32]byte{seed}).Read(data))
	clear(data[int(seed)<<20:][:1<<20])
	clear(data[6<<20+512:][:300<<10])
	return data
}

// target names a disk for the two families of clients.
type target struct {
	uri  string   // for libnbd
	qemu []string // the options, and then the disk
}

func plain(port string) target {
	return target{"nbd://127.0.0.1:" + port + "/data", []string{"--image-opts", "driver=nbd,export=data,host=127.0.0.1,port=" + port}}
}

func expectContent(t *testing.T, after, path string, want []byte) {
	t.Helper()
	if !bytes.Equal(must(os.ReadFile(path)), want) {
		t.Fatalf("after %s, %s has wrong data", after, filepath.Base(path))
	}
}

func TestClients(t *testing.T) {
	for _, mode := range []string{"plain", "cache", "tls"} {
		t.Run(mode, func(t *testing.T) {
			image := write(t, filepath.Join(t.TempDir(), "image"), sample(0))
			var disk target
			switch mode {
			case "plain":
				disk = plain(serve(t, image))
			case "cache":
				disk = plain(serve(t, image, "--cache"))
			case "tls":
				key := ownKey(t)
				port := serve(t, image, "--tls", key)
				disk = encrypted(t, port, key)
				expectRefusal(t, plain(port))
				expectRefusal(t, encrypted(t, port, ownKey(t)))
			}
			useNbdinfo(t, disk, mode == "tls")
			useNbdcopy(t, disk, image)
			useQemuImg(t, disk, image)
			useQemuIO(t, disk, image)
		})
	}
}

func expectRefusal(t *testing.T, disk target) {
	t.Helper()
	if out, err := try(t, "nbdinfo", disk.uri); err == nil {
		t.Errorf("nbdinfo gets the disk without the key:\n%s", out)
	}
	if out, err := try(t, "qemu-img", append([]string{"info"}, disk.qemu...)...); err == nil {
		t.Errorf("qemu-img gets the disk without the key:\n%s", out)
	}
}

func useNbdinfo(t *testing.T, disk target, tls bool) {
	t.Helper()
	for _, args := range [][]string{{disk.uri}, {"--list", disk.uri}, {strings.Replace(disk.uri, "/data", "/", 1)}} {
		var info struct {
			TLS     bool
			Exports []map[string]any
		}
		out := run(t, "nbdinfo", append([]string{"--json", "--no-content"}, args...)...)
		if err := json.Unmarshal([]byte(out), &info); err != nil || info.TLS != tls || len(info.Exports) != 1 {
			t.Fatalf("nbdinfo %q: %v\n%s", args, err, out)
		}
		for field, want := range map[string]any{"export-name": "data", "export-size": float64(imageSize), "is_read_only": false,
			"can_flush": true, "can_fua": true, "can_trim": true, "can_zero": true, "can_multi_conn": true} {
			if got := info.Exports[0][field]; got != want {
				t.Errorf("nbdinfo %q: %s is %v, want %v", args, field, got, want)
			}
		}
	}
}

func useNbdcopy(t *testing.T, disk target, image string) {
	t.Helper()
	local := write(t, filepath.Join(t.TempDir(), "local"), sample(1))
	run(t, "nbdcopy", "--connections=4", "--threads=4", "--flush", local, disk.uri)
	expectContent(t, "nbdcopy to the server", image, sample(1))
	run(t, "nbdcopy", "--connections=4", "--threads=4", disk.uri, local+".back")
	expectContent(t, "nbdcopy from the server", local+".back", sample(1))
}

func useQemuImg(t *testing.T, disk target, image string) {
	t.Helper()
	local := write(t, filepath.Join(t.TempDir(), "local"), sample(2))
	last := len(disk.qemu) - 1
	args := append([]string{"convert", "-n", "-W", "-f", "raw"}, disk.qemu[:last-1]...)
	run(t, "qemu-img", append(args, "--target-image-opts", local, disk.qemu[last])...)
	expectContent(t, "qemu-img convert to the server", image, sample(2))
	run(t, "qemu-img", append(append([]string{"convert", "-O", "raw"}, disk.qemu...), local+".back")...)
	expectContent(t, "qemu-img convert from the server", local+".back", sample(2))
}

func qemuIO(disk target, commands ...string) []string {
	var args []string
	for _, c := range commands {
		args = append(args, "-c", c)
	}
	return append(args, disk.qemu...)
}

func useQemuIO(t *testing.T, disk target, image string) {
	t.Helper()
	want := must(os.ReadFile(image))
	run(t, "qemu-io", append([]string{"--discard=unmap"}, qemuIO(disk,
		"write -P 1 0 4M", "write -f -P 2 513 7", "write -z 4k 5000", "write -z -u 1M 1M", "discard 2M 1M", "write -P 3 2M 1M",
		"aio_write -P 4 3M 64k", "aio_write -P 4 3136k 64k", "aio_flush", "flush",
		"read -P 2 513 7", "read -P 0 1M 1M", "read -P 4 3M 128k")...)...)
	for _, part := range []struct{ value, at, length int }{{1, 0, 4 << 20}, {2, 513, 7}, {0, 4096, 5000}, {0, 1 << 20, 1 << 20}, {3, 2 << 20, 1 << 20}, {4, 3 << 20, 128 << 10}} {
		copy(want[part.at:], bytes.Repeat([]byte{byte(part.value)}, part.length))
	}
	expectContent(t, "qemu-io", image, want)
}

func TestReadOnly(t *testing.T) {
	dir := t.TempDir()
	image, local := write(t, filepath.Join(dir, "image"), sample(0)), write(t, filepath.Join(dir, "local"), sample(1))
	disk := plain(serve(t, image, "-r"))
	if out, err := try(t, "nbdcopy", local, disk.uri); err == nil || !strings.Contains(out, "read-only") {
		t.Errorf("nbdcopy: %v\n%s", err, out)
	}
	if out, err := try(t, "qemu-io", qemuIO(disk, "write 0 512")...); err == nil {
		t.Errorf("qemu-io writes:\n%s", out)
	}
	run(t, "nbdcopy", disk.uri, local)
	expectContent(t, "nbdcopy from the server", local, sample(0))
}

// TestOtherFormats makes real images, and types the command that clnbd advises.
func TestOtherFormats(t *testing.T) {
	dir := t.TempDir()
	data := sample(0)[1<<20:][:1<<20]
	raw := write(t, filepath.Join(dir, "source"), data)
	for i, format := range []string{"qcow2", "qcow", "qed", "vmdk", "vmdk -o subformat=monolithicFlat", "vhdx", "vdi", "vpc", "vpc -o subformat=fixed"} {
		image := filepath.Join(dir, fmt.Sprintf("disk%d.img", i))
		run(t, "qemu-img", append(strings.Fields("convert -f raw -O "+format), raw, image)...)
		conf := write(t, filepath.Join(dir, "conf"), []byte("server data 10809 "+image+" --allow 127.0.0.1\n"))
		out, err := try(t, "clnbd", "check", "-c", conf)
		_, advice, _ := strings.Cut(out, "qemu-img ")
		words := strings.Fields(advice)
		if err == nil || len(words) < 7 {
			t.Fatalf("%s: clnbd check: %v\n%s", format, err, out)
		}
		converted := strings.TrimSuffix(image, ".img") + ".raw"
		run(t, "qemu-img", append(words[:6:6], strings.TrimRight(words[6], ";,:"))...)
		if !bytes.HasPrefix(must(os.ReadFile(converted)), data) { // a VHD is rounded up
			t.Errorf("%s: the converted image has wrong data", format)
		}
		run(t, "clnbd", "check", "-c", write(t, conf, []byte("server data 10809 "+converted+" --allow 127.0.0.1\n")))
	}
}
