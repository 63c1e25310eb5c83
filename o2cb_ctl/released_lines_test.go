// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"
)

// TestReleasedLines runs command lines of the last release. One command holds each to
// its exit status and output:
//
//	released STATUS OUTPUT COMMAND…
//
// OUTPUT is a file that standard output must equal, or a .json that it must contain:
// more fields and more elements of lists are allowed. "-" stands for any output.
func TestReleasedLines(t *testing.T) {
	folder := filepath.Join(releasedFolder, "lines")
	testscript.Run(t, testscript.Params{
		Dir:             folder,
		ContinueOnError: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"released": func(ts *testscript.TestScript, _ bool, args []string) {
				holdLine(ts, filepath.Join(folder, ts.Name()+".txtar"), args)
			},
		},
	})
}

// holdLine runs a command line and compares its exit status and output.
func holdLine(ts *testscript.TestScript, script string, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	output, command := args[1], args[2:]
	status := 0
	var exit *exec.ExitError
	if err := ts.Exec(command[0], command[1:]...); errors.As(err, &exit) {
		status = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	const advice = "keep it, unless users gain from the change and the changelog has the upgrade step (CONTRIBUTING.md, What was released)"
	if status != want {
		ts.Fatalf("exit status %d, and %d in the release: %s", status, want, advice)
	}
	if output == "-" {
		return
	}
	printed := ts.ReadFile("stdout")
	_, missing := os.Stat(ts.MkAbs(output))
	renew := os.Getenv("RENEW_BASELINE") != ""
	if !renew || missing == nil {
		if lacks := difference(ts, printed, output); lacks != "" {
			ts.Fatalf("%s: %s", lacks, advice)
		}
	}
	// The next release promises what the first of the lines with this output prints now.
	next := "next-" + output
	if _, err := os.Stat(ts.MkAbs(next)); err == nil {
		if lacks := difference(ts, printed, next); lacks != "" {
			ts.Fatalf("an earlier line with %s prints what this one does not, and the next release would promise it for both: give this line an output of its own", output)
		}
		return
	}
	promise, err := withoutWords(output, printed)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(next), []byte(promise), 0o644))
	if renew {
		ts.Check(writeDown(script, output, promise))
	}
}

// difference returns what of a released output is not printed any more; "" for nothing.
func difference(ts *testscript.TestScript, printed, output string) string {
	promised := ts.ReadFile(output)
	if filepath.Ext(output) != ".json" {
		if printed != promised {
			return fmt.Sprintf("it prints\n%sand in the release\n%s", printed, promised)
		}
		return ""
	}
	var is, was any
	ts.Check(json.Unmarshal([]byte(printed), &is))
	ts.Check(json.Unmarshal([]byte(promised), &was))
	if lacks := lacking(is, was, ""); lacks != "" {
		return "the document lacks " + lacks + ", which it had in the release"
	}
	return ""
}

// lacking returns what the release printed and this document does not contain; "" when
// it has it all.
func lacking(is, was any, path string) string {
	switch was := was.(type) {
	case map[string]any:
		object, _ := is.(map[string]any)
		for name, value := range was {
			if lacks := lacking(object[name], value, path+"."+name); lacks != "" {
				return lacks
			}
		}
	case []any:
		list, _ := is.([]any)
		for i, value := range was {
			within := func(element any) bool { return lacking(element, value, "") == "" }
			if !slices.ContainsFunc(list, within) {
				return fmt.Sprintf("%s[%d] = %v", path, i, value)
			}
		}
	default:
		if !reflect.DeepEqual(is, was) {
			return fmt.Sprintf("%s = %v", path, was)
		}
	}
	return ""
}

// prose are the fields whose words may change, and the counts of what may grow.
var prose = []string{
	"message", "found", "expected", "mend", "fix", "diff", "warnings",
	"advice", "effect", "problem", "reason", "title",
}

// withoutWords returns what a command printed, without prose if it is JSON.
func withoutWords(name, printed string) (string, error) {
	if filepath.Ext(name) != ".json" {
		return printed, nil
	}
	var document any
	if err := json.Unmarshal([]byte(printed), &document); err != nil {
		return "", err
	}
	text, err := json.MarshalIndent(withoutProse(document), "", "  ")
	return string(text) + "\n", err
}

// writeDown writes an output into the script.
func writeDown(script, name, promise string) error {
	archive, err := txtar.ParseFile(script)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(archive.Files, func(f txtar.File) bool { return f.Name == name })
	if i < 0 {
		i = len(archive.Files)
		archive.Files = append(archive.Files, txtar.File{Name: name})
	}
	archive.Files[i].Data = []byte(promise)
	return os.WriteFile(script, txtar.Format(archive), 0o644)
}

func withoutProse(value any) any {
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			if slices.Contains(prose, name) {
				delete(value, name)
			} else {
				value[name] = withoutProse(inner)
			}
		}
	case []any:
		for i, inner := range value {
			value[i] = withoutProse(inner)
		}
	}
	return value
}

// TestLacking holds the comparison itself: a document may grow, and may not lose or change.
func TestLacking(t *testing.T) {
	const was = `{"a": 1, "list": [{"code": "x"}, {"code": "y"}]}`
	for is, want := range map[string]string{
		was: "",
		`{"b": 2, "a": 1, "list": [{"code": "new"}, {"code": "y", "more": 1}, {"code": "x"}]}`: "",
		`{"a": 2, "list": [{"code": "x"}, {"code": "y"}]}`:                                     ".a = 1",
		`{"a": 1, "list": [{"code": "x"}]}`:                                                    ".list[1] = map[code:y]",
		`{"a": 1, "list": null}`:                                                               ".list[0] = map[code:x]",
	} {
		var old, now any
		if err := errors.Join(json.Unmarshal([]byte(was), &old), json.Unmarshal([]byte(is), &now)); err != nil {
			t.Fatal(err)
		}
		if got := lacking(now, old, ""); got != want {
			t.Errorf("%s lacks %q, want %q", is, got, want)
		}
	}
}
