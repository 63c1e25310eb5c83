// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// hostile is what a process can be called and a directory, too.
const hostile = "\x1b]0;p\a\nroot ok"

// Nothing that a user names reaches the terminal as more than a text within a line.
func TestHostileNames(t *testing.T) {
	holder := libo2cb.Holder{PID: 7, Command: hostile, Resource: hostile}
	for name, print := range map[string]func(*strings.Builder) error{
		"status": func(b *strings.Builder) error {
			return printStatus(b, verdict.Cluster{
				Problems: []verdict.Problem{{Result: doctor.Result{Found: hostile, Fix: hostile}}},
				Nodes:    []verdict.Node{{Name: hostile, Volumes: []string{hostile}}},
				Groups:   []verdict.Group{{Name: hostile, Node: hostile, Standby: []string{hostile}, Addresses: []string{hostile}}},
				Clnbd:    &clnbd.Report{Disks: []clnbd.Disk{{ID: hostile, Route: hostile}}, Servers: []clnbd.Server{{Resource: hostile}}},
				Status: libo2cb.Status{Domains: []libo2cb.Domain{{Name: hostile, Holders: []libo2cb.Holder{holder}}},
					Mounts: []stack.Mount{{Source: hostile, Target: hostile}}}}, true)
		},
		"acts": func(b *strings.Builder) error {
			_, err := cli.PrintLine(b, libo2cb.Eviction{Act: libo2cb.Terminate, PID: 7, Command: hostile, Uses: []string{hostile}})
			return err
		},
		"errors": func(b *strings.Builder) error { _, err := cli.Printf(b, "%v\n", errors.New(hostile)); return err },
	} {
		var b strings.Builder
		if err := print(&b); err != nil {
			t.Fatal(err)
		}
		if text := b.String(); strings.ContainsAny(text, "\x1b\a") || strings.Contains(text, "\nroot") || !strings.Contains(text, `\x1b]0;p\a\nroot ok`) {
			t.Errorf("%s: %q", name, text)
		}
	}
}
