// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The finding stays unless Docker confirms that the line's container has lost its policy.
func TestPolicyThatStays(t *testing.T) {
	table, _ := cltab.Parse("cltab", "db:a:run,:wait:docker run -d --restart always --name db box\n"+
		"db:b:stop,:wait:docker rm -f db\n:::cluster:db\n:::only:db=alpha\n")
	withPolicy := container.Container{}
	withPolicy.HostConfig.RestartPolicy.Name = "always"
	owner := Request{Node: "alpha", Serving: []string{"db"}, Levels: map[string]string{"db": "run"}}
	for name, c := range map[string]struct {
		request  Request
		found    []container.Container
		warnings int
	}{
		"removed":                   {owner, []container.Container{{}}, 0},
		"no container on a standby": {Request{Node: "alpha"}, nil, 0},
		"no container on the owner": {owner, nil, 1},
		"not removed":               {Request{Node: "alpha"}, []container.Container{withPolicy}, 1},
		"during the start":          {Request{Node: "alpha", Waiting: []string{"db"}}, []container.Container{withPolicy}, 0},
		"on an excluded node":       {Request{Node: "beta"}, []container.Container{withPolicy}, 0},
	} {
		a := judgeContainers(c.request, table, map[container.Ref][]container.Container{{Name: "db"}: c.found})
		if len(a.findings) != c.warnings {
			t.Errorf("%s: %v", name, a.findings)
		}
	}
}

func TestPolicyInUnit(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{
		"shop/compose.yml": "services:\n  web:\n    restart: always\n",
		"etc/systemd/system/shop.service": "[Service]\nUser=deploy\nWorkingDirectory=" + root + "/shop\n" +
			"ExecStart=/usr/bin/docker compose up -d\nExecStart=/usr/bin/docker run -d --restart always box\n",
	})
	table, _ := cltab.Parse("cltab", "shop:a:run,:respawn:unit:shop.service\n:::cluster:shop\n")
	if got := policies(root, table, func(cltab.Line) bool { return false }); len(got) != 2 {
		t.Errorf("got %v, want findings for the file and for the command", got)
	}
}
