// SPDX-License-Identifier: Apache-2.0

// Package apparmor adds the rule that keeps a confined program from crashing the node. See fault 22 in
// docs/kernel-faults.md.
//
// It never leaves a rule that does not load, because the next boot would then run the programs without their profiles.
// It never gives all profiles the rule that allows connections. That is the administrator's decision.
package apparmor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

const (
	// manProfile is the only stock profile of AppArmor 3 that may open all files, and denies TCP.
	manProfile   = "/etc/apparmor.d/usr.bin.man"
	manLocalFile = "/etc/apparmor.d/local/usr.bin.man"
	// filtersFile is for the filters of man, such as xz. Their profiles have no local file, and include only two
	// abstractions. Few other profiles include this one.
	filtersFile = "/etc/apparmor.d/abstractions/consoles.d/o2cb"

	// comment ends our line. The purge of the Debian package looks for its first word.
	comment = " # o2cb: without this rule, a confined program can crash the node by using an OCFS2 volume"

	maxFileSize = 1 << 20
)

// Install adds the narrowest rule that this AppArmor accepts, and removes those for another version. If that changes a
// file, it calls reload once. Without AppArmor it does nothing.
func Install(ctx context.Context, root string, reload func(context.Context) error) error {
	parser := lsm.Parser(root)
	if parser == "" {
		return nil
	}
	rule, err := lsm.NarrowestRule(ctx, parser)
	if err != nil {
		return err
	}
	return install(ctx, root, rule, reload)
}

// rules is what the files have from us, without the last line break. An empty field means no rule.
type rules struct {
	shared  string // the text of lsm.RuleFile
	man     string // our line in manLocalFile
	filters string // the text of filtersFile
}

func install(ctx context.Context, root, rule string, reload func(context.Context) error) error {
	found, err := readRules(root)
	if err != nil {
		return err
	}
	wanted := rules{shared: lsm.SendRule + comment}
	fallback := found // for a failed reload
	if rule != lsm.SendRule {
		wanted = rules{shared: found.shared} // the administrator may have chosen the wide rule
		if _, err := os.Stat(filepath.Join(root, manProfile)); err == nil {
			wanted.man = lsm.TCPRule + comment
			wanted.filters = lsm.TCPRule + comment
		}
		if strings.Contains(found.shared, lsm.SendRule) {
			// That rule breaks the tools of AppArmor 4.0, and an older parser would load no profile. So it must not
			// return. Its replacements stay even if another profile fails, or man could crash the node again.
			wanted.shared = ""
			fallback = wanted
		}
	}
	if wanted == found {
		return nil
	}
	if err = writeRules(ctx, root, wanted); err == nil {
		err = reload(ctx)
	}
	if err == nil {
		return nil
	}
	if undoErr := writeRules(ctx, root, fallback); undoErr != nil {
		return errors.Join(err, fmt.Errorf("remove the rule again: %w", undoErr))
	}
	_ = reload(ctx) // if this fails too, the first error names the broken profile
	return err
}

func readRules(root string) (r rules, err error) {
	if r.shared, err = smallfile.ReadIfThere(filepath.Join(root, lsm.RuleFile)); err != nil {
		return r, err
	}
	if r.filters, err = smallfile.ReadIfThere(filepath.Join(root, filtersFile)); err != nil {
		return r, err
	}
	local, err := smallfile.ReadIfThere(filepath.Join(root, manLocalFile))
	_, r.man = cutOurLines(local)
	return r, err
}

// cutOurLines separates the lines of a local file.
func cutOurLines(text string) (others, ours string) {
	for line := range strings.Lines(text) {
		if strings.Contains(line, comment) {
			ours = strings.TrimSpace(line)
		} else {
			others += line
		}
	}
	return others, ours
}

func writeRules(ctx context.Context, root string, r rules) error {
	found, err := readRules(root)
	if err == nil && r.shared != found.shared {
		err = writeAbstraction(filepath.Join(root, lsm.RuleFile), r.shared)
	}
	if err == nil && r.filters != found.filters {
		err = writeAbstraction(filepath.Join(root, filtersFile), r.filters)
	}
	if err == nil && r.man != found.man {
		_, err = textfile.Edit(ctx, filepath.Join(root, manLocalFile), maxFileSize, func(was textfile.Snapshot) (string, error) {
			others, _ := cutOurLines(was.Text)
			if others != "" && !strings.HasSuffix(others, "\n") {
				others += "\n"
			}
			if r.man == "" {
				return others, nil
			}
			return others + r.man + "\n", nil
		})
	}
	return err
}

func writeAbstraction(path, text string) error {
	if text == "" {
		return os.Remove(path) // the folder stays, because its time tells the parser that its cache is stale
	}
	dir := filepath.Dir(path)
	if err := smallfile.MakeDirectories(dir); err != nil {
		return err
	}
	return smallfile.Commit(path, filepath.Dir(dir), []byte(text+"\n"), 0o644) // the parser reads each file in dir
}

// Reload makes AppArmor's service load the profiles again. It starts no service that the administrator has disabled.
func Reload(ctx context.Context) error {
	if len(lsm.EnforcedProfiles("/")) == 0 {
		return nil
	}
	words := []string{"systemctl", "try-reload-or-restart", "apparmor.service"}
	if !unitfile.HasSystemd("/") {
		words = []string{"service", "apparmor", "reload"}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // the parser compiles all profiles
	defer cancel()
	if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, strings.Join(strings.Fields(string(out)), " "))
	}
	return nil
}
