// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/supervise"
)

// ProtectOutput keeps the later messages of the verb lock from overwriting a line that another node appends to the
// same file on a volume. It does nothing for other verbs.
func ProtectOutput(env *front.Env, verb *cobra.Command) {
	if verb.Name() == lockVerb {
		env.Std.Err = unlockedOutput{env.Std.Err}
	}
}

// unlockedOutput is standard error while this process does not hold the lock exclusively. If that appends to a file on
// a volume, messages go to the system log instead. Each write is one message.
type unlockedOutput struct{ stderr io.Writer }

func (u unlockedOutput) Write(message []byte) (int, error) {
	if !supervise.AppendsToVolume(u.stderr) {
		return u.stderr.Write(message)
	}
	line := strings.TrimPrefix(string(message), "o2cb_ctl: ") // the log adds the name of the program
	front.SystemLog(strings.TrimSpace(line), nil)
	return len(message), nil
}
