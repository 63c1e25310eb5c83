// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"slices"
	"strings"
	"testing"
)

func TestInspect(t *testing.T) {
	const good = "O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=web\n"
	for _, test := range []struct {
		name, sysconfig, other string
		clusters               []string
		want                   []string
		fix                    string
	}{
		{"no file", "", "", []string{"web"}, nil, ""},
		{"right", "", good, []string{"web", "two"}, nil, ""},
		{"a cluster that is not there", "", "# x\nO2CB_ENABLED=true\nO2CB_BOOTCLUSTER=wbe\n", []string{"two", "web"}, []string{"3:1 unknown-cluster?"}, "write O2CB_BOOTCLUSTER=web"},
		{"no cluster", "", "O2CB_ENABLED=true\n", []string{"web"}, []string{"1:1 unknown-cluster?"}, "write O2CB_BOOTCLUSTER=web"},
		{"switched off", "", "O2CB_BOOTCLUSTER=ocfs2\n", []string{"web"}, nil, ""},
		{"an error is a warning here", "", "O2CB_NODE=$(hostname)\n", nil, []string{"1:11 command-substitution?"}, ""},
		{"a word that is not true", "", "O2CB_ENABLED=yes\n", nil, []string{"1:14 boolean?"}, ""},
		{"a lock group", "", "O2CB_LOCK_GROUP=shop\n", nil, nil, ""},
		{"a lock group by number", "", "O2CB_LOCK_GROUP=4711\n", nil, nil, ""},
		{"an unknown lock group", "", good + "O2CB_LOCK_GROUP=shpo\n", []string{"web"}, []string{"3:1 unknown-group?"}, "create the group"},
		{"a second file", "O2CB_ENABLED=false\n", good, []string{"web"}, []string{"1:1 unread-file?"}, "then type: cp "},
		{"a second file from ocfs2-tools", good + "O2CB_STORAGE_FENCING=true\n", good, []string{"web"}, nil, ""},
		{"a second file that resets a value", good + "O2CB_NODE=alpha\n", "O2CB_NODE=\n", []string{"web"}, []string{"1:1 unread-file?"}, ""},
		{"a second file that says the same", good, "# again\n" + good, []string{"web"}, nil, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			write(t, root, "etc/group", "shop:x:900:\n")
			if test.sysconfig != "" {
				write(t, root, "etc/sysconfig/o2cb", test.sysconfig)
			}
			if test.other != "" {
				write(t, root, "etc/default/o2cb", test.other)
			}
			findings, err := Inspect(root, test.clusters)
			if got := outcome(findings); err != nil || !slices.Equal(got, test.want) {
				t.Fatalf("%v, %v; want %v", findings, err, test.want)
			}
			if test.fix != "" && !strings.Contains(findings[0].Mend, test.fix) {
				t.Errorf("%v, want the fix %q", findings, test.fix)
			}
		})
	}
}
