// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus/hooks/test"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// deniedSystem is a machine whose security policy denies configfs and the disks.
type deniedSystem struct{ host.System }

func (deniedSystem) Now() time.Time                     { return time.Now() }
func (deniedSystem) Runs(*cluster.Cluster, string) bool { return true }
func (deniedSystem) Cluster() (*cluster.Cluster, error) { return nil, syscall.EACCES }
func (deniedSystem) Volume(string) (host.Volume, error) { return nil, syscall.EACCES }

func TestLastingErrorIsLoggedOnce(t *testing.T) {
	for want, run := range map[string]func(context.Context, host.Machine, host.Log){
		"cannot read the cluster": serve,
		"cannot read the heartbeats on sdb": func(ctx context.Context, m host.Machine, log host.Log) {
			c := &cluster.Cluster{Nodes: []cluster.Node{{Local: true}}, Regions: []cluster.Region{{Name: "AA", Device: "sdb"}}}
			watch.NewLogging(ctx, m, c, log)
			<-ctx.Done()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			m := host.Linux(t.TempDir())
			m.System = deniedSystem{m.System}
			log, lines := test.NewNullLogger()
			run(ctx, m, log)
			if all := lines.AllEntries(); len(all) != 1 || !strings.HasPrefix(all[0].Message, want) {
				t.Errorf("got %d lines, want one with %q; the last is %+v", len(all), want, lines.LastEntry())
			}
		})
	}
}
