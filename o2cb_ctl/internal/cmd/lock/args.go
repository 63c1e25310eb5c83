// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file finds where the command begins on the command line of the verb lock.

// SeparateCommand returns the arguments of o2cb_ctl with "--" in front of the command that is to run under a
// lock, unless the user has typed it. As with flock(1), options after the command's name then belong to the
// command.
func SeparateCommand(root *cobra.Command, args []string) []string {
	verb, _, err := root.Find(args)
	if err != nil || verb.Name() != lockVerb {
		return args
	}
	const command = 3 // the command follows three operands: the verb, the domain and the resource
	operands := 0     // the operands so far
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			return args
		case len(arg) > 1 && arg[0] == '-':
			if wantsValue(verb, arg) {
				i++
			}
		case operands == command:
			return slices.Insert(slices.Clone(args), i, "--")
		default:
			operands++
		}
	}
	return args
}

// wantsValue reports whether the value of an option is the next argument.
func wantsValue(verb *cobra.Command, arg string) bool {
	if name, long := strings.CutPrefix(arg, "--"); long {
		return !strings.Contains(name, "=") && takesValue(verb.Flag(name))
	}
	for i := 1; i < len(arg); i++ { // by bytes: ShorthandLookup panics at a longer name
		if takesValue(verb.Flags().ShorthandLookup(arg[i : i+1])) {
			return i == len(arg)-1 // else the rest is the value
		}
	}
	return false
}

func takesValue(flag *pflag.Flag) bool { return flag != nil && flag.NoOptDefVal == "" }
