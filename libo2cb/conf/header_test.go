// SPDX-License-Identifier: Apache-2.0

package conf_test

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// mistakes returns the texts that may stand in place of a line: none, two of it, and misspellings.
func mistakes(line string) [][]string {
	all := [][]string{nil, {line, line}}
	if word := regexp.MustCompile(`\w+`).FindString(line); word != "" {
		for _, wrong := range []string{word[1:], word + "s", word[1:2] + word[:1] + word[2:], "xyz"} {
			all = append(all, []string{strings.Replace(line, word, wrong, 1)})
		}
	}
	if strings.HasSuffix(line, ":") {
		all = append(all, []string{line[:len(line)-2]}, []string{"#" + line})
	}
	if strings.HasPrefix(line, "\tcluster") {
		all = append(all, []string{line + "x"})
	}
	return all
}

// followFix does what a fix says, word for word. It takes a VALUE from the original of the damaged line.
// It returns nil for a fix that asks the user to look elsewhere or to decide.
func followFix(lines []string, f conf.Finding, original string) []string {
	lines, at := slices.Clone(lines), f.Line-1
	var words []string
	says := func(pattern string) bool {
		words = regexp.MustCompile("^" + pattern).FindStringSubmatch(f.Mend)
		return words != nil
	}
	switch {
	case says(`put (?:the header|a header such as) (\w+:)`):
		return slices.Insert(lines, at, words[1])
	case says(`add \w+ = VALUE`):
		return slices.Insert(lines, at+1, original)
	case says(`remove the empty line`):
		return slices.Delete(lines, at-1, at)
	case says(`remove it with its attributes`):
		for at+1 < len(lines) && strings.HasPrefix(lines[at+1], "\t") {
			lines = slices.Delete(lines, at, at+1)
		}
		fallthrough
	case says(`remove `):
		return slices.Delete(lines, at, at+1)
	case says(`write (\w+:),`):
		lines[at] = words[1]
	case says(`write (\w+)$`):
		lines[at] = regexp.MustCompile(`^(\s*)\w+`).ReplaceAllString(lines[at], "${1}"+words[1])
	case says(`write "(\w+)"`), says(`write node_count = (\d+)`):
		lines[at] = lines[at][:f.Column-1] + words[1]
	default:
		return nil
	}
	return lines
}

// followFixes follows one fix at a time, from the top or from the bottom, and checks again.
func followFixes(lines []string, original string, fromBottom bool) (f *conf.File) {
	for range 20 {
		var findings conf.Findings
		f, findings = conf.Parse("f", []byte(strings.Join(lines, "\n")))
		if fromBottom {
			slices.Reverse(findings)
		}
		i := slices.IndexFunc(findings, func(f conf.Finding) bool { return followFix(lines, f, original) != nil })
		if i < 0 {
			break
		}
		lines = followFix(lines, findings[i], original)
	}
	return f
}

// TestFixesLoseNothing damages each line of a file in turn. The fixes must restore all nodes and regions.
func TestFixesLoseNothing(t *testing.T) {
	members := func(f *conf.File) string {
		all := f.Clusters()
		for _, c := range all {
			c.HeartbeatMode = "" // it is optional, so a deleted line leaves no trace
		}
		return printClusters(all...)
	}
	one := string(sampleFile(t, "web").Bytes())
	head, rest, _ := strings.Cut(one, "\n\n")
	nodesOnly := strings.Replace(head, "global", "local", 1) + "\n\n" + rest[strings.Index(rest, "node:"):]
	for _, spaced := range []string{one, nodesOnly, rest + "\n" + head + "\n", string(sampleFile(t, "web", "shop").Bytes())} {
		for _, text := range []string{spaced, regexp.MustCompile(`\n+`).ReplaceAllString(spaced, "\n")} {
			good, _ := conf.Parse("f", []byte(text))
			lines := strings.Split(text, "\n")
			for i, line := range lines {
				for _, wrong := range mistakes(line) {
					for _, fromBottom := range []bool{false, true} {
						f := followFixes(slices.Concat(lines[:i], wrong, lines[i+1:]), line, fromBottom)
						if len(f.Findings()) > 0 || members(f) != members(good) {
							t.Fatalf("with %q for line %d, %q, the fixes lead to\n%s\n%v", wrong, i+1, line, f.Bytes(), f.Findings())
						}
					}
				}
			}
		}
	}
}

func TestFormatErasesNoMergedNode(t *testing.T) {
	f, _ := conf.Parse("f", []byte(strings.Replace(string(sampleFile(t, "web").Bytes()), "n1\n\nnode:", "n1", 1)))
	if text, err := conf.Format(f); err == nil || !strings.Contains(err.Error(), "put the header node:") {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestRemovalErasesNoMergedStanza(t *testing.T) {
	const (
		web    = "cluster:\n\tname = web\n\tnode_count = 2\n"
		alpha  = "\tname = alpha\n\tcluster = web\n\tnumber = 1\n\tip_address = 192.0.2.1\n\tip_port = 7777\n"
		beta   = "\tname = beta\n\tcluster = web\n\tnumber = 2\n\tip_address = 192.0.2.2\n\tip_port = 7777\n"
		region = "0123456789ABCDEF0123456789ABCDEF"
	)
	for _, c := range []struct {
		text   string
		remove func(*conf.File) error
	}{
		{web + "node:\n" + alpha + beta, func(f *conf.File) error { return f.RemoveNode("web", "beta") }},
		{web + "heartbeat:\n\tcluster = web\n\tregion = " + region + "\n" + alpha, func(f *conf.File) error { return f.RemoveRegion("web", region) }},
		{web + "\tname = db\n\tnode_count = 0\nnode:\n" + alpha, func(f *conf.File) error { return f.RemoveCluster("db") }},
	} {
		f, _ := conf.Parse("f", []byte(c.text))
		invalid, is := errors.AsType[*conf.InvalidError](c.remove(f))
		if !is || string(f.Bytes()) != c.text {
			t.Fatalf("%q has become %q", c.text, f.Bytes())
		}
		fixed := followFix(strings.Split(c.text, "\n"), invalid.Findings[0], "")
		f, _ = conf.Parse("f", []byte(strings.Join(fixed, "\n")))
		if err := c.remove(f); err != nil || f.Cluster("web").Node("alpha") == nil {
			t.Errorf("after the fix: %v\n%s", err, f.Bytes())
		}
	}
}
