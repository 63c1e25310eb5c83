// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// introduction is the text of the C init script. Scripts expect its exact words.
const introduction = `Configuring the O2CB driver.

This will configure the on-boot properties of the O2CB driver.
The following questions will determine whether the driver is loaded on
boot.  The current values will be shown in brackets ('[]').  Hitting
<ENTER> without typing an answer will keep that current value.  Ctrl-C
will abort.

`

// dialogue asks the questions of configure. The answers come from a terminal, or from a script that imitates
// one.
type dialogue struct {
	in        *bufio.Reader
	out       io.Writer // prompts
	err       io.Writer // has the questions, and checks the answers
	interview *file.Interview

	// script is true if the answers come from a program. A program cannot correct an answer, so a refused answer
	// ends the dialogue.
	script bool
	line   int // the number of answers read so far
}

// hold asks all questions, and returns the answers. The end of the input counts as Enter, as with the C init
// script. Ctrl-C ends the process, which is safe because nothing has been changed yet.
func (d *dialogue) hold() (file.Answers, error) {
	if _, err := io.WriteString(d.out, introduction); err != nil {
		return file.Answers{}, err
	}
	for !d.interview.Done() {
		if _, err := io.WriteString(d.out, cli.Visible(d.interview.Prompt())); err != nil {
			return file.Answers{}, err
		}
		if err := d.answer(); err != nil {
			return file.Answers{}, err
		}
	}
	return d.interview.Answers(), nil
}

// answer reads the answer to the current question. If the answer is not valid, it prints why, and the
// question stays open.
func (d *dialogue) answer() error {
	text, early := d.interview.Pending() // an answer that was read earlier may belong to this question
	if !early {
		var err error
		text, err = d.in.ReadString('\n')
		d.line++
		switch {
		case errors.Is(err, io.EOF) && text == "":
			d.interview.Keep()
			return nil
		case err != nil && !errors.Is(err, io.EOF):
			return fmt.Errorf("read the answer: %w", err)
		}
	}
	note, wrong := d.interview.Answer(text)
	if note != "" {
		fmt.Fprintf(d.err, "o2cb_ctl: %s\n", cli.Visible(note))
	}
	if wrong != nil && d.script {
		return fmt.Errorf("line %d of the answers is refused, and nothing was changed: %w", d.line, wrong)
	}
	if wrong != nil {
		fmt.Fprintln(d.err, cli.Visible(wrong.Error()))
	}
	return nil
}
