// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// searches are the functions of package strings that look for their second argument.
var searches = []string{"Contains", "HasPrefix", "HasSuffix", "Index", "Cut", "CutPrefix", "CutSuffix", "Replace", "ReplaceAll"}

// phrase matches two words in a row.
var phrase = regexp.MustCompile(`\b[a-z]{2,}[:;,]? [a-z]{2,}\b`)

// foreignPhrases look like our sentences, but no rewording changes them. The value says where they come from.
var foreignPhrases = map[string]string{
	"unknown request":                    "an older clinit",
	"clnbd serve ":                       "a command in cltab",
	" has global heartbeat enabled but ": "the kernel",
	"Aborting journal on device ":        "the kernel",
	"write back":                         "sysfs",
	"not found":                          "modprobe",
	"open file":                          "a released value in JSON",
	"mapped file":                        "a released value in JSON",
}

// TestNoDecisionReadsASentence finds code that searches for words which the product writes in another place. Rewording
// that message would change the behaviour.
func TestNoDecisionReadsASentence(t *testing.T) {
	var all literals
	for _, file := range allFiles(t) {
		isTest := within(file, "tests") || strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
		readsLogs := within(file, "o2cb_ctl/internal/postmortem") // its TestOwnSentences covers ours
		if strings.HasSuffix(file, ".go") && !isTest && !readsLogs {
			all.add(t, file, strings.Join(rawLines(t, file), "\n"))
		}
	}
	for _, found := range all.ownSentences() {
		t.Errorf("%s; use a field, an error or a code (internal/message/problemcode), or share the sentence (internal/message/logtext)", found)
	}
}

func TestOwnSentencesAreFound(t *testing.T) {
	var all literals
	all.add(t, "a.go", `package a
var text = name + " is not there"
var a, b, c = strings.Contains(text, "is not"), what == "systemd is not there", strings.Contains(log, "of the kernel")`)
	if found := all.ownSentences(); len(found) != 2 {
		t.Errorf("found %q, want a and b", found)
	}
}

type literal struct{ text, place string }

// literals are the phrases in some source files.
type literals struct{ searched, compared, written []literal }

func (l *literals) add(t *testing.T, file, source string) {
	t.Helper()
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	lists := map[ast.Node]*[]literal{}
	for node := range ast.Preorder(parsed) {
		for _, operand := range searchedIn(node) {
			for part := range ast.Preorder(operand) {
				lists[part] = &l.searched
			}
		}
		if e, is := node.(*ast.BinaryExpr); is && (e.Op == token.EQL || e.Op == token.NEQ) {
			lists[e.Y] = &l.compared
			if sum, is := e.Y.(*ast.BinaryExpr); is {
				lists[sum.X], lists[sum.Y] = &l.compared, &l.compared
			}
		}
		if lit, is := node.(*ast.BasicLit); is && phrase.MatchString(lit.Value) {
			text, _ := strconv.Unquote(lit.Value) // the parser has accepted it
			list := cmp.Or(lists[node], &l.written)
			*list = append(*list, literal{text, positions.Position(lit.Pos()).String()})
		}
	}
}

// searchedIn returns the arguments that a call looks for in a text.
func searchedIn(node ast.Node) (operands []ast.Expr) {
	call, is := node.(*ast.CallExpr)
	if !is {
		return nil
	}
	function, is := call.Fun.(*ast.SelectorExpr)
	if !is || fmt.Sprint(function.X) != "strings" {
		return nil
	}
	for i, arg := range call.Args {
		if function.Sel.Name == "NewReplacer" && i%2 == 0 || slices.Contains(searches, function.Sel.Name) && i == 1 {
			operands = append(operands, arg)
		}
	}
	return operands
}

// ownSentences describes each reader of a phrase that has a writer.
func (l *literals) ownSentences() (found []string) {
	for _, reader := range slices.Concat(l.searched, l.compared) {
		isWhole := slices.Contains(l.compared, reader) // so the writer may have put a name before its words
		at := slices.IndexFunc(l.written, func(w literal) bool {
			return strings.Contains(w.text, reader.text) || isWhole && strings.HasSuffix(reader.text, w.text)
		})
		if at >= 0 && foreignPhrases[reader.text] == "" {
			found = append(found, fmt.Sprintf("%s looks for %q, which %s writes", reader.place, reader.text, l.written[at].place))
		}
	}
	return found
}
