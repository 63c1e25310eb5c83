// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

func newImport() *cobra.Command {
	var table, namespace bool
	cmd := &cobra.Command{
		Use:   "import FILE…",
		Short: "Convert settings of Serviceguard's NFS toolkit",
		Long: `import reads the files of one package of Serviceguard's NFS toolkit, in any order:
hanfs.conf, its control script, its configuration, or the one file of a modular
package. It prints the settings as sample does. On standard error it lists each line
that it leaves out, with the reason.

Exit status:
  0  printed
  1  a file cannot be read, they name no export or no address, or the result
     needs a correction`,
		Example: `  o2cb_ctl hanfs import hanfs.conf nfs1.cntl nfs1.conf > /etc/hanfs/nfs1.conf
  o2cb_ctl hanfs import --namespace nfs2.conf > /etc/hanfs/nfs2.conf`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, files []string) error {
			// The toolkit's clients use NFSv3.
			i := importer{
				server: server{name: "nfs", v3: true, namespace: namespace},
				line:   regexp.MustCompile(assignment),
			}
			for _, file := range files {
				text, err := os.ReadFile(file)
				if err != nil {
					return err
				}
				plain, _ := textfile.Decode(string(text))
				if nul := textfile.MissingBOM(file, plain); nul != nil {
					return nul
				}
				if err := pacemaker.Refuse(plain); err != nil {
					return fmt.Errorf("%s: %w", file, err)
				}
				i.read(file, plain)
			}
			for _, note := range i.notes {
				fmt.Fprintln(cmd.ErrOrStderr(), note)
			}
			switch {
			case len(i.exports) == 0:
				return fmt.Errorf("no export in %s: also name the file that sets XFS", strings.Join(files, ", "))
			case len(i.addresses) == 0:
				return fmt.Errorf("no address in %s: also name the file that sets IP or ip_address",
					strings.Join(files, ", "))
			}
			i.state = path.Join(path.Dir(strings.Fields(i.exports[0])[0]), ".hanfs")
			if err := i.setName([]string{i.name}); err != nil {
				return err
			}
			if i.namespace {
				i.state += "-" + i.name // each package on a node has its own
			}
			// It is easier to correct the result than the toolkit's files, so it is printed in any case.
			return cmp.Or(i.print(cmd.OutOrStdout(), table), i.readBack(table))
		},
	}
	cmd.Flags().BoolVar(&table, "table", false, "print the lines of /etc/cltab")
	cmd.Flags().BoolVar(&namespace, "namespace", false, "let a node serve it beside other packages")
	return cmd
}

// importer collects the settings of one package from the files of Serviceguard's NFS toolkit.
type importer struct {
	server
	line  *regexp.Regexp // matches an assignment
	notes []string       // a message for each setting that is not imported
}

// assignment matches NAME[3]="value" of a shell script, and "path/NAME value" of a modular package. Its
// groups are the name, the optional index, and the value in double quotes, in single quotes or without
// quotes.
const assignment = `^(?:[\w/]*/)?([A-Za-z]\w*)(\[\w+\])?(?:=|\s+)(?:"([^"]*)"|'([^']*)'|(\S+))\s*(?:#.*)?$`

// read imports the assignments in the text of a file. It skips all other lines, such as the code of a control
// script.
func (i *importer) read(file, plain string) {
	var settings []setting
	last := map[string]int{} // for each variable or array element, the last line that sets it
	for number, line := range strings.Split(plain, "\n") {
		if m := i.line.FindStringSubmatch(strings.TrimSpace(textfile.PlainBlanks(line))); m != nil {
			settings = append(settings, setting{line: number + 1, name: m[1], index: m[2], value: m[3] + m[4] + m[5]})
			last[m[1]+m[2]] = number + 1
		}
	}
	for _, s := range settings {
		var why string
		// XFS is the array of exports. An element that a later line overwrites was never exported.
		if final := last[s.name+s.index]; s.name == "XFS" && s.index != "" && final != s.line {
			why = fmt.Sprintf("line %d sets %s%s again", final, s.name, s.index)
		} else {
			why = i.importSetting(strings.ToUpper(s.name), s.value)
		}
		if why != "" {
			i.notes = append(i.notes, fmt.Sprintf("%s:%d: %s is not imported: %s", file, s.line, s.name, why))
		}
	}
}

// setting is an assignment in a file of the toolkit.
type setting struct {
	line               int
	name, index, value string
}

// dropReasons has the reasons why some settings of the toolkit are not imported.
var dropReasons = map[string]string{
	"VG": onVolume, "LV": onVolume, "FS": onVolume, "FS_NAME": onVolume, "FS_DIRECTORY": onVolume, "FS_TYPE": onVolume,
	"FS_MOUNT_OPT": onVolume, "FS_UMOUNT_OPT": onVolume, "FS_FSCK_OPT": onVolume, "VGCHANGE": onVolume,
	"LOCK_MIGRATION": always, "NFS_FLM_HOLDING_DIR": always, "FLM_HOLDING_DIR": always,
	"PROPAGATE_INTERVAL": always, "NFS_FLM_MONITOR": always, "NFS_FLM_RESTART": always,
	"SUBNET": "hanfs uses the subnet of the network interface", "IP_SUBNET": "hanfs uses the subnet of the network interface",
	"MAINTENANCE_FLAG": "use clinit freeze, or the file /run/hanfs/PACKAGE/maintenance",
	"NFS_SERVICE_NAME": monitored, "NFS_SERVICE_CMD": monitored, "MONITOR_DAEMONS_RETRY": monitored, "PORTMAP_RETRY": monitored,
	"PACKAGE_TYPE": "every cluster group can fail over", "AUTO_RUN": "use the setting boot in /etc/cltab",
	"PKG_SWITCHING_ENABLED": "use the setting boot in /etc/cltab",
}

const (
	onVolume  = "the directories are on OCFS2, which every node has mounted"
	always    = "locks always move, and nothing is copied"
	monitored = "hanfs monitor does this without a setting"
)

// importSetting imports a setting and returns "", or returns the reason why it is not imported.
func (i *importer) importSetting(name, value string) string {
	switch name {
	case "XFS":
		exports, err := convertExport(value)
		if err != nil {
			return err.Error()
		}
		for _, export := range exports {
			i.exports = appendUnique(i.exports, export)
		}
	case "IP", "IP_ADDRESS":
		i.addresses = appendUnique(i.addresses, value)
	case "PACKAGE_NAME":
		i.name = value
	case "NODE_NAME":
		if value != "*" { // any node
			i.prefer = appendUnique(i.prefer, value)
		}
	case "MONITOR_INTERVAL":
		i.interval = value
	default:
		if why := dropReasons[name]; why != "" {
			return why
		}
		return "hanfs has no such setting"
	}
	return ""
}

// appendUnique appends value unless the list has it already. Two files of one package can repeat a setting.
func appendUnique(list []string, value string) []string {
	if slices.Contains(list, value) {
		return list
	}
	return append(list, value)
}

// exportOperand matches CLIENT:DIRECTORY, or a directory alone. The client may be a network. Its groups are
// the client and the directory.
var exportOperand = lazy.Regexp(`^(?:([^/]*(?:/[0-9.]+)?):)?(/.*)$`)

// convertExport converts the arguments of exportfs, "-o OPTIONS CLIENT:DIRECTORY…", to values of EXPORT. A directory without
// a client is exported to every machine. It converts all operands or none, because a part could give more access than the whole.
func convertExport(value string) ([]string, error) {
	if at := strings.IndexAny(value, "\"'\\$`#()"); at >= 0 {
		return nil, fmt.Errorf("it has the character %c: write its EXPORT line by hand", value[at])
	}
	options := ""
	words := strings.Fields(value)
	if len(words) > 1 && words[0] == "-o" {
		options, words = words[1], words[2:]
	}
	if len(words) == 0 {
		return nil, errors.New("it exports nothing")
	}
	for option := range strings.SplitSeq(options, ",") {
		name, _, hasValue := strings.Cut(option, "=")
		listsClients := hasValue && slices.Contains([]string{"access", "ro", "rw", "root"}, name)
		if listsClients {
			return nil, fmt.Errorf("the option %s= does not exist on Linux: write an EXPORT line with these clients by hand", name)
		}
	}
	var exports []string
	for _, word := range words {
		m := exportOperand().FindStringSubmatch(word)
		if m == nil || word[0] == '-' {
			return nil, fmt.Errorf("%q does not name a directory", word)
		}
		// A directory without a client would be exported to every machine. Beside others that have one, that is
		// probably a mistake.
		if m[1] == "" && !strings.HasPrefix(word, ":") && strings.Contains(strings.Join(words, " "), ":/") {
			return nil, fmt.Errorf("%s has no client, unlike the other directories: write CLIENT:%s, or *:%[2]s for every machine", word, word)
		}
		client := cmp.Or(m[1], "*")
		if options != "" {
			client += "(" + options + ")"
		}
		exports = append(exports, m[2]+" "+client)
	}
	return exports, nil
}
