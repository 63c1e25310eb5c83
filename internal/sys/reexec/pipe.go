// SPDX-License-Identifier: Apache-2.0

package reexec

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Stream is a process that writes a series of JSON answers to its standard output, such as progress and then
// a result. One goroutine owns it, and ends its use with Kill, Abandon or the Wait method of the command.
type Stream struct {
	cmd     *exec.Cmd
	out     io.Closer
	answers *json.Decoder
}

// StartStream starts a command in its own session. A request that is not nil becomes its standard input, as JSON.
func StartStream(cmd *exec.Cmd, request any) (*Stream, error) {
	if request != nil {
		text, err := json.Marshal(request)
		if err != nil {
			return nil, err
		}
		cmd.Stdin = bytes.NewReader(text)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	return &Stream{cmd, out, json.NewDecoder(out)}, nil
}

// Next waits for the next answer and stores it. It fails with io.EOF after the last one. If ctx ends first,
// it closes the stream and returns the context's cause. It sends no signal to the process.
func (s *Stream) Next(ctx context.Context, answer any) error {
	defer context.AfterFunc(ctx, func() { _ = s.out.Close() })()
	err := s.answers.Decode(answer)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// Abandon closes the stream and lets the process run. It reaps the process in the background.
func (s *Stream) Abandon() {
	_ = s.out.Close() // Next may have closed it
	go s.cmd.Wait()
}

// Kill kills and abandons the process. One that hangs in the kernel ends only when its system call returns.
func (s *Stream) Kill() {
	_ = s.cmd.Process.Kill() // it may have ended
	s.Abandon()
}

// Worker is a process that answers each line of its standard input with one line of output. One goroutine owns it.
//
// At most one request is pending. So requests do not pile up while the process hangs, and the write of a request
// that fits in a pipe does not block.
type Worker struct {
	Process *os.Process

	requests io.WriteCloser
	answers  chan Line // closed when the output has ended
	pending  bool      // Ask has sent a request and has not returned its answer
}

// Line is an answer of a [Worker].
type Line struct {
	Text []byte
	At   time.Time // when it arrived, which can be long before Ask returns it
}

// StartWorker starts a command in the directory / and in its own process group.
func StartWorker(cmd *exec.Cmd) (*Worker, error) {
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setpgid: true}
	requests, out, err := StartPiped(cmd)
	if err != nil {
		return nil, err
	}
	answers := make(chan Line, 1)
	go func() {
		for lines := bufio.NewReader(out); ; {
			text, err := lines.ReadBytes('\n')
			if err != nil {
				break
			}
			answers <- Line{text, time.Now()}
		}
		close(answers)
		_ = cmd.Wait() // the end of the output has already reported the exit
	}()
	return &Worker{Process: cmd.Process, requests: requests, answers: answers}, nil
}

// Ask sends a request and a newline, and waits for the answer. If ctx ends first, it returns ctx.Err() and the
// request stays pending: the next call sends nothing and waits for the answer to the old request.
//
// Any other error means that the process has ended. It is io.EOF or the error of the write.
func (w *Worker) Ask(ctx context.Context, request []byte) (Line, error) {
	if !w.pending {
		if _, err := io.WriteString(w.requests, string(request)+"\n"); err != nil {
			return Line{}, err
		}
		w.pending = true
	}
	select {
	case line, ok := <-w.answers:
		if !ok {
			return Line{}, io.EOF
		}
		w.pending = false
		return line, nil
	case <-ctx.Done():
		return Line{}, ctx.Err()
	}
}

// Kill kills the process. It does not wait, because the process may hang in the kernel.
func (w *Worker) Kill() {
	_ = w.requests.Close()
	_ = w.Process.Kill() // it may have ended
	// The process is reaped at the end of its output, so discard the lines that Ask has not returned.
	go func() {
		for range w.answers {
		}
	}()
}
