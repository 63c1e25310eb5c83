// SPDX-License-Identifier: Apache-2.0

// Package complete implements the shell's Tab completion. cobra completes the verbs of o2cb_ctl. This package
// completes the other programs itself, including those with the command lines of the C programs of
// ocfs2-tools. It reads files and the kernel, never a disk, and takes a second at most.
//
// A source is a function that returns the candidates for a word. A form is a line of a program's usage, such
// as "clinit move GROUP [NODE]".
package complete

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/clform"
	clinitcmd "github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/clnbd"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/hanfs"
)

// otherNames are the names besides o2cb_ctl under which the program is installed.
const otherNames = "o2cb ocfs2_hb_ctl o2hbmonitor clinit clstat clform clhalt clbuild clnbd hanfs"

// New makes the verb completion, which prints the script of a shell.
func New(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish",
		Short: "Print the script that completes commands in a shell",
		Long: `completion prints a script for your shell. Tab then completes verbs, options, clusters,
nodes, regions and devices, also for the other programs: o2cb, clinit, clstat, clnbd
and so on, with their groups, levels and disks. The packages and "make install" install
the script for you.

Exit status:
  0  the script was printed
  1  no such shell`,
		Example: `  . <(o2cb_ctl completion bash)  # this bash, with the package bash-completion
  o2cb_ctl completion bash > /etc/bash_completion.d/o2cb_ctl
  o2cb_ctl completion zsh > /usr/local/share/zsh/site-functions/_o2cb_ctl
  o2cb_ctl completion fish > ~/.config/fish/completions/o2cb_ctl.fish`,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []cobra.Completion{"bash", "zsh", "fish"},
		RunE: func(cmd *cobra.Command, args []string) error {
			return printCompletion(env.Std.Out, cmd.Root(), args[0])
		},
	}
}

// printCompletion prints cobra's script for a shell, with the lines that register it for otherNames too. The
// script calls the program by the name that was typed.
func printCompletion(w io.Writer, root *cobra.Command, shell string) error {
	var script bytes.Buffer
	var err error
	switch shell {
	case "bash":
		err = root.GenBashCompletionV2(&script, true)
		fmt.Fprintf(&script, "complete -o default -F __start_o2cb_ctl %s\n", otherNames)
	case "zsh":
		// The first line tells compinit which commands the file is for.
		fmt.Fprintf(&script, "#compdef o2cb_ctl %[1]s\ncompdef _o2cb_ctl %[1]s\n", otherNames)
		err = root.GenZshCompletion(&script)
	default:
		err = root.GenFishCompletion(&script, true)
		for name := range strings.FieldsSeq(otherNames) {
			fmt.Fprintf(&script, "complete -c %s -e\n", name)
			fmt.Fprintf(&script, "complete -c %s -n '__o2cb_ctl_clear_perform_completion_once_result'\n", name)
			fmt.Fprintf(&script, "complete -c %s -n __o2cb_ctl_prepare_completions -f -a '$__o2cb_ctl_comp_results'\n", name)
		}
	}
	if err != nil {
		return fmt.Errorf("completion for %s: %w", shell, err)
	}
	_, err = w.Write(script.Bytes())
	return err
}

// completesArguments says how the arguments of a verb are completed.
type completesArguments struct {
	sources []source // one for each argument
	more    bool     // the last source also completes all further arguments
	files   bool     // further arguments are files
}

// verbArguments returns the completion of each verb's arguments, by the verb's path below the root. The
// arguments of other verbs are not completed.
func verbArguments() map[string]completesArguments {
	one := func(s source) completesArguments { return completesArguments{sources: []source{s}} }
	file := completesArguments{files: true}
	return map[string]completesArguments{
		"check":           file,
		"fmt":             file,
		"import":          file,
		"export":          one(clusters),
		"plan":            one(clusters),
		"apply":           one(clusters),
		"online":          one(clusters),
		"offline":         one(clusters),
		"heartbeat start": one(combine(devices, regions)),
		"heartbeat stop":  one(runningRegions),
		"why":             one(nodes),
		"volume":          {sources: []source{devices}, more: true},
		"lock":            {sources: []source{lockDomains, lockResources}, files: true},
		"locks":           one(lockDomains),
		"lock-bench":      one(lockDomains),
	}
}

// Add tells cobra how the arguments and options of all verbs are completed.
func Add(root *cobra.Command, env *front.Env) {
	arguments := verbArguments()
	Visit(root, func(cmd *cobra.Command) {
		if len(cmd.ValidArgs) == 0 && !cmd.HasSubCommands() {
			cmd.ValidArgsFunction = completeArguments(env, arguments[cli.VerbPath(cmd)])
		}
	})
	directories := func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return nil, cobra.ShellCompDirectiveFilterDirs
	}
	device := completeValue(env, devices)
	complete(root, "root", directories)
	complete(root, "local-node", completeValue(env, nodes))
	for path, flags := range map[string]map[string]cobra.CompletionFunc{
		"lock": {
			"mount":              directories,
			"single-node":        directories,
			"timeout":            cobra.NoFileCompletions,
			"wait":               cobra.NoFileCompletions,
			"conflict-exit-code": cobra.NoFileCompletions,
		},
		"lock-bench": {"mount": directories, "single-node": directories, "time": cobra.NoFileCompletions},
		"export":     {"format": completeValue(env, words("json", "toml"))},
		"configure": {
			"cluster": completeValue(env, clusters), "node": completeValue(env, nodes),
			"stack": completeValue(env, words("o2cb")), "fence-method": completeValue(env, words("reset", "panic")),
			"heartbeat-threshold": cobra.NoFileCompletions, "idle-timeout-ms": cobra.NoFileCompletions,
			"keepalive-delay-ms": cobra.NoFileCompletions, "reconnect-delay-ms": cobra.NoFileCompletions,
			"known-connections": cobra.NoFileCompletions, "if-declared-dead": completeValue(env, words("reset", "warn")),
			"fence-after": completeValue(env, words("3", "dry-run", "never")),
		},
		"fence": {"disk": device, "add-key": device, "remove-key": device, "reserve": device, "clear": device},
	} {
		if cmd, _, err := root.Find(strings.Fields(path)); err == nil && cmd != root {
			for flag, from := range flags {
				complete(cmd, flag, from)
			}
		}
	}
}

// complete registers the completion of an option's value, if the verb has the option.
func complete(cmd *cobra.Command, flag string, from cobra.CompletionFunc) {
	if cmd.Flag(flag) == nil {
		return
	}
	if err := cmd.RegisterFlagCompletionFunc(flag, from); err != nil {
		panic(err) // registered twice
	}
}

// Plain makes the descriptions of all flags plain text: cobra prints them as they are, with the
// backquotes that mark the name of a value.
func Plain(root *cobra.Command) {
	Visit(root, func(cmd *cobra.Command) {
		plain := func(f *pflag.Flag) { _, f.Usage = cli.OptionValue(f) }
		cmd.PersistentFlags().VisitAll(plain)
		cmd.Flags().VisitAll(plain)
	})
}

// Visit calls do for a command and all below it.
func Visit(cmd *cobra.Command, do func(*cobra.Command)) {
	do(cmd)
	for _, sub := range cmd.Commands() {
		Visit(sub, do)
	}
}

// completeArguments completes the arguments of a verb.
func completeArguments(env *front.Env, c completesArguments) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		at := len(args)
		if c.more {
			at = min(at, len(c.sources)-1)
		}
		switch {
		case at < len(c.sources):
			return completeValue(env, c.sources[at])(cmd, args, prefix)
		case c.files:
			return nil, cobra.ShellCompDirectiveDefault
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeValue completes one word from a source. If nothing matches and the word looks like a path, the
// shell completes files, because an image file can stand for a device.
func completeValue(env *front.Env, from source) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		inv := inventoryOf(cmd.Context(), env)
		inv.args = args
		list := startingWith(prefix, from(inv))
		if len(list) == 0 && strings.Contains(prefix, "/") {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return list, cobra.ShellCompDirectiveNoFileComp
	}
}

// startingWith returns the completions that begin with what was typed.
func startingWith(prefix string, list []cobra.Completion) []cobra.Completion {
	return slices.DeleteFunc(slices.Clone(list), func(c cobra.Completion) bool { return !strings.HasPrefix(c, prefix) })
}

// Programs returns all programs but o2cb_ctl and the C programs.
func Programs() []*cobra.Command {
	return slices.Concat(clinitcmd.Programs(), clform.Programs(), []*cobra.Command{clnbd.Program(), hanfs.Program()})
}

// programNamed returns the one of Programs that has this name.
func programNamed(name string) (*cobra.Command, bool) {
	for _, p := range Programs() {
		if p.Name() == name {
			return p, true
		}
	}
	return nil, false
}

// program completes the forms and flags of a program. It does not leave the flags to cobra, which
// offers nothing after a wrong flag, and prints the backquotes in their descriptions.
func (t *typed) program(p *cobra.Command) source {
	flags := p.Flags()
	// The previous word is a flag that takes a value.
	if f := flagNamed(flags, t.before()); f != nil && f.NoOptDefVal == "" {
		if cli.NamesPath(f) {
			return nil // a file, which the shell completes
		}
		return words()
	}
	if strings.HasPrefix(t.last, "-") {
		return words(flagWords(flags, t.last)...)
	}
	_ = flags.Parse(t.words) // completion ignores mistakes in the earlier words
	operands := flags.Args()
	// clinit also accepts a group or a level as its first word, but the list teaches the verbs.
	listsVerbs := p.Name() == clinitcmd.Clinit && len(operands) == 0 && t.last == ""
	var offers []source
	for _, form := range cli.Rows(p, cli.Forms) {
		for _, word := range following(strings.Fields(form[0])[1:], operands) {
			if listsVerbs && word == strings.ToUpper(word) { // a placeholder, such as GROUP
				continue
			}
			if word == "FILE" {
				t.files = true
				continue
			}
			offers = append(offers, operandSource(word, form[1], operands, flags))
		}
	}
	return combine(offers...)
}

// flagNamed returns the flag that a word names, or nil. A word that includes the flag's value names none.
func flagNamed(flags *pflag.FlagSet, word string) *pflag.Flag {
	if name, isLong := strings.CutPrefix(word, "--"); isLong {
		return flags.Lookup(name)
	}
	if letter := letterBefore(word); letter != "" {
		return flags.ShorthandLookup(letter)
	}
	return nil
}

// flagWords returns the flags with their descriptions. It includes the short forms if the user has typed a
// single dash.
func flagWords(flags *pflag.FlagSet, typed string) []cobra.Completion {
	var all []cobra.Completion
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		_, usage := cli.OptionValue(f)
		if f.Shorthand != "" && typed == "-" {
			all = append(all, cobra.CompletionWithDesc("-"+f.Shorthand, usage))
		}
		all = append(all, cobra.CompletionWithDesc("--"+f.Name, usage))
	})
	return all
}

// following returns the words of a form that can come after the operands that were typed. In a form, a word
// in capitals matches any operand, a|b matches either word, [WORD] is optional, and WORD... can be repeated.
// A flag ends the form.
func following(form, operands []string) []string {
	if len(form) == 0 || strings.HasPrefix(form[0], "-") {
		return nil
	}
	word, repeats := strings.CutSuffix(strings.Trim(form[0], "[]"), "...")
	var skipped []string // the result if an optional first word is left out
	if form[0][0] == '[' {
		skipped = following(form[1:], operands)
	}
	if len(operands) == 0 {
		return append([]string{word}, skipped...)
	}
	if word != strings.ToUpper(word) && !slices.Contains(strings.Split(word, "|"), operands[0]) {
		return skipped
	}
	rest := form[1:]
	if repeats {
		rest = form
	}
	return append(following(rest, operands[1:]), skipped...)
}
