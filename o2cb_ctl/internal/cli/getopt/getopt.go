// SPDX-License-Identifier: Apache-2.0

// Package getopt parses options like getopt_long(3), for the commands that replace the C programs.
// Our own verbs use pflag.
package getopt

import (
	"fmt"
	"slices"
	"strings"
)

// Option is one option of a command line. Its name is a letter, or the full name of a long option
// without the dashes.
type Option struct{ Name, Value string }

// Parse splits a command line as getopt_long(3) does. In letters, a colon follows each option that
// takes an argument, and a leading plus sign ends the options at the first operand. long maps each
// long option to whether it takes an argument. On an error, Parse also returns the options before
// it.
//
// Package pflag differs in ways that would break scripts: it reads "-n=web" as the value "web", and
// does not accept abbreviated long options.
func Parse(args []string, letters string, long map[string]bool) (options []Option, operands []string, err error) {
	letters, stopAtOperand := strings.CutPrefix(letters, "+")
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		var found []Option
		switch {
		case arg == "--":
			return options, append(operands, args...), nil
		case len(arg) < 2 || arg[0] != '-':
			operands = append(operands, arg)
			if stopAtOperand {
				return options, append(operands, args...), nil
			}
			continue
		case arg[1] == '-':
			found, args, err = longOption(arg[2:], args, long)
		default:
			found, args, err = shortOptions(arg[1:], args, letters)
		}
		options = append(options, found...)
		if err != nil {
			return options, operands, err
		}
	}
	return options, operands, nil
}

// shortOptions parses a group of short options, such as "Ci" of -Ci. args are the words after it. It returns those
// that it has not consumed as an option's value.
func shortOptions(bundle string, args []string, letters string) ([]Option, []string, error) {
	var options []Option
	for i := range len(bundle) {
		letter := bundle[i : i+1]
		at := strings.Index(letters, letter)
		if at < 0 || letter == ":" {
			return options, args, fmt.Errorf("invalid option: '-%s'", letter)
		}
		if !strings.HasPrefix(letters[at+1:], ":") {
			options = append(options, Option{Name: letter})
			continue
		}
		if value := bundle[i+1:]; value != "" {
			return append(options, Option{letter, value}), args, nil
		}
		if len(args) == 0 {
			return options, args, fmt.Errorf("option '-%s' requires an argument", letter)
		}
		return append(options, Option{letter, args[0]}), args[1:], nil
	}
	return options, args, nil
}

// longOption parses a long option without its dashes. The name may be abbreviated. Like shortOptions, it returns
// the remaining args.
func longOption(text string, args []string, long map[string]bool) ([]Option, []string, error) {
	prefix, value, hasValue := strings.Cut(text, "=")
	name, err := expand(prefix, long)
	switch {
	case err != nil:
		return nil, args, err
	case !long[name] && hasValue:
		return nil, args, fmt.Errorf("option '--%s' takes no argument", name)
	case !long[name] || hasValue:
		return []Option{{name, value}}, args, nil
	case len(args) == 0:
		return nil, args, fmt.Errorf("option '--%s' requires an argument", name)
	}
	return []Option{{name, args[0]}}, args[1:], nil
}

// expand returns the long option that a prefix stands for.
func expand(prefix string, long map[string]bool) (string, error) {
	var matching []string
	for name := range long {
		if name == prefix {
			return name, nil
		}
		if strings.HasPrefix(name, prefix) {
			matching = append(matching, name)
		}
	}
	slices.Sort(matching)
	switch len(matching) {
	case 0:
		return "", fmt.Errorf("invalid option: '--%s'", prefix)
	case 1:
		return matching[0], nil
	}
	return "", fmt.Errorf("option '--%s' is ambiguous: %s", prefix, strings.Join(matching, ", "))
}
