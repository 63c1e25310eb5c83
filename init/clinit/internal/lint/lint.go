// SPDX-License-Identifier: Apache-2.0

// Package lint finds probable mistakes in a valid table, cltab(5): a file system or an address that each node would
// take, a misspelt level, a cluster group that nothing starts, and an agent that needs Pacemaker.
//
// A group is a named set of the table's lines, and a level, such as run, selects the lines that run. A cluster group
// runs on one node at a time, and a local group on all nodes at once. A generated line is one that the parser has
// derived from a setting or from another line.
//
// Most findings lower the verdict, the overall result that the administrator is shown. So if the table may be right,
// the fix also says how to confirm that.
package lint

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Check returns the warnings about a table. It looks up the types of file systems on the machine below root.
func Check(root string, table *cltab.Table) (findings conf.Findings) {
	groups := make(map[string][]cltab.Line)
	for _, l := range table.Lines {
		// Check the lines that the administrator has written, and all addresses.
		if prefix, _ := l.Address(); prefix != "" || !l.Generated() {
			groups[l.Group] = append(groups[l.Group], l)
		}
	}
	for name, lines := range groups {
		switch clustered := slices.Contains(table.Cluster, name); {
		case !clustered && !slices.Contains(table.Local, name) && table.Unclear(name) == "":
			// The group is local only by default: no setting says so.
			findings = append(findings, exclusiveInLocalGroup(root, lines)...)
		case clustered && table.Boot[name] == "":
			findings = append(findings, warning(lines[0], cltab.CodeBoot,
				"the cluster group "+name+" without a level at boot, which starts only by a command", "a level at boot",
				fmt.Sprintf("add the line :::boot:%s=run with the group's level, or :::boot:%[1]s=stop if you start it by hand", name)))
		}
		findings = append(findings, pacemakerAgents(lines)...)
		findings = append(findings, loneLevels(slices.DeleteFunc(lines, cltab.Line.Generated), table.Boot[name])...)
	}
	findings.Sort()
	return findings
}

// pacemakerAgents warns of agents that start, and cannot do their work without Pacemaker.
func pacemakerAgents(lines []cltab.Line) (findings conf.Findings) {
	replicates := func(word string) bool { return strings.HasPrefix(word, "replication_user=") }
	for _, l := range lines {
		switch {
		case l.Agent() == "heartbeat:ethmonitor":
			findings = append(findings, warning(l, cltab.CodeAgent,
				"the agent ethmonitor, which reports only to Pacemaker", "an agent that works alone",
				"remove the line; the setting onisolated moves a group when the network fails"))
		case l.Agent() == "heartbeat:mysql" && slices.ContainsFunc(l.Own(), replicates):
			findings = append(findings, warning(l, cltab.CodeAgent,
				"the agent mysql with replication, which needs Pacemaker", "a database that runs on one node",
				"remove replication_user, and put the data on a shared disk"))
		}
	}
	return findings
}

func warning(l cltab.Line, code cluster.Code, found, expected, fix string) conf.Finding {
	violation := cluster.Violation{
		Severity: cluster.SeverityWarning,
		Code:     code,
		Found:    found,
		Expected: expected,
		Mend:     fix,
	}
	return violation.At(l.Pos.File, l.Pos.Line, l.Pos.Column)
}

// singleHost are the file systems that a mount on two machines damages.
var singleHost = []string{
	"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "jfs", "reiserfs", "vfat", "exfat", "ntfs", "ntfs3",
}

var (
	mountCommand   = lazy.Regexp(`(?:^|[;&|(]|\bexec\s)\s*(?:/\S*/)?mount\s([^;&|)]*)`)
	addressCommand = lazy.Regexp(`(?:^|[;&|(]|\bexec\s)\s*(?:/\S*/)?ip\s+(?:-\S+\s+)*a(?:ddr|ddress)?\s+(?:add|replace)\s`)
	loopback       = lazy.Regexp(`\sdev\s+lo\b`)
)

// exclusiveInLocalGroup warns about the first line of a local group that uses a resource which only one node may
// have.
func exclusiveInLocalGroup(root string, lines []cltab.Line) conf.Findings {
	for _, l := range lines {
		if what := exclusiveResource(root, l); what != "" && l.Mode != cltab.Off {
			return conf.Findings{warning(l, cltab.CodeEverywhere,
				what+" in group "+l.Group+", which runs on all nodes at once", "a group of the cluster",
				fmt.Sprintf("add the line :::service:%s to run it on one node at a time, or :::local:%[1]s if no other machine uses the same one", l.Group))}
		}
	}
	return nil
}

// exclusiveResource describes the resource that a line uses, if two nodes cannot share it. They can share an
// address on the loopback interface, as behind a load balancer.
func exclusiveResource(root string, l cltab.Line) string {
	has := func(parameter string) bool { return slices.Contains(l.Own(), parameter) }
	prefix, link := l.Address()
	// types collects the types of file system that the line may mount.
	var types []string
	switch _, agent, _ := strings.Cut(l.Agent(), ":"); {
	case prefix != "" && link != "lo", addressCommand().MatchString(l.Command) && !loopback().MatchString(l.Command),
		slices.Contains([]string{"IPaddr", "IPaddr2", "IPv6addr"}, agent) && !has("nic=lo"):
		return "an address"
	case agent == "LVM-activate" && !has("activation_mode=shared"),
		agent == "LVM" && (has("exclusive=true") || has("exclusive=yes")):
		return "an exclusive volume group"
	case agent == "ZFS":
		types = []string{"zfs"}
	case agent == "Filesystem":
		types = slices.DeleteFunc(slices.Clone(singleHost), func(name string) bool { return !has("fstype=" + name) })
	case strings.HasSuffix(l.Unit(), ".mount"):
		types = []string{property(root, "etc/systemd/system/"+l.Unit(), "Type"), fstabType(root, l.Unit())}
	}
	for _, match := range mountCommand().FindAllStringSubmatch(l.Command, -1) {
		types = append(types, mountTypes(root, strings.Fields(match[1]))...)
	}
	if at := slices.IndexFunc(types, func(name string) bool { return slices.Contains(singleHost, name) }); at >= 0 {
		return "a file system of type " + types[at]
	}
	return ""
}

// mountTypes returns the candidate file system types for the arguments of mount(8). Each argument may be the type
// itself, an entry of fstab, or a disk that udev knows.
func mountTypes(root string, args []string) (types []string) {
	for _, arg := range args {
		arg = strings.Trim(arg, `"'`)
		// A bind mount or a remount does not mount a disk.
		if strings.Contains(arg, "bind") && !filepath.IsAbs(arg) || strings.Contains(arg, "remount") {
			return nil
		}
		types = append(types, strings.TrimPrefix(strings.TrimPrefix(arg, "--types="), "-t"), fstabType(root, arg))
		var stat unix.Stat_t
		device := (fstab.Line{Source: arg}).Device()
		if strings.HasPrefix(device, "/dev/") && unix.Stat(filepath.Join(root, device), &stat) == nil {
			number := uint64(stat.Rdev) // it has 32 bits on some processors
			udevFile := fmt.Sprintf("run/udev/data/b%d:%d", unix.Major(number), unix.Minor(number))
			types = append(types, property(root, udevFile, "E:ID_FS_TYPE"))
		}
	}
	return types
}

// fstabType returns the type that fstab lists for a device, a mount point or a mount unit. It skips entries that
// are mounted at boot, which are the node's own disks.
func fstabType(root, name string) string {
	text, _ := fstab.Read(root) // without it, no type is known
	for _, l := range fstab.Parse(text) {
		if l.Automatic(true) {
			continue
		}
		mountUnit := systemd.UnitNamePathEscape(l.Target) + ".mount"
		if name == l.Source || filepath.Clean(name) == l.Target || name == mountUnit {
			return l.Type
		}
	}
	return ""
}

// property returns the value of a line NAME=VALUE in a file, or "".
func property(root, path, name string) string {
	text, _ := textfile.Text(filepath.Join(root, path), cltab.MaxSize)
	_, rest, _ := strings.Cut("\n"+text, "\n"+name+"=")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

const digits = "0123456789"

// loneLevels warns of a level that only one line of a group has, if it resembles a known level, or if the line has
// no known level and so is left out when the group starts. The other lines would run without it, as on an empty mount point.
func loneLevels(lines []cltab.Line, boot string) (findings conf.Findings) {
	if boot == group.StopLevel {
		boot = ""
	}
	// usual is the level at which the group normally starts. known has the standard levels, and those that occur
	// twice.
	usual := cmp.Or(boot, cltab.ServiceLevel)
	known := []string{usual, cltab.ServiceLevel, group.StopLevel, group.TestLevel}
	seen := make(map[string]bool)
	for _, l := range lines {
		for _, level := range wordLevels(l.Levels) {
			if seen[level] && !slices.Contains(known, level) {
				known = append(known, level)
			}
			seen[level] = true
		}
	}
	atUsual := func(l cltab.Line) bool { return l.Levels.Has(usual) }
	for i, l := range lines {
		precedes := slices.ContainsFunc(lines[i+1:], atUsual) // a later line runs at the usual level
		// A group that is started by hand may have one line for each task.
		starts := precedes || boot != "" && slices.ContainsFunc(lines, atUsual)
		for _, level := range wordLevels(l.Levels) {
			if l.Mode == cltab.Off || slices.Contains(known, level) {
				continue
			}
			// intended is the level that the administrator probably meant. It stays "" if the line looks right.
			intended, code := misspelt(level, known), cltab.CodeLevels
			noKnownLevel := !slices.ContainsFunc(known, l.Levels.Has)
			skippedAtStart := starts && l.Mode != cltab.Test && noKnownLevel
			if intended == "" && skippedAtStart {
				intended = usual
				if !precedes || l.Mode != cltab.Wait && l.Agent() == "" { // such as a page for maintenance
					code = cltab.CodeLoneLevel
				}
			}
			if intended != "" {
				findings = append(findings, warning(l, code,
					fmt.Sprintf("the level %s, which no other line of group %s has", textfile.Quote(level), l.Group),
					"a level of the group",
					fmt.Sprintf("write %s instead; if the level is right, confirm it with the line %s:level-%s:%[3]s,:off:",
						intended, l.Group, level)))
			}
		}
	}
	return findings
}

// wordLevels returns the levels of a column that are words. Numbers and pairs of letters are the style of Cluster::Init,
// in which each character is a level.
func wordLevels(levels cltab.Levels) []string {
	names := levels.Names()
	// Without a comma, the column is at most one word.
	if !strings.Contains(string(levels), ",") && len(names) > 0 {
		names = names[:1]
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return len(name) < 3 && name == string(levels) || strings.Trim(name, digits) == ""
	})
}

// misspelt returns the known level that a level resembles, or "". A level that differs only by digits or by the prefix
// "re" is taken as intended, such as "run2" beside "run", or "restart" beside "start".
func misspelt(level string, known []string) string {
	near := textfile.Nearest(level, known)
	if strings.Trim(level, digits) == strings.Trim(near, digits) || level == "re"+near {
		return ""
	}
	return near
}

// nameDerivedParameters has the parameters that identify a disk or a container, and whose defaults come from the resource's name.
// The metadata does not show that for containers, and shows it for many harmless PID files.
var nameDerivedParameters = map[string][]string{
	"heartbeat:iSCSILogicalUnit": {"scsi_sn", "scsi_id"},
	"heartbeat:docker":           {"name"},
	"heartbeat:podman":           {"name"},
}

// CheckResourceNames warns of resources that lose their identity without the name that they had in Pacemaker. It says
// nothing unless Pacemaker has run on the machine at root, or another line has kept its name. The daemon does not
// call it: a resource that runs under its new name is healthy.
func CheckResourceNames(root string, table *cltab.Table) (findings conf.Findings) {
	if !pacemaker.HasRun(root) && !slices.ContainsFunc(table.Lines, table.Named) {
		return nil
	}
	for _, l := range table.Lines {
		isGiven := func(name string) bool { return strings.Contains(l.Command, " "+name+"=") }
		missing := slices.DeleteFunc(slices.Clone(nameDerivedParameters[l.Agent()]), isGiven)
		if len(missing) > 0 && !l.Generated() && !table.Named(l) {
			findings = append(findings, warning(l, cltab.CodeAgent,
				fmt.Sprintf("%s without a name, from which it derives %s", l.Agent(), strings.Join(missing, " and ")),
				"the name that the resource had in Pacemaker",
				"add --name=NAME with that name; for a resource that never ran there, add --name="+l.Own()[3]))
		}
	}
	return findings
}
