// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// MarkUsage makes the errors of all command lines usage errors that show the right form.
func MarkUsage(c *cobra.Command) {
	c.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if errors.Is(err, pflag.ErrHelp) {
			return err
		}
		return explainOption(cmd.Flags(), cmd.CommandPath(), err)
	})
	if check := c.Args; check != nil {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if err := checkFirst(cmd, args); err != nil {
				return BadUsage(err)
			}
			err := check(cmd, args)
			if err != nil && !IsUsage(err) { // cobra's own checks count the arguments
				err = BadUsage(fmt.Errorf("%s; %s", miscounted(cmd, args), RightForm(cmd)))
			}
			return err
		}
	}
	for _, child := range c.Commands() {
		MarkUsage(child)
	}
}

// checkFirst refuses a first argument that the verb does not know, where it knows all.
func checkFirst(cmd *cobra.Command, args []string) error {
	var known []string
	for _, each := range cmd.ValidArgs {
		word, _, _ := strings.Cut(each, "\t") // its description
		known = append(known, word)
	}
	if len(known) == 0 || len(args) == 0 || slices.Contains(known, args[0]) {
		return nil
	}
	return fmt.Errorf("%s does not know %q; %s", cmd.Name(), args[0], Meant(cmd.CommandPath(), args, known))
}

// Meant says what was probably meant by words of which the first should be a known one:
// a word that is spelt alike, or the same words in another order.
func Meant(command string, words, known []string) string {
	if near := textfile.Nearest(words[0], known); near != "" {
		return fmt.Sprintf("did you mean %s %s?", command, strings.Join(append([]string{near}, words[1:]...), " "))
	}
	for i, word := range words {
		if slices.Contains(known, word) {
			rest := slices.Concat(words[:i], words[i+1:])
			return fmt.Sprintf("did you mean %s %s?", command, strings.Join(append([]string{word}, rest...), " "))
		}
	}
	return "one of " + strings.Join(known, ", ")
}

// CanSuggest reports whether Meant finds a likely command. Otherwise it lists the known words.
func CanSuggest(words, known []string) bool {
	isKnownWord := func(word string) bool { return slices.Contains(known, word) }
	return textfile.Nearest(words[0], known) != "" || slices.ContainsFunc(words, isKnownWord)
}

// miscounted names the argument that is missing, or the first one too many.
func miscounted(cmd *cobra.Command, args []string) string {
	form := strings.Fields(cmd.Use)[1:]
	names := slices.DeleteFunc(slices.Clone(form), func(word string) bool {
		return strings.HasPrefix(word, "-") || word == "|"
	})
	switch {
	case len(args) < len(names):
		return fmt.Sprintf("%s: %s is missing", VerbPath(cmd), names[len(args)])
	case len(names) > 0 && len(args) > len(names):
		return fmt.Sprintf("%s: unexpected argument %q", VerbPath(cmd), args[len(names)])
	}
	text := fmt.Sprintf("%s takes no argument %q", VerbPath(cmd), args[0])
	if forms := withValue(cmd, args[0]); forms != nil {
		text += " (write " + strings.Join(forms, " or ") + ")"
	}
	return text
}

// withValue returns --flag=word for the given flags whose optional value word may be. The parser does not keep
// their positions, so it returns all settings, which have a type of their own, or else one plain switch.
func withValue(cmd *cobra.Command, word string) []string {
	word = strings.ToLower(word)
	isNumber := strings.IndexFunc(word, unicode.IsDigit) == 0
	if !isNumber && !slices.Contains([]string{"true", "false", "yes", "no"}, word) {
		return nil
	}
	value := strings.NewReplacer("yes", "true", "no", "false").Replace(word)
	var settings, switches []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch form := "--" + f.Name + "=" + value; {
		case f.NoOptDefVal == "", isNumber && strings.HasPrefix(f.Value.Type(), "bool"):
		case f.Value.Type() == "bool":
			switches = append(switches, form)
		default:
			settings = append(settings, form)
		}
	})
	if settings == nil && switches != nil {
		return switches[:1]
	}
	return settings
}

// RightForm returns the usage of a verb and the first example that shows it, if there is
// one with arguments.
func RightForm(cmd *cobra.Command) string {
	usage := "usage: " + strings.TrimSuffix(cmd.UseLine(), " [flags]")
	for line := range strings.Lines(cmd.Example) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "  #")
		if strings.HasPrefix(line, cmd.CommandPath()+" ") {
			return usage + "; for example: " + strings.TrimSpace(line)
		}
	}
	return usage
}

// VerbPath is what is typed behind the program's name for a verb.
func VerbPath(cmd *cobra.Command) string {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	return path
}

// OneVerb is the check of a command that does nothing by itself: without it cobra prints
// the help and calls that success.
func OneVerb(cmd *cobra.Command, args []string) error {
	var known []string
	for _, verb := range cmd.Commands() {
		known = append(known, verb.Name())
	}
	if len(args) == 0 {
		return BadUsage(fmt.Errorf("%s wants one of %s; see %s --help",
			cmd.Name(), strings.Join(known, ", "), cmd.CommandPath()))
	}
	return BadUsage(errors.New(cmd.Name() + " does not know " + fmt.Sprintf("%q; ", args[0]) + Meant(cmd.CommandPath(), args, known)))
}

// Annotations of a program without subcommands. Each is a table with two columns, which two or more spaces separate.
const (
	// Forms lists the ways to call the program, for its help and its completion. Words in capitals are operands, and
	// all others are typed as they are. "[X]" is optional, "X..." can be repeated, and "a|b" is one of the two.
	Forms = "forms"
	// Statuses lists the exit statuses and their meanings.
	Statuses = "statuses"
)

// Rows returns the table in an annotation of cmd.
func Rows(cmd *cobra.Command, annotation string) (rows [][2]string) {
	for line := range strings.Lines(strings.TrimSpace(cmd.Annotations[annotation])) {
		name, meaning, _ := strings.Cut(strings.TrimSpace(line), "  ")
		rows = append(rows, [2]string{name, strings.TrimSpace(meaning)})
	}
	return rows
}

// FormVerbs returns the verbs with which the forms of a program begin.
func FormVerbs(cmd *cobra.Command) (verbs []string) {
	for _, form := range Rows(cmd, Forms) {
		if words := strings.Fields(form[0]); len(words) > 1 && unicode.IsLower(rune(words[1][0])) {
			verbs = append(verbs, strings.Split(words[1], "|")...)
		}
	}
	return verbs
}

// UnknownVerb returns the error for operands that do not begin with one of [FormVerbs].
func UnknownVerb(cmd *cobra.Command, words []string) error {
	err := fmt.Errorf("unknown command %q", words[0])
	if near := textfile.Nearest(words[0], FormVerbs(cmd)); near != "" {
		return Instead(err, "did you mean "+strings.Join(append([]string{cmd.Name(), near}, words[1:]...), " ")+"?")
	}
	return BadUsage(err)
}

// formsUsage is the help of a program without subcommands, below its description.
func formsUsage(cmd *cobra.Command) string {
	return "Usage:\n" + Table(Rows(cmd, Forms)) + "\nFlags:\n" + Options(cmd.Flags()) +
		"\nExit status:\n" + Table(Rows(cmd, Statuses)) + "\nManual: man " + cmd.Name() + "\n"
}
