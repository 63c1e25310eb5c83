// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// A sandbox prepares a node, and returns a script that runs locker with the arguments and passes on its output and success.
type sandbox func(n *lab.Node, args string) (script string)

// container runs locker as process 1 under runc, with that program's default configuration. Its image is
// empty, or has a writable /run. shared are the paths that it gets from the host.
func container(hasRun bool, shared ...string) sandbox {
	return func(n *lab.Node, args string) string {
		name := rand.Text()
		bundle, image := "/tmp/"+name, "rootfs"
		if hasRun {
			image += "/run"
		}
		edit := fmt.Sprintf(`.process.terminal = false | .root.readonly = false | .process.args = (%q / " ")`, locker+" "+args)
		for _, path := range append([]string{locker}, shared...) {
			edit += fmt.Sprintf(` | .mounts += [{source: %q, destination: %[1]q, type: "bind", options: ["bind"]}]`, path)
		}
		n.MustShell(fmt.Sprintf("mkdir -p %s/%s && cd %[1]s && runc spec && jq '%[3]s' config.json >new && mv new config.json", bundle, image, edit))
		return "runc run --no-pivot --bundle " + bundle + " " + name
	}
}

// unit runs locker in a unit with a dynamic user of its own, and further settings.
func unit(settings ...string) sandbox {
	return func(n *lab.Node, args string) string {
		name := "u" + strings.ToLower(rand.Text())
		lines := append([]string{"[Service]", "Type=oneshot", "DynamicUser=yes", "SupplementaryGroups=shop",
			"SystemCallFilter=@system-service", "StandardOutput=append:/run/" + name, "ExecStart=" + locker + " " + args}, settings...)
		n.WriteFile("/run/systemd/system/"+name+".service", []byte(strings.Join(lines, "\n")+"\n"), 0o644)
		return fmt.Sprintf("systemctl start %s; status=$?; cat /run/%[1]s; exit $status", name)
	}
}

// namespace runs locker in a mount namespace, after a mount with these options on /run.
func namespace(options string) sandbox {
	return func(_ *lab.Node, args string) string {
		return fmt.Sprintf("unshare -m sh -c 'mount -n %s /run && exec %s %s'", options, locker, args)
	}
}

const withRun, withoutRun = true, false
