// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"fmt"
	"io"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// verdicts are the words for people, by the worst problem.
var verdicts = map[doctor.State]string{doctor.OK: "healthy", doctor.Unknown: "not known", doctor.Warning: "degraded", doctor.Error: "in danger"}

// printVerdict prints how the cluster is in a word, then a line for each problem.
func printVerdict(w io.Writer, st libo2cb.Status) {
	problems := doctor.Problems(st)
	word := verdicts[doctor.Worst(problems)]
	if !st.Online {
		word = "offline"
	}
	cli.Printf(w, "%s\n", word)
	for _, p := range problems {
		cli.Printf(w, "  %s\n", explained(p))
	}
}

func explained(p doctor.Result) string {
	if p.Fix == "" {
		return p.Found
	}
	return p.Found + "; fix: " + p.Fix
}

// services are what Nagios, Icinga and those who take their checks call a state, with its exit status.
var services = map[doctor.State]struct {
	name   string
	status int
}{doctor.OK: {"OK", 0}, doctor.Warning: {"WARNING", 1}, doctor.Error: {"CRITICAL", 2}, doctor.Unknown: {"UNKNOWN", 3}}

// checkStatus prints one line for a monitoring system, and returns the exit status that it expects.
// It does not ask the other nodes, because it has to answer at once.
func checkStatus(ctx context.Context, env *front.Env) error {
	st, err := verdict.Status(ctx, verdict.Options{System: env.Options(false)})
	state, text := doctor.OK, ""
	switch problems := doctor.Problems(st); {
	case err != nil:
		state, text = doctor.Unknown, err.Error()
	case len(problems) > 0:
		state, text = doctor.Worst(problems), explained(problems[0])
		if more := len(problems) - 1; more > 0 {
			text += fmt.Sprintf(" (and %d more: o2cb_ctl status)", more)
		}
	default:
		text = fmt.Sprintf("cluster %s is online", st.Cluster.Name)
	}
	service := services[state]
	if _, err := fmt.Fprintf(env.Std.Out, "%s: %s\n", service.name, cli.Visible(text)); err != nil {
		return err
	}
	if service.status == 0 {
		return nil
	}
	return cli.ExitStatus(service.status)
}
