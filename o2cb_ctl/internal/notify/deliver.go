// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/sys/diskfull"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file hands a message to its recipient: a webhook, sendmail or a command.

// outputError is a failure with the output of the program or the server. The output may quote a secret, so it is
// not in the error's text, which is stored and logged.
type outputError struct{ reason, output string }

func (e *outputError) Error() string { return e.reason }

// outputOf returns the output in an [outputError], or "" for any other error.
func outputOf(err error) string {
	if e, is := errors.AsType[*outputError](err); is {
		return e.output
	}
	return ""
}

// withOutput adds the output of an [outputError] to its text.
func withOutput(err error) error {
	if output := outputOf(err); output != "" {
		return fmt.Errorf("%v: %s", err, output)
	}
	return err
}

const (
	deliveryTimeout = 30 * time.Second
	searchPath      = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
)

// deliver hands a message to the recipient that a value of O2CB_NOTIFY names.
func deliver(ctx context.Context, value string, m message) error {
	to, program, err := recipient.Resolve("/", value)
	if err != nil {
		return err
	}
	ctx, stop := context.WithTimeoutCause(ctx, deliveryTimeout, fmt.Errorf("no answer within %v", deliveryTimeout))
	defer stop()
	switch {
	case to.URL != nil:
		if err := post(ctx, new(http.Transport), to.URL, m); err != nil {
			return fmt.Errorf("webhook on %s: %w", to.URL.Host, err)
		}
		return nil
	case to.Mail != nil:
		return run(ctx, mail(to.Mail, m), nil, program, append([]string{"-i", "--"}, to.Mail...)...)
	}
	return run(ctx, strings.NewReader(m.Text),
		[]string{"O2CB_SUBJECT=" + m.Subject, "O2CB_CLUSTER=" + m.Cluster,
			"O2CB_SENDER=" + m.Sender, "O2CB_VERDICT=" + string(m.Verdict)}, program)
}

// mail returns the message as in RFC 5322. sendmail adds From and Message-ID.
func mail(to []string, m message) io.Reader {
	var text bytes.Buffer
	subject := strings.ReplaceAll(m.Subject, "=?", "= ?") // a mail reader would decode what follows
	fmt.Fprintf(&text, "To: %s\nSubject: %s\nDate: %s\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n"+
		"Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: quoted-printable\n\n",
		strings.Join(to, ",\n "), strings.ReplaceAll(mime.QEncoding.Encode("utf-8", subject), "?= =?", "?=\n =?"),
		m.Time.Format(time.RFC1123Z))
	body := quotedprintable.NewWriter(&text)
	_, _ = io.WriteString(body, m.Text) // a buffer does not fail
	_ = body.Close()
	return strings.NewReader(strings.ReplaceAll(text.String(), "\r\n", "\n"))
}

// run runs a program without a shell. Its output goes to a file, not a pipe, because sendmail leaves a process behind.
func run(ctx context.Context, in io.Reader, env []string, program string, args ...string) error {
	output, err := outputFile()
	if err != nil {
		return err
	}
	defer output.Close()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = "/"
	cmd.Env = append(env, searchPath)
	cmd.Stdin = in
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, time.Second
	// The negative ID kills the program's whole process group.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err = cmd.Run(); err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	printed, _ := io.ReadAll(io.NewSectionReader(output, 0, 200))
	return &outputError{fmt.Sprintf("%s: %v", program, cmp.Or(context.Cause(ctx), err)), oneLine(string(printed), 200)}
}

// outputFile returns an empty file without a name.
func outputFile() (*os.File, error) {
	if diskfull.At(scratchDir()) {
		return smallfile.InMemory("notify", nil)
	}
	file, err := os.CreateTemp(scratchDir(), "notify-")
	if err == nil {
		_ = os.Remove(file.Name())
	}
	return file, err
}

// scratchDir is in memory for root, so that a full disk does not stop the message about it.
func scratchDir() string {
	if os.Geteuid() == 0 {
		return "/run"
	}
	return os.TempDir()
}
