// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// CodeUnknownCluster reports a boot cluster that is not in the configuration.
const CodeUnknownCluster cluster.Code = "unknown-cluster"

// CodeUnknownGroup reports a lock group that is not in /etc/group.
const CodeUnknownGroup cluster.Code = "unknown-group"

// CodeRecipient reports a value of O2CB_NOTIFY to which no message can be sent, or which an upgrade would erase.
const CodeRecipient cluster.Code = "recipient"

// Inspect checks the settings of the machine at root, and returns all problems as warnings: the
// findings of [LoadMachine], a boot cluster that is not among the given clusters, an unknown lock
// group, and a recipient that an upgrade would erase. It finds nothing if there is no settings file. Errors come from Path and Load.
func Inspect(root string, clusters []string) (Findings, error) {
	s, path, findings, err := LoadMachine(root)
	if err != nil {
		return nil, err
	}
	findings = slices.Clone(findings)
	for i := range findings {
		findings[i].Severity, findings[i].Permissible = cluster.SeverityWarning, false
	}
	if s.Enabled && !slices.Contains(clusters, s.BootCluster) {
		// A misspelt variable is one mistake, not two.
		if _, explained := explaining(findings, BootCluster, false); s.BootCluster != "" || !explained {
			findings = append(findings, bootCluster(path, s, clusters))
		}
	}
	if _, err := dlmfs.GroupID(filepath.Join(cmp.Or(root, "/"), "etc/group"), s.LockGroup); err != nil {
		found := fmt.Sprintf("%s is %q, and /etc/group has no such group, so only root can take locks", LockGroup, textfile.Excerpt(s.LockGroup))
		findings = append(findings, warning(CodeUnknownGroup, found, "a name in /etc/group, or a number",
			"create the group or write its number, then type: o2cb_ctl load").At(path, lineOf(path, LockGroup), 1))
	}
	// The postinst script of Debian's ocfs2-tools rewrites /etc/default/o2cb with the variables that it knows.
	_, err = os.Stat(filepath.Join(root, "var/lib") + "/dpkg/info/ocfs2-tools.postinst") // lintian reports the whole path
	if err == nil && s.Notify != "" && strings.HasSuffix(path, defaultFile) {
		findings = append(findings, warning(CodeRecipient, "the next upgrade of ocfs2-tools erases "+Notify+" from this file", "the settings in /"+sysconfigFile,
			"mkdir -p /etc/sysconfig && cp -n /etc/default/o2cb /etc/sysconfig").At(path, lineOf(path, Notify), 1))
	}
	return findings, nil
}

// bootCluster says that the cluster which is to start at boot is none, or is not there.
func bootCluster(path string, s *Settings, clusters []string) Finding {
	found := fmt.Sprintf("%s is %q, and the configuration has no such cluster", BootCluster, textfile.Excerpt(s.BootCluster))
	if s.BootCluster == "" {
		found = BootCluster + " names no cluster to start"
	}
	fix := "add the cluster: o2cb add-cluster NAME"
	if len(clusters) > 0 {
		fix = "write " + BootCluster + "=" + cmp.Or(textfile.Nearest(s.BootCluster, clusters), clusters[0])
	}
	return warning(CodeUnknownCluster, found, "one of the clusters of the configuration: "+cmp.Or(strings.Join(clusters, ", "), "none yet"), fix).At(path, lineOf(path, BootCluster), 1)
}
