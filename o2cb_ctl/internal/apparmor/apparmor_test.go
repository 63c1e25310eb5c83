// SPDX-License-Identifier: Apache-2.0

package apparmor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// The tests in tests/packaging/ubuntu use the real parsers and kernels.
func TestInstall(t *testing.T) {
	const (
		narrow = lsm.SendRule + comment + "\n"
		wide   = lsm.TCPRule + comment + "\n"
		chosen = lsm.TCPRule + "\n"
		own    = "/opt/man/** r,\n"
	)
	type files struct{ shared, local, filters string }
	for name, c := range map[string]struct {
		rule          string
		before, after files
		noMan, fails  bool
		reloads       int
	}{
		"new parser":            {rule: lsm.SendRule, before: files{local: own}, after: files{narrow, own, ""}, reloads: 1},
		"new parser, again":     {rule: lsm.SendRule, before: files{narrow, own, ""}, after: files{narrow, own, ""}},
		"old parser":            {rule: lsm.TCPRule, before: files{local: "# no line break"}, after: files{"", "# no line break\n" + wide, wide}, reloads: 1},
		"old parser, again":     {rule: lsm.TCPRule, before: files{"", wide + own, wide}, after: files{"", wide + own, wide}},
		"old parser, only man":  {rule: lsm.TCPRule, before: files{local: wide + own}, after: files{"", wide + own, wide}, reloads: 1},
		"old parser, no man":    {rule: lsm.TCPRule, noMan: true},
		"the chosen rule stays": {rule: lsm.TCPRule, before: files{chosen, wide, wide}, after: files{chosen, wide, wide}},
		"upgraded parser":       {rule: lsm.SendRule, before: files{chosen, wide + own, wide}, after: files{narrow, own, ""}, reloads: 1},
		"downgraded parser":     {rule: lsm.TCPRule, before: files{narrow, own, ""}, after: files{"", own + wide, wide}, reloads: 1},
		"failed reload":         {rule: lsm.SendRule, fails: true, before: files{local: own}, after: files{local: own}, reloads: 2},
		"failed upgrade":        {rule: lsm.SendRule, fails: true, before: files{chosen, wide, wide}, after: files{chosen, wide, wide}, reloads: 2},
		"failed downgrade":      {rule: lsm.TCPRule, fails: true, before: files{narrow, own, ""}, after: files{"", own + wide, wide}, reloads: 2},
	} {
		root := t.TempDir()
		fixture.FileIn(t, root, manLocalFile, c.before.local)
		if c.before.shared != "" {
			fixture.FileIn(t, root, lsm.RuleFile, c.before.shared)
		}
		if c.before.filters != "" {
			fixture.FileIn(t, root, filtersFile, c.before.filters)
		}
		if !c.noMan {
			fixture.FileIn(t, root, manProfile, "")
		}
		reloads := 0
		err := install(t.Context(), root, c.rule, func(context.Context) error {
			reloads++
			if c.fails {
				return errors.New("a profile does not load")
			}
			return nil
		})
		shared, sharedErr := os.ReadFile(filepath.Join(root, lsm.RuleFile))
		local, _ := os.ReadFile(filepath.Join(root, manLocalFile))
		filters, _ := os.ReadFile(filepath.Join(root, filtersFile))
		if got := (files{string(shared), string(local), string(filters)}); got != c.after || (sharedErr == nil) != (c.after.shared != "") {
			t.Errorf("%s: the files have %q, want %q", name, got, c.after)
		}
		if (err != nil) != c.fails || reloads != c.reloads {
			t.Errorf("%s: %d reloads, want %d; error: %v", name, reloads, c.reloads, err)
		}
	}
}

// TestVersion40: its parser accepts the narrow rule, but no priority. Its other tools accept neither.
func TestVersion40(t *testing.T) {
	root := t.TempDir()
	fixture.FileIn(t, root, manProfile, "")
	fixture.FileIn(t, root, lsm.RuleFile, lsm.SendRule+comment+"\n")
	fixture.FileIn(t, root, manLocalFile, "")
	fixture.FileIn(t, root, "sbin/apparmor_parser", "#!/bin/sh\n! grep priority\n")
	if err := os.Chmod(filepath.Join(root, "sbin/apparmor_parser"), 0o755); err != nil {
		t.Fatal(err)
	}
	var loaded []rules
	err := Install(t.Context(), root, func(context.Context) error {
		r, err := readRules(root)
		loaded = append(loaded, r)
		return err
	})
	want := rules{man: lsm.TCPRule + comment, filters: lsm.TCPRule + comment}
	if err != nil || len(loaded) != 1 || loaded[0] != want {
		t.Errorf("the reloads have seen %q, want only %q; error: %v", loaded, want, err)
	}
}

func TestInstallWithoutAppArmor(t *testing.T) {
	root := t.TempDir()
	err := Install(t.Context(), root, nil)
	if entries, _ := os.ReadDir(root); err != nil || len(entries) > 0 {
		t.Errorf("files %v, error %v", entries, err)
	}
}
