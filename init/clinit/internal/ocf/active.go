// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// Active reports whether the resource of a line runs on this machine. A file system also counts if its device is
// mounted elsewhere, which the agent does not notice.
func Active(ctx context.Context, root string, l cltab.Line) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	argv, env := Command(l, os.Environ())
	r := resource{agent: newAgent(root, argv[2]), instance: argv[3], env: env}
	if strings.HasSuffix(l.Agent(), ":Filesystem") && !slices.Contains([]string{"ocfs2", "gfs2"}, r.getenv(parameterPrefix+"fstype")) {
		f, err := os.OpenFile(r.getenv(parameterPrefix+"device"), os.O_RDONLY|os.O_EXCL, 0)
		if _ = f.Close(); errors.Is(err, syscall.EBUSY) {
			return true
		}
	}
	env = append(env, "HA_RSCTMP="+r.stateDir(), once)
	s, _ := r.agent.outcome(newOutput(io.Discard, env).run(r.agent.command(ctx, cltab.AgentMonitor, r.instance, env)))
	return s.active()
}
