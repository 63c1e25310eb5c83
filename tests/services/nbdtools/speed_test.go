// SPDX-License-Identifier: Apache-2.0

package nbdtools

import (
	"bufio"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdclient"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

var (
	rounds    = flag.Int("rounds", 31, "how often BenchmarkServers measures each server in each row")
	roundTime = flag.Duration("round", 150*time.Millisecond, "how long one measurement takes")
	rows      = flag.String("rows", "", "measure only the rows that match this expression")
)

const benchSize = 256 << 20

// load is a row of the table.
type load struct {
	name         string
	write        bool
	size, depth  int
	isSequential bool
}

// BenchmarkServers prints requests or megabytes per second. Every server answers a write only when the disk
// has it. They serve the same image, one at a time, in an order that changes with each round.
func BenchmarkServers(b *testing.B) {
	image := filledImage(b)
	names := []string{"clnbd", "nbd-server", "nbdkit", "qemu-nbd"}
	ports := []string{serve(b, image), nbdServer(b, image), nbdkit(b, image), qemuNBD(b, image)}
	fmt.Println("\n| load | clnbd | nbd-server | nbdkit | qemu-nbd |\n|---|---|---|---|---|")
	for _, l := range []load{
		{"4 KiB writes, 1 in flight", true, 4096, 1, false},
		{"4 KiB writes, 32 in flight", true, 4096, 32, false},
		{"4 KiB reads, 1 in flight", false, 4096, 1, false},
		{"4 KiB reads, 32 in flight", false, 4096, 32, false},
		{"1 MiB writes, 8 in flight", true, 1 << 20, 8, true},
		{"1 MiB reads, 8 in flight", false, 1 << 20, 8, true},
	} {
		if !regexp.MustCompile(*rows).MatchString(l.name) {
			continue
		}
		rates, ratios := make([][]float64, len(names)), make([][]float64, len(names))
		for round := range *rounds {
			for _, i := range rand.Perm(len(names)) {
				rates[i] = append(rates[i], l.measure(b, ports[i]))
			}
			for i := range names {
				ratios[i] = append(ratios[i], rates[0][round]/rates[i][round])
			}
		}
		fmt.Printf("| %s | %s |", l.name, l.format(median(rates[0])))
		for i := 1; i < len(names); i++ {
			fmt.Printf(" %s (%.2f) |", l.format(median(rates[i])), median(ratios[i]))
		}
		fmt.Println()
	}
	fmt.Println("In brackets: clnbd's rate divided by that server's, the median of the rounds.")
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func (l load) format(rate float64) string {
	if l.isSequential {
		return fmt.Sprintf("%.0f MB/s", rate*float64(l.size)/1e6)
	}
	return fmt.Sprintf("%.0f/s", rate)
}

// filledImage returns an image without holes. It is written in pages, because large writes would leave
// large folios in the page cache, and each small write would then write a whole folio back.
func filledImage(b *testing.B) string {
	f := must(os.Create(filepath.Join(b.TempDir(), "image")))
	defer f.Close()
	source, page := rand.NewChaCha8([32]byte{}), make([]byte, 4096)
	for range benchSize / len(page) {
		must(source.Read(page))
		must(f.Write(page))
	}
	if err := f.Sync(); err != nil {
		b.Fatal(err)
	}
	return f.Name()
}

func nbdServer(b *testing.B, image string) string {
	port, dir := reservePort(b), b.TempDir()
	conf := fmt.Sprintf("[generic]\nport = %s\nlistenaddr = 127.0.0.1\n[data]\nexportname = %s\nflush = true\nfua = true\nsync = true\n", port, image)
	// In the foreground, version 3.24 serves only one connection.
	run(b, "nbd-server", "-C", write(b, filepath.Join(dir, "conf"), []byte(conf)), "-p", filepath.Join(dir, "pid"))
	var pid int
	rig.Until(b, "nbd-server writes its process ID", func() bool {
		text, _ := os.ReadFile(filepath.Join(dir, "pid"))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid > 0
	})
	b.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGTERM) })
	rig.Until(b, "nbd-server listens", func() bool { return listens(port) })
	return port
}

func nbdkit(b *testing.B, image string) string {
	port := reservePort(b)
	background(b, port, "nbdkit", "--foreground", "-i", "127.0.0.1", "-p", port,
		"--filter="+unpacked(b, "usr/lib/*/nbdkit/filters/nbdkit-fua-filter.so"),
		unpacked(b, "usr/lib/*/nbdkit/plugins/nbdkit-file-plugin.so"), "file="+image, "fuamode=force")
	return port
}

func qemuNBD(b *testing.B, image string) string {
	port := reservePort(b)
	background(b, port, "qemu-nbd", "--persistent", "--shared=0", "-b", "127.0.0.1", "-p", port, "-x", "data", "-f", "raw", "--cache=writethrough", image)
	return port
}

// measure returns the requests per second on one connection. Like the kernel's client, it sends each request
// with a system call of its own, and receives in another thread.
func (l load) measure(b *testing.B, port string) float64 {
	conn := must(net.Dial("tcp", "127.0.0.1:"+port))
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	must(nbdclient.Negotiate(conn, "data"))
	be := binary.BigEndian
	request := make([]byte, 28)
	be.PutUint32(request, 0x25609513)
	be.PutUint32(request[24:], uint32(l.size))
	if l.write {
		request[7] = 1
		request = append(request, make([]byte, l.size)...)
		must(rand.NewChaCha8([32]byte{1}).Read(request[28:]))
	}
	slots, sent := make(chan struct{}, l.depth), make(chan struct{}, l.depth)
	began := time.Now()
	go func() {
		defer close(sent)
		blocks := benchSize / l.size
		for n, block := 0, rand.IntN(blocks); time.Since(began) < *roundTime; n++ {
			if block = (block + 1) % blocks; !l.isSequential {
				block = rand.IntN(blocks)
			}
			be.PutUint64(request[8:], uint64(n))
			be.PutUint64(request[16:], uint64(block*l.size))
			slots <- struct{}{}
			sent <- struct{}{}
			if _, err := conn.Write(request); err != nil {
				return // the receiver fails too
			}
		}
	}()
	in, reply, count := bufio.NewReaderSize(conn, 16<<10), make([]byte, 16), 0
	if !l.write {
		reply = make([]byte, 16+l.size)
	}
	for range sent {
		if _, err := io.ReadFull(in, reply); err != nil || be.Uint64(reply) != 0x67446698<<32 {
			b.Fatalf("%s on port %s: reply %x, %v", l.name, port, reply[:16], err)
		}
		count++
		<-slots
	}
	rate := float64(count) / time.Since(began).Seconds()
	request[7] = 2 // disconnect
	clear(request[8:28])
	must(conn.Write(request[:28]))
	return rate
}
