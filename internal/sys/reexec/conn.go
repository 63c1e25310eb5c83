// SPDX-License-Identifier: Apache-2.0

package reexec

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

const (
	// connFile is the descriptor under which a job inherits the connection.
	connFile = 3
	// maxMessage bounds the size of a message. It is enough for an error with two paths of 4096 bytes.
	maxMessage = 1 << 16
	// maxFiles is how many open files come with a message at most.
	maxFiles = 8
)

// Conn connects a process with a job that it has started. A message is a JSON document, and can
// carry open files.
type Conn struct{ *net.UnixConn }

// Start starts a job with a connection, which the job obtains from [Parent]. The job runs in the
// directory / and in its own session, so it has no terminal, gets none of its signals, and may
// outlive this process. The channel ended is closed when the job exits.
func Start(cmd *exec.Cmd) (conn Conn, ended <-chan struct{}, err error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|linux.SOCK_CLOEXEC, 0)
	if err != nil {
		return Conn{}, nil, fmt.Errorf("socketpair: %w", err)
	}
	theirs := os.NewFile(uintptr(ends[1]), "job")
	defer theirs.Close()
	if conn, err = NewConn(ends[0]); err != nil {
		return Conn{}, nil, err
	}
	cmd.Dir, cmd.ExtraFiles = "/", []*os.File{theirs}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		conn.Close()
		return Conn{}, nil, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = cmd.Wait() // the job reports its errors through the connection
	}()
	return conn, done, nil
}

// Parent returns the connection of a job to the process that has started it.
func Parent() (Conn, error) { return NewConn(connFile) }

// NewConn converts a socket to a connection, and closes the original descriptor.
func NewConn(socket int) (Conn, error) {
	f := os.NewFile(uintptr(socket), "job")
	defer f.Close() // the connection has a copy
	conn, err := net.FileConn(f)
	if err != nil {
		return Conn{}, fmt.Errorf("connect two processes: %w", err)
	}
	return Conn{conn.(*net.UnixConn)}, nil
}

// Send sends a message with copies of open files.
func (c Conn) Send(message any, files []int) error {
	text, err := json.Marshal(message)
	if err != nil {
		return err
	}
	var rights []byte
	if len(files) > 0 {
		rights = unix.UnixRights(files...)
	}
	_, _, err = c.WriteMsgUnix(text, rights, nil)
	return err
}

// Receive waits for a message. The files that come with it are closed on exec, and belong to the
// caller. The kernel drops those that exceed this process's descriptor limit. The error is io.EOF
// after the other process has exited.
func (c Conn) Receive(message any) (files []int, err error) {
	text, rights := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(4*maxFiles))
	n, r, _, _, err := c.ReadMsgUnix(text, rights)
	if err == nil && n == 0 {
		err = io.EOF
	}
	if err != nil {
		return nil, err
	}
	files, err = Files(rights[:r])
	if err = errors.Join(err, json.Unmarshal(text[:n], message)); err != nil {
		Close(files)
		return nil, err
	}
	return files, nil
}

// Files returns the descriptors in the control data of a message. See SCM_RIGHTS in unix(7).
func Files(rights []byte) (files []int, err error) {
	messages, err := unix.ParseSocketControlMessage(rights)
	for i := range messages {
		some, _ := unix.ParseUnixRights(&messages[i])
		files = append(files, some...)
	}
	return files, err
}

// Close closes open files.
func Close(files []int) {
	for _, fd := range files {
		_ = unix.Close(fd) // it fails only for one that is closed already
	}
}
