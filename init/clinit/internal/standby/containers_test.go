// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
)

// The finding stays unless Docker confirms that the line's container has lost its policy.
func TestPolicyThatStays(t *testing.T) {
	table, _ := cltab.Parse("cltab", "db:a:run,:wait:docker run -d --restart always --name db box\n:::cluster:db\n")
	withPolicy := container.Container{}
	withPolicy.HostConfig.RestartPolicy.Name = "always"
	owner := Request{Serving: []string{"db"}, Levels: map[string]string{"db": "run"}}
	for name, c := range map[string]struct {
		request  Request
		found    []container.Container
		warnings int
	}{
		"removed":                   {owner, []container.Container{{}}, 0},
		"no container on a standby": {Request{}, nil, 0},
		"no container on the owner": {owner, nil, 1},
		"not removed":               {Request{}, []container.Container{withPolicy}, 1},
	} {
		a := judgeContainers(c.request, table, map[container.Ref][]container.Container{{Name: "db"}: c.found})
		if len(a.findings) != c.warnings {
			t.Errorf("%s: %v", name, a.findings)
		}
	}
}
