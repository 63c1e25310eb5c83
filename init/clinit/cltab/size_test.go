// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

func TestTooManyLines(t *testing.T) {
	text := "# a comment does not count\nweb:a:run:respawn:nginx\n" + strings.Repeat(":::log:/var/log/web\n", maxLines-1)
	if _, findings := Parse("cltab", text); len(findings.Errors()) > 0 {
		t.Fatal(findings[0])
	}
	table, findings := Parse("cltab", text+":::cluster:web\n")
	if findings.ErrPermissive() == nil || findings[0].Code != conf.CodeFileTooLarge || len(table.Lines) > 0 {
		t.Errorf("%d lines: %v", len(table.Lines), findings)
	}
}

// A search that follows each path between these groups would never end.
func TestManyPathsBetweenGroups(t *testing.T) {
	text := "g0:a:run:once:true\ng1:a:run:once:true\n"
	for i := 2; i < 100; i++ {
		text += fmt.Sprintf("g%d:a:run:once:true\n:::after:g%[1]d=g%d,g%d\n", i, i-1, i-2)
	}
	if _, findings := Parse("cltab", text+":::after:g0=g99\n"); len(findings) != 1 || !strings.Contains(findings[0].Found, "wait for each other") {
		t.Error(findings)
	}
}

func TestTagsOfChecks(t *testing.T) {
	table, _ := Parse("cltab", "g:a:run:once:true\n:::check:g=x\n:::check:g=x-2\n:::check:g=x\n:::check:g=x-3\n:::check:g=x\n")
	tags := ""
	for _, l := range table.Lines {
		tags += " " + l.Tag
	}
	if want := " a check:x check:x-2 check:x-3 check:x-3-2 check:x-4"; tags != want {
		t.Errorf("got%s, want%s", tags, want)
	}
}

// TestParseGrowth: a table of 1,000 services costs about as much as twenty tables of 50. That includes a look at each
// group, as the status and the daemon take it.
func TestParseGrowth(t *testing.T) {
	const usual, factor = 50, 20
	cost := func(services, tables int) time.Duration {
		var text []byte
		for i := range services {
			text = fmt.Appendf(text, ":::service:g%[1]d\ng%[1]d:server::respawn:server %[1]d\ng%[1]d:ip::ocf:heartbeat:Dummy\n", i)
			text = fmt.Appendf(text, ":::boot:g%[1]d=run\n:::check:g%[1]d=tcp:80\n:::address:g%[1]d=2001:db8::%[1]x\n", i)
			if i%2 == 1 {
				text = fmt.Appendf(text, ":::after:g%[1]d=g%[2]d\n:::with:g%[1]d=g%[2]d\n", i, i-1)
			}
		}
		before := fixture.ProcessorTime()
		for range tables {
			table, findings := Parse("cltab", string(text))
			lines, followers := 0, 0
			for _, name := range table.Groups() {
				lines += len(table.Group(name))
				followers += len(table.Followers(name))
			}
			if len(findings) > 0 || lines != 8*services || followers != services/2 {
				t.Fatalf("%d lines and %d followers: %v", lines, followers, findings)
			}
		}
		return fixture.ProcessorTime() - before
	}

	// Other programs can only add to the time, so compare the best rounds.
	small, large := time.Duration(math.MaxInt64), time.Duration(math.MaxInt64)
	for range 5 {
		small = min(small, cost(usual, factor))
		large = min(large, cost(factor*usual, 1))
	}
	t.Logf("%d small tables take %v, and one large table %v", factor, small, large)
	if large > 3*small {
		t.Error("the cost grows faster than the table")
	}
}

// TestInterleavedGroups: the generated lines surround the lines of their own group.
func TestInterleavedGroups(t *testing.T) {
	table, findings := Parse("cltab", `:::service:a,b
a:one::respawn:x
b:one::respawn:x
a:two::ocf:heartbeat:Dummy
:::address:a=192.0.2.1
:::address:a=192.0.2.2
:::check:a=x
:::check:b=x
`)
	var got []string
	for _, l := range table.Lines {
		got = append(got, l.Group+"/"+l.Tag)
	}
	want := []string{
		"a/volumes:fstab", "a/address:192.0.2.2", "a/address:192.0.2.1", "a/one",
		"b/volumes:fstab", "b/one", "b/check:x",
		"a/two", "a/monitor:two", "a/stop:two", "a/check:x", "a/no-address:192.0.2.1", "a/no-address:192.0.2.2",
	}
	if len(findings) > 0 || !slices.Equal(got, want) {
		t.Errorf("got %q, want %q: %v", got, want, findings)
	}
}

// TestGroupWithOtherLines: Group follows the field Lines, which callers replace in their copies of a table.
func TestGroupWithOtherLines(t *testing.T) {
	table, _ := Parse("cltab", "a:one:run:once:x\nb:one:run:once:x\nb:two:run:once:x\n")
	a, b1, b2 := table.Lines[0], table.Lines[1], table.Lines[2]
	for _, c := range []struct{ lines, want []Line }{
		{lines: table.Lines[:2], want: []Line{b1}},
		{lines: table.Lines[1:], want: []Line{b1, b2}},
		{lines: []Line{b2, b1, a}, want: []Line{b2, b1}},
		{},
	} {
		changed := *table
		changed.Lines = c.lines
		if got := changed.Group("b"); !slices.Equal(got, c.want) {
			t.Errorf("the lines %v give %v, want %v", c.lines, got, c.want)
		}
	}
}
