// SPDX-License-Identifier: Apache-2.0

package programs

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// letters returns a letter n times, in memory that is aligned for O_DIRECT.
func letters(letter byte, n int) []byte {
	b := must(unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON))
	for i := range b {
		b[i] = letter
	}
	return b
}

// runs describes "..AAA" as "2. 3A". It writes a zero byte as z, and leaves out newlines.
func runs(b []byte) string {
	var parts []string
	for len(b) > 0 {
		first := b[0]
		n := slices.IndexFunc(b, func(c byte) bool { return c != first })
		if n < 0 {
			n = len(b)
		}
		if first == 0 {
			first = 'z'
		}
		if first != '\n' {
			parts = append(parts, fmt.Sprintf("%d%c", n, first))
		}
		b = b[n:]
	}
	return strings.Join(parts, " ")
}

// received describes what a call reads into a large buffer.
func received(read func([]byte) (int, error)) string {
	b := letters(0, 65536)
	n, err := read(b)
	return outcome(runs(b[:max(n, 0)]), err)
}

func pread(fd int, offset int64) string {
	return received(func(b []byte) (int, error) { return unix.Pread(fd, b, offset) })
}

// write writes the observer's letter ten times.
func write(fd int) (int, error) { return unix.Write(fd, letters('B', 10)) }

func readFile(name string) string {
	b, err := os.ReadFile(name)
	return outcome(runs(b), err)
}

// entries returns the next names of a folder, as many as fit into a buffer.
func entries(fd, buffer int) []string {
	b := make([]byte, buffer)
	_, _, names := unix.ParseDirent(b[:must(unix.Getdents(fd, b))], -1, nil)
	return names
}

func stat(fd int) (s unix.Stat_t) {
	check(unix.Fstat(fd, &s))
	return s
}

// outcome returns the error of a call, or else its value.
func outcome[T any](value T, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(value)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
