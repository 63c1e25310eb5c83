// SPDX-License-Identifier: Apache-2.0

// Command folio prints the offset and the size of the folio in which the page cache has each of some places
// of a device. It prints "0 0" for a place that is not cached. It needs root.
//
//	folio DEVICE OFFSET…
package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// From Documentation/admin-guide/mm/pagemap.rst of the kernel.
const (
	frameMask    = 1<<55 - 1
	compoundTail = 1 << 16
)

func main() {
	device := must(os.Open(os.Args[1]))
	for _, offset := range os.Args[2:] {
		fmt.Println(folio(device, must(strconv.ParseInt(offset, 10, 64))))
	}
}

func folio(device *os.File, offset int64) (from, size int64) {
	pageSize := int64(os.Getpagesize())
	offset &^= pageSize - 1
	page := must(unix.Mmap(int(device.Fd()), offset, int(pageSize), unix.PROT_READ, unix.MAP_SHARED))
	defer unix.Munmap(page)
	address := uintptr(unsafe.Pointer(&page[0]))
	var state byte
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, address, 1, uintptr(unsafe.Pointer(&state))); errno != 0 {
		log.Fatal("mincore: ", errno)
	}
	if state&1 == 0 {
		return 0, 0
	}
	must(0, unix.Madvise(page, unix.MADV_RANDOM)) // no readahead
	must(0, unix.Madvise(page, unix.MADV_POPULATE_READ))
	frame := entry(must(os.Open("/proc/self/pagemap")), int64(address)/pageSize) & frameMask
	flags, first, end := must(os.Open("/proc/kpageflags")), frame, frame+1
	for entry(flags, first)&compoundTail != 0 {
		first--
	}
	for entry(flags, end)&compoundTail != 0 {
		end++
	}
	return offset - (frame-first)*pageSize, (end - first) * pageSize
}

// entry reads from a table of 64-bit numbers.
func entry(table *os.File, index int64) int64 {
	var number [8]byte
	must(table.ReadAt(number[:], 8*index))
	return int64(binary.NativeEndian.Uint64(number[:]))
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}
