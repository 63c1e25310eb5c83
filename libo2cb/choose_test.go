// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

func TestConfiguredClusterMarksTheLocalNode(t *testing.T) {
	tests := []struct {
		name    string
		o       Options
		cluster string
		files   map[string]string // on top of the machine
		local   string
	}{
		{"by host name", Options{}, "", nil, "a"},
		{"by name of the cluster", Options{}, "web", nil, "a"},
		{"by option", Options{LocalNode: "b"}, "", map[string]string{"etc/ocfs2/cluster.conf": strings.Replace(conf2, "10.0.0.2", "127.0.0.9", 1)}, "b"},
		{"permissive", Options{Permissive: true}, "", map[string]string{"etc/ocfs2/cluster.conf": strings.Replace(conf2, "node_count = 2", "node_count = 7", 1)}, "a"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			files := machine()
			for name, content := range tt.files {
				files[name] = content
			}
			m, _ := manager(t, files, tt.o)
			c, _, err := m.configuredCluster(tt.cluster)
			if err != nil {
				t.Fatal(err)
			}
			if got := localName(c); c.Name != "web" || len(c.Nodes) != 2 || got != tt.local {
				t.Errorf("cluster %s with the local node %q, want %q", c.Name, got, tt.local)
			}
		})
	}
}

// Whatever is wrong shows before anything is touched: no lock file, no record.
func TestOnlineRefusals(t *testing.T) {
	tests := []struct {
		name    string
		o       Options
		cluster string
		edit    *strings.Replacer
		host    string
		want    any // pointer to the type of the error
		says    []string
	}{
		{"no file", Options{Config: "/nowhere/cluster.conf"}, "", nil, "", new(*UnknownClusterError), []string{"/nowhere/cluster.conf does not exist"}},
		{"unknown cluster", Options{}, "db", nil, "", new(*UnknownClusterError), []string{`no cluster "db"`, "web"}},
		{"two clusters", Options{}, "", strings.NewReplacer("node:\n\tname = b\n\tcluster = web", "cluster:\n\tname = db\n\tnode_count = 1\n\nnode:\n\tname = b\n\tcluster = db", "node_count = 2", "node_count = 1"),
			"", new(*UnknownClusterError), []string{"several clusters", "web, db"}},
		{"invalid", Options{}, "", strings.NewReplacer("number = 1", "number = 0"), "", new(*conf.InvalidError), []string{"cluster.conf:", "0"}},
		{"invalid, permissible", Options{}, "", strings.NewReplacer("node_count = 2", "node_count = 7"), "", new(*conf.InvalidError), []string{"cluster.conf:3:"}},
		{"invalid, not permissible", Options{Permissive: true}, "", strings.NewReplacer("number = 1", "number = 0"), "", new(*conf.InvalidError), []string{"cluster.conf:"}},
		{"no local node", Options{}, "", nil, "other\n", new(*cluster.LocalNodeError), []string{`"other"`, `"a"`, `"b"`, "--local-node"}},
		{"unknown local node", Options{LocalNode: "c"}, "", nil, "", new(*UnknownNodeError), []string{`no node "c"`, "a, b"}},
		{"address of another host", Options{LocalNode: "b"}, "", nil, "", new(*LocalAddressError), []string{"10.0.0.2", "one of its addresses: 127.0.0.1, 10.0.0.1"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			files := machine()
			if tt.edit != nil {
				files["etc/ocfs2/cluster.conf"] = tt.edit.Replace(conf2)
			}
			if tt.host != "" {
				files["proc/sys/kernel/hostname"] = tt.host
			}
			m, root := manager(t, files, tt.o)
			report, err := m.Online(t.Context(), tt.cluster)
			says(t, err, append(tt.says, "online: ")...)
			if !errors.As(err, tt.want) {
				t.Errorf("%T is not in %v", tt.want, err)
			}
			if report.Changed() || len(report.Findings.Errors()) > 0 {
				t.Errorf("report %+v", report)
			}
			if _, err := os.Lstat(filepath.Join(root, "run")); !errors.Is(err, unix.ENOENT) {
				t.Errorf("something was written: %v", err)
			}
		})
	}
}

// TestMissingConfiguration tells a file that is not there from one without clusters: the first
// error of a new user, and of a program that may make the file.
func TestMissingConfiguration(t *testing.T) {
	files := machine()
	delete(files, "etc/ocfs2/cluster.conf")
	missing, _ := manager(t, files, Options{})
	files["etc/ocfs2/cluster.conf"] = "# nothing yet\n"
	empty, _ := manager(t, files, Options{})
	for _, test := range []struct {
		m     *Manager
		there bool
		says  string
	}{
		{missing, false, "cluster.conf does not exist; to set up a cluster, type: o2cb_ctl init"},
		{empty, true, "has no cluster"},
	} {
		_, planned := test.m.Plan(t.Context(), "web")
		_, online := test.m.Online(t.Context(), "web")
		for _, err := range []error{planned, online} {
			var unknown *UnknownClusterError
			if !errors.As(err, &unknown) || errors.Is(err, fs.ErrNotExist) == test.there || !strings.Contains(err.Error(), test.says) {
				t.Errorf("%v, want %q", err, test.says)
			}
		}
	}
}

func TestOnHost(t *testing.T) {
	hosts := []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8"), netip.MustParsePrefix("10.0.0.1/24")}
	for address, want := range map[string]bool{"10.0.0.1": true, "10.0.0.2": false, "127.0.0.1": true, "127.3.4.5": true, "0.0.0.0": false} {
		if got := onHost(hosts, netip.MustParseAddr(address)); got != want {
			t.Errorf("onHost(%s) = %v", address, got)
		}
	}
	if all, err := hostAddresses(); err != nil || !onHost(all, netip.MustParseAddr("127.0.0.1")) {
		t.Errorf("this host has %v, %v and no loopback address", all, err)
	}
}

func TestUnknownNodeSuggestsOne(t *testing.T) {
	m, _ := manager(t, map[string]string{"etc/ocfs2/cluster.conf": strings.ReplaceAll(conf2, "name = b", "name = beta")}, Options{LocalNode: "bteta"})
	_, err := m.Plan(t.Context(), "web")
	says(t, err, "did you mean beta?")
}
