// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"go/parser"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// floors are the packages of a folder, from the ground up. A package imports those of lower
// floors only: so what is new has a place, and nothing runs in circles.
// docs/architecture.md shows the same.
var floors = map[string][][]string{
	"o2cb_ctl/internal": {
		{"cli", "cli/getopt"}, // any program of this binary
		{"apparmor", "barrier", "copies", "migrate"},
		{"child", "daemon", "guesthook", "lockfault", "ssh"},
		{"postmortem", "provision", "shutdown", "supervise", "verdict"}, // logic, which knows no flags
		{"notify"}, // uses the verdict
		{"cli/front"},
		{"cli/failure"},
		{
			"cmd/announce", "cmd/clform", "cmd/clinit", "cmd/clnbd", "cmd/cluster", "cmd/config", "cmd/console", "cmd/fence",
			"cmd/hanfs", "cmd/heartbeat", "cmd/inspect", "cmd/libvirt", "cmd/lock", "cmd/mount", "cmd/o2hbmonitor", "cmd/setup", "cmd/volumes",
		},
		{"cmd/service", "cmd/legacy"}, // which do what several verbs do
		{"cmd/complete"},
	},
	"internal": {
		{"sys"}, // imports only itself
		{"dlmfs", "libvirt", "message", "nbd"},
		{"mounts"},
		{"testutil"},
	},
	"libo2cb": {
		{"cluster", "internal"},
		{"volume", "kernelfault"},
		{"conf", "settings", "definition"},
		{"beat", "plan", "configfs", "stack", "reset"},
		{"admission", "fence", "fencefile", "stall"},
		{"heartbeat", "usage", "peers"},
		{"operation", "compare", "evict"},
		{"doctor", "metrics"}, // above the front door, which they only ask
	},
}

// roomOf returns which package of a folder a path is in, or below; empty for none.
func roomOf(path, folder string) string {
	rest, found := strings.CutPrefix(path, folder+"/")
	room, inner, below := strings.Cut(rest, "/")
	if !found || !below {
		return ""
	}
	if sub, _, deeper := strings.Cut(inner, "/"); deeper && (room == "cmd" || room == "cli") {
		return room + "/" + sub // each package in these folders has its own floor
	}
	return room
}

func TestFloors(t *testing.T) {
	for _, file := range goFiles(t) {
		for folder, floors := range floors {
			room := roomOf(file, folder)
			if room == "" || room == "internal" || strings.HasSuffix(file, "_test.go") {
				continue
			}
			on := func(name string) int {
				return slices.IndexFunc(floors, func(f []string) bool { return slices.Contains(f, name) })
			}
			if on(room) < 0 {
				t.Errorf("%s: say in floors where the package %s stands", file, room)
				continue
			}
			for _, spec := range parse(t, file, parser.ImportsOnly).Imports {
				path, err := strconv.Unquote(spec.Path.Value)
				if err != nil {
					t.Fatal(err)
				}
				if below := roomOf(path+"/", module+"/"+folder); below != "" && below != room && on(below) >= on(room) {
					t.Errorf("%s imports %s, which does not stand below it", file, below)
				}
			}
		}
	}
}

// TestOnlyCommandsImportCobra keeps flags out of the logic of o2cb_ctl. TestForbiddenImports does that for the libraries.
func TestOnlyCommandsImportCobra(t *testing.T) {
	const folder = "o2cb_ctl/internal"
	for _, file := range goFiles(t) {
		if !within(file, folder) || within(file, folder+"/cmd") || within(file, folder+"/cli") {
			continue
		}
		for _, spec := range parse(t, file, parser.ImportsOnly).Imports {
			if strings.HasPrefix(spec.Path.Value, `"github.com/spf13/`) {
				t.Errorf("%s imports %s: define the flags in a package below %s/cmd, and pass their values", file, spec.Path.Value, folder)
			}
		}
	}
}

func TestWithin(t *testing.T) {
	for _, c := range []struct {
		path, folder string
		want         bool
	}{
		{"libo2cb/conf/file.go", "libo2cb/conf", true},
		{"libo2cb/configfs/fs.go", "libo2cb/conf", false},
		{"libo2cb/conf", "libo2cb/conf", true},
		{"testing", "testing/", false},
		{"testing/iotest", "testing/", true},
		{"main.go", "", true},
	} {
		if within(c.path, c.folder) != c.want {
			t.Errorf("%q in %q: %t, want %t", c.path, c.folder, !c.want, c.want)
		}
	}
}
