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

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// This file explains a wrong command line: what is wrong, and what the user has probably meant.

// WrapUsageErrors makes c and all its subcommands report wrong flags and arguments as a [UsageError] that shows the
// correct form.
func WrapUsageErrors(c *cobra.Command) {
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
		WrapUsageErrors(child)
	}
}

// checkFirst refuses a first argument that is not in the verb's ValidArgs. A verb without that list accepts any.
func checkFirst(cmd *cobra.Command, args []string) error {
	var known []string
	for _, each := range cmd.ValidArgs {
		word, _, _ := strings.Cut(each, "\t") // a description may follow the tab
		known = append(known, word)
	}
	if len(known) == 0 || len(args) == 0 || slices.Contains(known, args[0]) {
		return nil
	}
	return fmt.Errorf("%s does not know %q; %s", cmd.Name(), args[0], Meant(cmd.CommandPath(), args, known))
}

// Meant returns advice for a command line whose first word is not one of known. It suggests a word with a similar
// spelling, or else moves a known word to the front. If neither is possible, it lists the known words.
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
	// cmd.Use has the verb, followed by the names of its arguments and perhaps by flags.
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

// withValue helps a user who has typed "--flag word" where the flag needs "--flag=word", because its value is
// optional. It returns the corrected forms, or nil if word is neither a number nor a truth value.
//
// The parser does not record which flag came before word. So withValue returns all given flags that could have, if
// they have a type of their own. Otherwise it returns one plain boolean flag.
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
			// The flag's value is not optional, or cannot be a number.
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

// VerbPath returns the words that select a verb after the program's name, such as "node add".
func VerbPath(cmd *cobra.Command) string {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	return path
}

// OneVerb checks the arguments of a command that only groups other verbs, and always fails. Without it, cobra would
// print the help and exit with success.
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

// formsUsage returns the part of the help that follows the description, for a program without subcommands.
func formsUsage(cmd *cobra.Command) string {
	return "Usage:\n" + Table(Rows(cmd, Forms)) + "\nFlags:\n" + Options(cmd.Flags()) +
		"\nExit status:\n" + Table(Rows(cmd, Statuses)) + "\nManual: man " + cmd.Name() + "\n"
}
