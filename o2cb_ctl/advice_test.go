// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/complete"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/legacy"
)

// syntax is what can follow a program or one of its verbs.
type syntax struct {
	verbs    map[string]*syntax
	options  []string // with their dashes
	valued   []string // the options that take the next word
	operands bool     // a word that is no verb can be an operand
}

func (s *syntax) addFlags(flags *pflag.FlagSet) *syntax {
	flags.VisitAll(func(f *pflag.Flag) {
		names := []string{"--" + f.Name, "-" + f.Shorthand}
		s.options = append(s.options, names...)
		if f.NoOptDefVal == "" {
			s.valued = append(s.valued, names...)
		}
	})
	return s
}

// addVerbs adds verbs that have the options of s.
func (s *syntax) addVerbs(names ...string) *syntax {
	if s.verbs == nil {
		s.verbs = map[string]*syntax{}
	}
	for _, name := range names {
		s.verbs[name] = &syntax{options: s.options, valued: s.valued}
	}
	return s
}

func syntaxOf(cmd *cobra.Command) *syntax {
	cmd.InitDefaultHelpFlag()
	s := new(syntax).addFlags(cmd.LocalFlags()).addFlags(cmd.InheritedFlags())
	for _, arg := range cmd.ValidArgs {
		name, _, _ := strings.Cut(arg, "\t")
		s.addVerbs(name)
	}
	for _, sub := range cmd.Commands() {
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			s.addVerbs(name).verbs[name] = syntaxOf(sub)
		}
	}
	return s
}

var optionWord = regexp.MustCompile(`^(--[a-z][-a-z0-9]*|-[A-Za-z]\b)`)

// commandTree returns the syntax of each program, read from the program itself.
func commandTree(t *testing.T) map[string]*syntax {
	root := newRoot(&front.Env{})
	root.InitDefaultHelpCmd()
	tree := map[string]*syntax{"o2cb_ctl": syntaxOf(root)}
	for _, p := range complete.Programs() {
		s := new(syntax).addFlags(p.Flags())
		for _, form := range cli.Rows(p, cli.Forms) {
			if words := strings.Fields(form[0]); len(words) > 1 && words[1] != strings.ToLower(words[1]) {
				s.operands = true
			}
		}
		if verbs := cli.FormVerbs(p); len(verbs) > 0 {
			s.addVerbs(verbs...)
		}
		tree[p.Name()] = s
	}
	tree["o2cb"] = &syntax{options: []string{"--help", "--version", "--config-file"}}
	for _, c := range legacy.Commands() {
		tree["o2cb"].addVerbs(c.Name).verbs[c.Name].options = regexp.MustCompile(`--[a-z]+`).FindAllString(c.Usage, -1)
	}
	script, err := os.ReadFile("../init/sysv/o2cb")
	if err != nil {
		t.Fatal(err)
	}
	actions := regexp.MustCompile(`Usage: \$0 \{(.*)\}`).FindSubmatch(script)[1]
	tree["service o2cb"] = new(syntax).addVerbs(strings.Split(string(actions), "|")...)
	tree["init.d/o2cb"] = tree["service o2cb"]
	return tree
}

var (
	// mention is a program's name, and what follows it up to the end of the clause.
	mention   = regexp.MustCompile(`(?:^|[ \t\n("'` + "`" + `=]|bin/|/etc/)(service o2cb|init\.d/o2cb|o2cb_ctl|o2cb|clinit|clstat|clform|clhalt|clbuild|clnbd|hanfs) `)
	clauseEnd = regexp.MustCompile(`[;,()"'` + "`" + `\n|&>#]|[.:](\s|$)|  | -- `)
	// introduction announces a command line. Without one, "clinit runs …" can be a sentence.
	introduction = regexp.MustCompile(`(\b(type|run|try|see|next|fix):? |bin/|exec |` + "`" + `)$`)
	verbWord     = regexp.MustCompile(`^[a-z][-a-z0-9]*$`)
	// sentenceWord follows a program's name in a sentence, where a command could stand.
	sentenceWord = regexp.MustCompile(`^([a-z]+(s|ed|ly)|and|or|by|for|from|in|of|on|to|with|without|as|at|that|which|then|always|never|` +
		`can|cannot|could|may|must|will|would|did|had|gave|ran|read|itself|too|also|here|there|again|now|still|only|not|no)$`)
	// childName is an internal name under which the program starts itself.
	childName = regexp.MustCompile(`^o2cb_ctl [a-z]+(-[a-z]+)+$`)
	// loneOption is an option that a message names without its program.
	loneOption = regexp.MustCompile(`(?:\b(?:[Ww]ith|[Ww]ithout|add|give|use|or|and|needs|by|is|as|name|try) |[;,.] |\()(--[a-z][-a-z0-9]*)`)
)

// notCommands are the other texts that look like a command or an option of ours.
var notCommands = []string{"clnbd reservation", "clnbd authority", "o2cb --divert", "o2cb ocfs2",
	"--allow", "--group", "--reservation-file", "--tls", // of a line in clnbd.conf
	"--interval", "--name", "--start-timeout", // of an agent's line in cltab
	"--start-period", // of a check in cltab
	"--security-opt", // of podman
}

// wrongAdvice returns what a text names that does not exist, and how many commands it has checked.
func wrongAdvice(tree map[string]*syntax, text string) (wrong []string, checked int) {
	for _, at := range mention.FindAllStringSubmatchIndex(text, -1) {
		program, rest := text[at[2]:at[3]], text[at[1]:]
		if end := clauseEnd.FindStringIndex(rest); end != nil {
			rest = rest[:end[0]]
		}
		words := strings.Fields(rest)
		if next := slices.IndexFunc(words, func(w string) bool { return tree[w] != nil && w != "hanfs" }); next >= 0 {
			words = words[:next]
		}
		if len(words) == 0 {
			continue
		}
		if slices.Contains(notCommands, program+" "+words[0]) || childName.MatchString(text) {
			continue
		}
		checked++
		announced := introduction.MatchString(text[:at[2]])
		// o2cb is also the name of the stack, and the daemons' names stand before many nouns.
		before := strings.TrimRight(text[:at[2]], " ")
		likely := strings.HasSuffix(program, "o2cb") && program != "o2cb" || program == "o2cb_ctl" || before == "" || strings.ContainsAny(before[len(before)-1:], ":;(\"\n")
		if !announced && tree[program].verbs[words[0]] == nil && words[0][0] != '-' && !tree[program].operands && (!likely || sentenceWord.MatchString(words[0])) {
			continue
		}
		if problem := tree[program].check(program, words); problem != "" {
			wrong = append(wrong, fmt.Sprintf("%s %s: %s", program, rest, problem))
		}
	}
	for _, m := range loneOption.FindAllStringSubmatch(text, -1) {
		checked++
		if !slices.Contains(notCommands, m[1]) && !slices.ContainsFunc(slices.Collect(maps.Values(tree)), func(s *syntax) bool { return s.has(m[1]) }) {
			wrong = append(wrong, "no program has the option "+m[1])
		}
	}
	return wrong, checked
}

// has reports whether s or one of its verbs has an option.
func (s *syntax) has(option string) bool {
	for _, verb := range s.verbs {
		if verb.has(option) {
			return true
		}
	}
	return slices.Contains(s.options, option)
}

// check follows the words through the verbs, and returns the first verb or option that does not exist.
func (s *syntax) check(program string, words []string) string {
	classic := program == "o2cb_ctl" && legacy.IsHistorical(words)
	verbs := s.verbs
	for i := 0; i < len(words); i++ {
		word := strings.Trim(words[i], "[]")
		option := optionWord.FindString(word)
		switch {
		case option != "" && classic && len(option) == 2:
			if !strings.Contains(legacy.ClassicLetters, option[1:]) {
				return "no option " + option
			}
			verbs = nil
		case option != "":
			if !slices.Contains(s.options, option) {
				return "no option " + option
			}
			if word == option && slices.Contains(s.valued, option) {
				i++
			}
		case verbs[word] != nil:
			s = verbs[word]
			verbs = s.verbs
		case i > 0 && sentenceWord.MatchString(word), strings.Contains(word, "%") && len(verbs) > 0 && !s.operands:
			return "" // a sentence, or a verb that is known only at run time
		case len(verbs) > 0 && !s.operands && verbWord.MatchString(word):
			return "no command " + word
		default:
			verbs = nil
		}
	}
	return ""
}

// TestAdviceExists checks each command and option that a message names against the programs.
func TestAdviceExists(t *testing.T) {
	tree, total := commandTree(t), 0
	for _, m := range messages(t) {
		wrong, checked := wrongAdvice(tree, m.text)
		total += checked
		for _, problem := range wrong {
			t.Errorf("%s: %s (if that is a sentence, add it to notCommands in advice_test.go)", m.where, problem)
		}
	}
	t.Logf("%d mentions", total)
	if total < 300 {
		t.Errorf("only %d mentions were found", total)
	}
}

// TestWrongAdviceIsFound shows that the check can fail.
func TestWrongAdviceIsFound(t *testing.T) {
	tree := commandTree(t)
	for _, text := range []string{
		"type: o2cb_ctl onlyne", "o2cb_ctl status --jsn shows it", "(o2cb_ctl heartbeat begin %s)", "o2cb_ctl service begin", "o2cb_ctl -Q",
		"type: o2cb online web", "o2cb add-node --address %s", "type: service o2cb begin", "/etc/init.d/o2cb begin",
		"type: clnbd connect %s", "clinit %s stop --force", "see clstat --reason", "type: hanfs move %s", "give it with --adress",
	} {
		if wrong, _ := wrongAdvice(tree, text); len(wrong) != 1 {
			t.Errorf("%q: %q", text, wrong)
		}
	}
}
