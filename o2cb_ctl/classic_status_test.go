// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

const classicConfig = "etc/ocfs2/cluster.conf"

// clusterOf returns a cluster.conf whose nodes have these numbers. The first node is n1 with the address 10.0.1.1, and so on.
func clusterOf(numbers ...int) string {
	var text strings.Builder
	fmt.Fprintf(&text, "cluster:\n\tname = web\n\tnode_count = %d\n", len(numbers))
	for i, number := range numbers {
		fmt.Fprintf(&text, "\nnode:\n\tcluster = web\n\tname = n%d\n\tnumber = %d\n\tip_address = 10.0.%[1]d.1\n\tip_port = 7777\n", i+1, number)
	}
	return text.String()
}

// A classicCase is a command line with the options of the C program, and its exit status.
type classicCase struct {
	status int
	line   string
	files  map[string]string // they replace those of a machine that is online with alpha and beta; ROOT stands for its folder
}

func classicCases() []classicCase {
	const create = "-C -t node -a cluster=web -a ip_port=7777 "
	var everyNumber []int
	for number := range 255 {
		everyNumber = append(everyNumber, number)
	}
	full := map[string]string{classicConfig: clusterOf(everyNumber...)}
	duplicate := map[string]string{classicConfig: clusterOf(1, 1, 3)}
	outOfRange := map[string]string{classicConfig: clusterOf(1, 300, 3)}
	broken := map[string]string{classicConfig: "cluster\n"}
	mounted := map[string]string{"proc/self/mountinfo": "30 1 0:30 / ROOT/sys/kernel/config rw - configfs configfs rw\n" +
		"31 1 8:17 / /srv/data rw - ocfs2 /dev/sdb1 rw,heartbeat=local\n"}
	return []classicCase{
		{0, "-I -n beta -a number=9", nil},
		{0, "-H -n beta -a ip_address=192.0.2.2", nil},
		{161, "-H -t heartbeat", nil},
		{222, create + "-n gamma -a number=255 -a ip_address=192.0.2.3", nil},
		{222, create + "-n gamma -a number=x -a ip_address=192.0.2.3", nil},
		{222, "-H -n beta -a ip_port=0", nil},
		{222, "-D -n n3", outOfRange},
		{228, create + "-n gamma -a ip_address=192.0.2.3", full},
		{234, create + "-n gamma", nil},
		{234, create + "-n gamma -a ip_address=192.0.2", nil},
		{234, "-D", nil},
		{234, "-H -n beta -a colour=red", nil},
		{234, "-I -q", nil},
		{239, "-C -n web -t cluster", nil},
		{239, create + "-n beta -a number=2 -a ip_address=192.0.2.2", nil},
		{239, create + "-n beta -a number=3 -a ip_address=192.0.2.3", nil},
		{239, create + "-n gamma -a number=2 -a ip_address=192.0.2.3", nil},
		{239, create + "-n gamma -a number=3 -a ip_address=192.0.2.2", nil},
		{239, "-H -n beta -a name=alpha", nil},
		{239, "-H -n beta -a number=1", nil},
		{239, "-H -n alpha -a ip_address=192.0.2.2", nil},
		{239, "-D -n n3", duplicate},
		{240, "-H -n web -a online=no", mounted},
		{249, "-I -t node beta", nil},
		{251, "-I -t node", broken},
		{251, "-C -n db -t cluster", broken},
		{251, "-C -n no-uuid -t heartbeat -a cluster=web", nil},
		{254, "-C -n gamma -t node -a cluster=db -a ip_port=7777 -a ip_address=192.0.2.3", nil},
		{254, "-C -n /dev/missing -t heartbeat -a cluster=web", nil},
		{254, "-D -n gamma -t node", nil},
		{254, "-H -n gamma -a number=3", nil},
		{254, "-H -n beta -a cluster=db -a number=3", nil},
		{254, "-I -n gamma -t node", nil},
	}
}

// TestClassicStatuses holds the exit statuses of -C, -D, -H and -I. None of the cases may change the file.
// tests/docs/guide has those that need a kernel.
func TestClassicStatuses(t *testing.T) {
	for _, c := range classicCases() {
		t.Run(c.line, func(t *testing.T) {
			root := onlineMachine(t)
			for name, text := range c.files {
				text = strings.ReplaceAll(text, "ROOT", root)
				if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			config := func() string {
				text, err := os.ReadFile(filepath.Join(root, classicConfig))
				if err != nil {
					t.Fatal(err)
				}
				return string(text)
			}
			before := config()
			var out, errs strings.Builder
			args := append([]string{"o2cb_ctl", "--root", root}, strings.Fields(c.line)...)
			status := run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
			if status != c.status {
				t.Errorf("status %d, want %d: %s", status, c.status, &errs)
			}
			if status != 0 && errs.Len() == 0 {
				t.Error("standard error does not say why it failed")
			}
			if after := config(); after != before {
				t.Errorf("the file has changed to\n%s", after)
			}
		})
	}
}

// TestClassicStatusesAreDocumented: the man page lists exactly the statuses that have a case, and the guide lists no other.
func TestClassicStatusesAreDocumented(t *testing.T) {
	tested := map[string]bool{}
	for _, c := range classicCases() {
		if c.status != 0 {
			tested[strconv.Itoa(c.status)] = true
		}
	}
	guide, err := os.ReadFile("../docs/scripting.md")
	if err != nil {
		t.Fatal(err)
	}
	meanings := func(pattern, text string) map[string]string {
		found := map[string]string{}
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			found[m[1]] = m[2]
		}
		return found
	}
	inManual := meanings(`(?m)^\*\*(\d+)\*\*\n: +(.*)`, sections(page(t, "o2cb_ctl.8"), 2)["OPTIONS OF THE C PROGRAM"])
	inGuide := meanings(`(?m)^\| (\d+) \| (.*)`, string(guide))
	if got, want := slices.Sorted(maps.Keys(inManual)), slices.Sorted(maps.Keys(tested)); !slices.Equal(got, want) {
		t.Errorf("o2cb_ctl(8) lists the statuses %q, and the cases have %q", got, want)
	}
	for status := range inGuide {
		if !tested[status] {
			t.Errorf("scripting.md lists the status %s, which no case has", status)
		}
	}
	// A script that takes 239 for "added earlier" reports success without the node.
	for _, meaning := range []string{inManual["239"], inGuide["239"]} {
		if !strings.HasPrefix(meaning, "The name, the number or the address is in use") {
			t.Errorf("239 is explained as %q, which lacks one of its three causes", meaning)
		}
	}
}
