// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

func TestParse(t *testing.T) {
	for args, want := range map[string]struct {
		args    string
		checked bool
	}{
		"/dev/sdb /srv": {"-o barrier=1 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -snv -o rw,_netdev -t ocfs2": {"-n -v -t ocfs2 -o rw,_netdev,barrier=1 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -o rw,nofail":                {"-o rw,barrier=1 -- /dev/sdb /srv", true},
		"-o ro /dev/sdb /srv":                       {"-o ro,barrier=1 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -o rw,trust-disks,noatime":   {"-o rw,noatime,barrier=1 -- /dev/sdb /srv", false},
		"/dev/sdb /srv -o trust-disks":              {"-o barrier=1 -- /dev/sdb /srv", false},
		"/dev/sdb /srv -o trust-disks=no":           {"-o trust-disks=no,barrier=1 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -o rw,remount":               {"-o rw,remount,barrier=1 -- /dev/sdb /srv", false},
		"/dev/sdb /srv -o errors=remount-ro":        {"-o errors=remount-ro,barrier=1 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -o remount -o rw":            {"-o rw,barrier=1 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -o rw,barrier=0":             {"-o rw,barrier=0 -- /dev/sdb /srv", true},
		"/dev/sdb /srv -o nocluster":                {"-o nocluster,barrier=1 -- /dev/sdb /srv", false},
	} {
		l, err := parse(strings.Fields(args))
		if got := strings.Join(l.args(), " "); err != nil || got != want.args || l.checked() != want.checked {
			t.Errorf("%s: %q, checked: %t, %v; want %+v", args, got, l.checked(), err, want)
		}
	}
	for _, args := range []string{"", "/dev/sdb", "/dev/sdb /srv more", "/dev/sdb /srv -x", "/dev/sdb /srv -N /proc/1/ns/mnt", "/dev/sdb /srv -o"} {
		if _, err := parse(strings.Fields(args)); err == nil {
			t.Errorf("%q is accepted", args)
		}
	}
}

// sameMount checks that the original program is given the mount that was checked.
func sameMount(t *testing.T, args []string) {
	l, err := parse(args)
	if err != nil || l.help || l.version {
		return
	}
	again, err := parse(l.args())
	if err != nil || again.device != l.device || again.folder != l.folder || again.trust || !slices.Equal(again.options, l.options) {
		t.Errorf("%q becomes %q, which is %+v, %v", args, l.args(), again, err)
	}
}

func TestAnyLine(t *testing.T) {
	words := []string{"/dev/sdb", "/srv", "-o", "-oro", "-t", "-n", "--", "-", "", ",", "remount", "rw,trust-disks", "a b"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		args := make([]string, random.IntN(7))
		for i := range args {
			args[i] = words[random.IntN(len(words))]
		}
		sameMount(t, args)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("/dev/sdb\n/srv\n-o\nrw,trust-disks")
	f.Fuzz(func(t *testing.T, lines string) { sameMount(t, strings.Split(lines, "\n")) })
}

func TestHelpAndVersion(t *testing.T) {
	for option, want := range map[string]string{"-h": "Usage: ", "--help": "Usage: ", "-V": Name + " ", "--version": Name + " "} {
		var output strings.Builder
		status := Run(t.Context(), []string{option}, cli.Streams{Out: &output, Err: &output})
		if status != 0 || !strings.HasPrefix(output.String(), want) {
			t.Errorf("%s: status %d, output %q", option, status, output.String())
		}
	}
}
