// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// overwriteRecords holds a lock on a file that has its final size, and overwrites one record after the
// other. Without O_DIRECT the client would send a lost record again with the next one of its page.
func overwriteRecords() error {
	number, losses := 0, 0
	for ; ; time.Sleep(time.Second) {
		f, err := os.OpenFile(filepath.Join(imported, "records"), os.O_RDWR|unix.O_DIRECT, 0)
		if err == nil {
			err = unix.FcntlFlock(f.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK})
			// Linux fails all I/O under a lock that the server has forgotten, so EIO needs a new one.
			for locked := err == nil; locked; locked = !errors.Is(err, unix.EIO) && !errors.Is(err, unix.ESTALE) {
				time.Sleep(400 * time.Millisecond)
				number++
				write := strconv.Itoa(number)
				err = writeRecord(f, number, write)
				emit(outcome(history.NFS, write, err))
			}
			f.Close()
		}
		emit(outcome(history.NFS, "", err))
		log, err := exec.Command("dmesg").Output()
		if err != nil {
			return err
		}
		if found := lostLocks.FindAll(log, -1); len(found) > losses {
			losses = len(found)
			emit(history.Event{Kind: history.LostLock, Subject: history.NFS, Text: string(found[losses-1])})
		}
	}
}

var lostLocks = regexp.MustCompile(`NFS: .* lost \d+ locks`)

// renamers is more than the threads of the server, so that a blocked volume blocks all of them.
const renamers = 10

// renameFiles delivers files as a mail server does: write, fsync, rename. Each writer has its own
// directory, because the client's kernel serializes the changes to one directory.
func renameFiles() error {
	const interval = 5 * time.Second
	began := time.Now()
	var last atomic.Int64
	var writers sync.WaitGroup
	for i := range renamers {
		dir := filepath.Join(imported, "spool"+strconv.Itoa(i))
		if err := os.MkdirAll(dir, 0o777); err != nil {
			return err
		}
		writers.Go(func() {
			turn := began.Add(time.Duration(i)*interval/renamers - interval)
			for {
				// Each writer keeps its turn after an outage, so that the acknowledgements stay evenly spread.
				time.Sleep(interval - time.Since(turn)%interval)
				number := strconv.FormatInt(last.Add(1), 10)
				file := filepath.Join(dir, number)
				err := createFile(file + history.OldName)
				if err == nil {
					err = os.Rename(file+history.OldName, file)
				}
				emit(outcome(history.NFSNames, number, err))
			}
		})
	}
	writers.Wait()
	return nil
}
