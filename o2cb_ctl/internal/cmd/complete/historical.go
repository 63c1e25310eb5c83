// SPDX-License-Identifier: Apache-2.0

package complete

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/legacy"
)

// typed is the command line at the moment when Tab is pressed, for a program that cobra does not complete.
type typed struct {
	front.Env
	words []string // the words before the one to complete
	last  string   // the word to complete
	files bool     // that word can also be a file
}

// Historical answers a request of cobra's completion script for the command lines that cobra does not know:
// those of the C programs, and those of Programs. args has the program's name, cobra's hidden verb, and the
// typed words. served is false if args is not such a request, or if it is for a verb of o2cb_ctl.
func Historical(ctx context.Context, args []string, std cli.Streams) (served bool) {
	if len(args) < 3 || args[1] != cobra.ShellCompRequestCmd && args[1] != cobra.ShellCompNoDescRequestCmd {
		return false
	}
	t := typed{
		Env:   front.Env{Std: std, Root: "/", Config: libo2cb.DefaultConfig},
		words: args[2 : len(args)-1],
		last:  args[len(args)-1],
	}
	var from source
	switch filepath.Base(args[0]) {
	case "o2cb":
		from = t.o2cb()
	case "ocfs2_hb_ctl":
		from = t.heartbeatControl()
	case "o2hbmonitor":
		from = words("-w\tpercentage", "-i\tstay in the foreground", "-v\tprint every region", "-V\tversion")
	default:
		if p, ok := programNamed(filepath.Base(args[0])); ok {
			from = t.program(p)
			break
		}
		if !legacy.IsHistorical(args[2:]) && t.last != "-" {
			return false
		}
		from = t.classic()
	}
	described := args[1] == cobra.ShellCompRequestCmd
	t.answer(std.Out, from, inventoryOf(ctx, &t.Env), described)
	return true
}

// answer prints the completions in the format of cobra's scripts: one on each line, and then a number that
// says what else the shell may do. With a nil source, the shell completes files. An empty source, words(),
// offers nothing.
func (t *typed) answer(w io.Writer, from source, inv inventory, described bool) {
	directive := cobra.ShellCompDirectiveDefault
	if from != nil {
		directive = cobra.ShellCompDirectiveNoFileComp
		list := startingWith(t.last, from(inv))
		if len(list) == 0 && (t.files || strings.Contains(t.last, "/")) {
			directive = cobra.ShellCompDirectiveDefault
		}
		for _, c := range list {
			name, what, _ := strings.Cut(c, "\t")
			if strings.HasSuffix(name, "=") {
				directive |= cobra.ShellCompDirectiveNoSpace
			}
			if described && what != "" {
				name += "\t" + what
			}
			fmt.Fprintln(w, name)
		}
	}
	fmt.Fprintf(w, ":%d\n", directive)
}

// before returns the word before the one to complete.
func (t *typed) before() string {
	if len(t.words) == 0 {
		return ""
	}
	return t.words[len(t.words)-1]
}

// classic completes o2cb_ctl -C, -D, -I and -H.
func (t *typed) classic() source {
	options, _, _ := getopt.Parse(t.words, legacy.ClassicLetters, legacy.ClassicLong())
	var operation, kind string
	for _, o := range options {
		switch o.Name {
		case "C", "D", "I", "H":
			operation = o.Name
		case "t":
			kind = o.Value
		case "root":
			t.Root = o.Value
		case "config":
			t.Config = o.Value
		}
	}
	switch letterBefore(t.before()) {
	case "n":
		return objects(operation, kind)
	case "t":
		return words("cluster", "node", "heartbeat")
	case "a":
		return attributeWords(kind, t.last)
	}
	switch t.before() {
	case "--config", "--root":
		return nil // a file, which the shell completes
	case "--local-node":
		return nodes
	}
	return classicLetterWords(operation)
}

// letterBefore returns the last letter of a bundle of options, as in "-It".
func letterBefore(word string) string {
	if len(word) < 2 || word[0] != '-' || word[1] == '-' {
		return ""
	}
	return word[len(word)-1:]
}

// objects returns the source for the name after -n: the objects that exist, unless the operation C creates a
// new one. kind is the value of -t, or "".
func objects(operation, kind string) source {
	byKind := map[string]source{"cluster": clusters, "node": nodes, "heartbeat": regions}
	switch from, ok := byKind[kind]; {
	case operation == "C" && kind == "heartbeat":
		return combine(devices, regions)
	case operation == "C":
		return words()
	case ok:
		return from
	}
	return combine(clusters, nodes, regions)
}

// attributeWords returns the source for -a: the attributes of a kind of object, with their known values. It
// offers nothing after an equals sign, because bash would insert the whole word again.
func attributeWords(kind, prefix string) source {
	if strings.Contains(prefix, "=") {
		return words()
	}
	ofCluster := words("name=", "online=yes", "online=no")
	ofNode := combine(words("name=", "number=", "ip_address=", "ip_port="), prefixed("cluster=", clusters))
	switch kind {
	case "cluster":
		return ofCluster
	case "node":
		return ofNode
	case "heartbeat":
		return prefixed("cluster=", clusters)
	}
	return combine(ofNode, words("online=yes", "online=no"))
}

// prefixed puts a text in front of each completion.
func prefixed(prefix string, from source) source {
	return func(inv inventory) []cobra.Completion {
		var all []cobra.Completion
		for _, c := range from(inv) {
			all = append(all, prefix+c)
		}
		return all
	}
}

// classicLetterWords are the options that go with an operation.
func classicLetterWords(operation string) source {
	every := []cobra.Completion{"-n\tobject", "-t\ttype of the object", "-a\tattribute"}
	switch operation {
	case "C":
		return words(append(every, "-i\tin the kernel too")...)
	case "D":
		return words(append(every, "-u\tfrom the kernel too")...)
	case "I":
		return words(append(every, "-o\tone line an object", "-z\tstanzas")...)
	case "H":
		return words(every...)
	}
	return words("-C\tcreate", "-D\tdelete", "-I\tshow", "-H\tchange", "-h\tusage", "-V\tversion",
		"--config\tcluster configuration file", "--root\tprefix of every path", "--local-node\tnode that this host is",
		"--help\tthe verbs")
}

// o2cb completes the program of that name.
func (t *typed) o2cb() source {
	options, operands, _ := getopt.Parse(t.words, "+hvV", map[string]bool{
		"config-file": true, "help": false, "verbose": false, "version": false, "root": true, "local-node": true,
	})
	for _, o := range options {
		switch o.Name {
		case "config-file":
			t.Config = o.Value
		case "root":
			t.Root = o.Value
		}
	}
	switch {
	case len(operands) == 0 && (t.before() == "--config-file" || t.before() == "--root"):
		return nil // a file, which the shell completes
	case len(operands) == 0 && t.before() == "--local-node":
		return nodes
	case len(operands) == 0:
		return o2cbWords
	}
	return t.o2cbArguments(operands[0], operands[1:])
}

// o2cbWords are the verbs of o2cb and the options before them.
func o2cbWords(inventory) []cobra.Completion {
	var list []cobra.Completion
	for _, v := range legacy.Commands() {
		list = append(list, cobra.CompletionWithDesc(v.Name, v.Help))
	}
	return append(list, "--config-file=\tcluster configuration file", "--help\tusage",
		"--verbose\tprint each step", "--version")
}

// o2cbArguments completes the words after a verb of o2cb.
func (t *typed) o2cbArguments(verb string, args []string) source {
	if strings.HasPrefix(t.last, "-") {
		switch verb {
		case "add-node":
			return words("--ip\taddress", "--port\tTCP port", "--number\tnode number")
		case "list-cluster", "list-nodes", "list-heartbeats":
			return words("--oneline\tone line an object")
		}
		return words()
	}
	_, operands, wrong := getopt.Parse(args, "", map[string]bool{
		"ip":      true,
		"port":    true,
		"number":  true,
		"oneline": false,
	})
	switch {
	case wrong != nil, verb == "add-cluster", verb == "list-clusters":
		return words() // the value of an option, or a new name
	case len(operands) == 0:
		return clusters
	case len(operands) > 1:
		return words()
	}
	switch verb {
	case "remove-node":
		return inCluster(operands[0], nodes)
	case "add-heartbeat":
		return devices
	case "remove-heartbeat":
		return combine(inCluster(operands[0], regions), devices)
	case "heartbeat-mode":
		return words("local", "global")
	}
	return words()
}

// heartbeatControl completes ocfs2_hb_ctl.
func (t *typed) heartbeatControl() source {
	switch t.before() {
	case "-d":
		return devices
	case "-u":
		return regions
	case "-n":
		return words("0", "1", "2", "3", "4", "5", "6", "7")
	}
	return words("-S\tadd a user", "-K\tremove a user", "-I\tcount the users", "-P\tset the priority of the thread",
		"-d\tdevice", "-u\tUUID", "-n\tpriority", "-h\tusage", "ocfs2\tthe service of a mount")
}
