// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// content is what a file has, by its name. It is too large for the inode.
func content(file string) []byte {
	return bytes.Repeat(record(strings.TrimSuffix(filepath.Base(file), history.OldName)), 4096/recordSize)
}

func createFile(file string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	_, err = f.Write(content(file))
	return errors.Join(err, f.Sync(), f.Close())
}

func syncDirectory(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

const recordSize = 16

func record(write string) []byte { return fmt.Appendf(nil, "%-*s\n", recordSize-1, write) }

func writeRecord(f *os.File, index int, write string) error {
	if _, err := f.WriteAt(record(write), int64(index)*recordSize); err != nil {
		return err
	}
	return f.Sync()
}

// printStored prints the writes of a client that the volume has.
func printStored(client, from string) error {
	first, err := strconv.Atoi(from)
	if err != nil {
		return err
	}
	var writes []string
	switch client {
	case history.Web:
		writes, err = storedFiles(webFiles+"/*", first)
	case history.NFSNames:
		writes, err = storedFiles(exported+"/spool*/*", first)
	case history.NFS:
		writes, err = storedRecords(exported + "/records")
	case history.Lock:
		writes, err = storedRecords(counter)
	default:
		err = fmt.Errorf("no client is called %q", client)
	}
	fmt.Println(strings.Join(writes, "\n"))
	return err
}

// storedFiles returns the numbered files. It reads only those from first on, because each file costs a
// cluster lock, and an earlier call has read the others.
func storedFiles(pattern string, first int) ([]string, error) {
	files, err := filepath.Glob(pattern)
	var names []string
	for _, file := range files {
		name := filepath.Base(file)
		number, err := strconv.Atoi(strings.TrimSuffix(name, history.OldName))
		if err != nil {
			continue
		}
		if number >= first {
			if data, err := readFromDisk(file); err != nil || !bytes.Equal(data, content(file)) {
				continue
			}
		}
		names = append(names, name)
	}
	return names, err
}

// readFromDisk reads a file, and not this node's cache of it.
func readFromDisk(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return nil, err
	}
	return io.ReadAll(f)
}

func storedRecords(file string) ([]string, error) {
	data, err := readFromDisk(file)
	var writes []string
	for r := range slices.Chunk(data, recordSize) {
		if write := string(bytes.Trim(r, " \n\x00")); write != "" {
			writes = append(writes, write)
		}
	}
	return writes, err
}
