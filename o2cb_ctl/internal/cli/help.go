// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// setHelp gives a command and its subcommands the help that the programs of this binary share.
func setHelp(root *cobra.Command) {
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		usage := verbUsage
		if cmd.Annotations[Forms] != "" {
			usage = formsUsage
		}
		_, err := fmt.Fprint(cmd.OutOrStdout(), usage(cmd))
		return err
	})
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		about := cmp.Or(cmd.Long, cmd.Short)
		fmt.Fprint(cmd.OutOrStdout(), reflow(about)+"\n"+cmd.UsageString())
	})
}

// reflow wraps the paragraphs of a text at [Columns]. Indented lines stay as they are.
func reflow(text string) string {
	var b strings.Builder
	paragraph := ""
	end := func() {
		if paragraph != "" {
			b.WriteString(strings.Join(wrap(paragraph, Columns), "\n") + "\n")
		}
		paragraph = ""
	}
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		if line == "" || line[0] == ' ' {
			end()
			b.WriteString(line + "\n")
			continue
		}
		paragraph += line + " "
	}
	end()
	return b.String()
}

// verbUsage returns the part of a verb's help that follows its description.
func verbUsage(cmd *cobra.Command) string {
	var b strings.Builder
	b.WriteString("Usage:\n")
	if cmd.Runnable() && !cmd.HasAvailableSubCommands() {
		name, operands, _ := strings.Cut(cmd.Use, " ")
		fmt.Fprintf(&b, "  %s\n", strings.TrimSpace(cmd.Parent().CommandPath()+" "+name+" [FLAGS] "+operands))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND [FLAGS]\n", cmd.CommandPath())
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", strings.TrimRight(cmd.Example, "\n"))
	}
	// Collect the subcommands by the ID of their group. The empty ID has those without a group.
	listed := map[string][][2]string{}
	width := 0
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			listed[sub.GroupID] = append(listed[sub.GroupID], [2]string{sub.Name(), sub.Short})
			width = max(width, len(sub.Name()))
		}
	}
	for _, group := range cmd.Groups() {
		fmt.Fprintf(&b, "\n%s\n%s", group.Title, columns(listed[group.ID], width))
	}
	// A command with groups lists only the subcommands that are in one.
	if len(cmd.Groups()) == 0 && len(listed[""]) > 0 {
		b.WriteString("\nCommands:\n" + columns(listed[""], width))
	}
	if cmd.HasAvailableLocalFlags() {
		b.WriteString("\nFlags:\n" + Options(cmd.LocalFlags()))
	}
	if cmd.HasAvailableInheritedFlags() {
		b.WriteString("\nGlobal flags:\n" + Options(cmd.InheritedFlags()))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nHelp for a command: %s COMMAND --help\n", cmd.CommandPath())
	}
	return b.String()
}

// Columns is the maximum width of a help text, which is the default width of a terminal.
const Columns = 80

// Options returns the lines that explain flags.
func Options(flags *pflag.FlagSet) string {
	var rows [][2]string
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name := "    --" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", --" + f.Name
		}
		value, usage := OptionValue(f)
		switch {
		case value == "":
			// A switch takes no value.
		case f.NoOptDefVal != "": // the value is optional
			name += "[=" + value + "]"
		default:
			name += " " + value
		}
		if f.DefValue != "" && f.NoOptDefVal == "" && !zeroDefaults[f.DefValue] {
			usage += "; default: " + f.DefValue
		}
		if f.Name == "help" && f.Annotations[cobra.FlagSetByCobraAnnotation] != nil {
			usage = "print this help"
		}
		rows = append(rows, [2]string{name, usage})
	})
	return Table(rows)
}

// zeroDefaults are the default values that the help does not mention.
var zeroDefaults = map[string]bool{"0": true, "0s": true, "[]": true, "false": true}

// OptionValue splits the usage text of a flag into the placeholder for its value and its description. The
// placeholder is the word in backquotes, converted to capitals. That word stays in the description, unless it was
// already written in capitals:
//
// The text "cluster configuration `file`" gives FILE and "cluster configuration file". Without backquotes the
// placeholder is VALUE, or "" for a switch.
func OptionValue(f *pflag.Flag) (value, usage string) {
	before, rest, _ := strings.Cut(f.Usage, "`")
	name, after, quoted := strings.Cut(rest, "`")
	switch {
	case quoted && name == strings.ToUpper(name):
		return name, strings.TrimSpace(before + after)
	case quoted:
		return strings.ToUpper(name), before + name + after
	}
	if kind := f.Value.Type(); kind != "bool" && kind != "boolfunc" {
		return "VALUE", f.Usage
	}
	return "", f.Usage
}

// widestName is the maximum width of the first column of a table. A longer name gets its own line.
const widestName = 32

// Table returns rows of a name and what it means, in two columns that fit into [Columns].
func Table(rows [][2]string) string { return columns(rows, 0) }

// columns is [Table] with a first column of at least width.
func columns(rows [][2]string, width int) string {
	const indent, gap = 2, 2
	for _, row := range rows {
		if n := utf8.RuneCountInString(row[0]); n <= widestName {
			width = max(width, n)
		}
	}
	start := indent + width + gap
	var b strings.Builder
	for _, row := range rows {
		name := row[0]
		fill := start - indent - utf8.RuneCountInString(name)
		if fill < gap { // too long for its column
			fmt.Fprintf(&b, "  %s\n", name)
			name, fill = "", start-indent
		}
		lines := wrap(row[1], Columns-start)
		fmt.Fprintln(&b, strings.TrimRight("  "+name+strings.Repeat(" ", fill)+lines[0], " "))
		for _, line := range lines[1:] {
			fmt.Fprintln(&b, strings.Repeat(" ", start)+line)
		}
	}
	return b.String()
}

// wrap breaks a text into lines of at most width columns.
func wrap(text string, width int) []string {
	lines := []string{""}
	for word := range strings.FieldsSeq(text) {
		last := &lines[len(lines)-1]
		switch {
		case *last == "":
			*last = word
		case utf8.RuneCountInString(*last)+1+utf8.RuneCountInString(word) <= width:
			*last += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return lines
}

// explainOption makes an error of pflag a [UsageError] that names the flag that was probably
// meant, or says where the flags are listed.
func explainOption(flags *pflag.FlagSet, program string, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		name := unknown.GetSpecifiedName()
		var known []string
		flags.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				known = append(known, f.Name)
			}
		})
		if near := textfile.Nearest(name, known); near != "" && len(name) > 1 {
			return Instead(err, "did you mean --"+near+"?")
		}
	}
	return Instead(err, seeHelp(program))
}

// seeHelp returns the advice to read the help of a program.
func seeHelp(program string) string { return "see " + program + " --help" }

// PathOptions returns the flags that were given and name a file or a directory, each with a space before it.
func PathOptions(flags *pflag.FlagSet) (options string) {
	flags.Visit(func(f *pflag.Flag) {
		if NamesPath(f) {
			options += fmt.Sprintf(" --%s=%s", f.Name, f.Value)
		}
	})
	return options
}

// NamesPath reports whether the value of a flag is a file or a directory.
func NamesPath(f *pflag.Flag) bool {
	value, _ := OptionValue(f)
	return value == "FILE" || value == "PATH" || value == "DIR"
}
