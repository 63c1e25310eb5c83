// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// StepAllowLsblk exists only on machines that report Facts.Lsblk.
var StepAllowLsblk = change(answer("allow-lsblk", (*Machine).AllowLsblk))

// AllowLsblk adds lsm.SendRule to the local file of lsblk's profile, and loads that profile. If it cannot, it leaves the
// file as it was, and returns why. That is no error, because the cluster works without the rule.
func (m *Machine) AllowLsblk(ctx context.Context, profile lsm.Lsblk) (failure string, _ error) {
	if err := m.allowLsblk(ctx, profile); err != nil {
		return strings.Join(strings.Fields(err.Error()), " "), nil // the parser prints several lines
	}
	return "", nil
}

func (m *Machine) allowLsblk(ctx context.Context, profile lsm.Lsblk) error {
	const maxSize = 1 << 20
	path := m.path(lsm.LsblkLocalFile)
	if err := smallfile.MakeDirectories(filepath.Dir(path)); err != nil {
		return err
	}
	var before textfile.Snapshot
	_, err := textfile.Edit(ctx, path, maxSize, func(was textfile.Snapshot) (string, error) {
		before = was
		return withSendRule(was.Text), nil
	})
	if err != nil {
		return err
	}
	loadErr := m.run(ctx, lsm.Parser(m.root), "-r", m.path(profile.File))
	if loadErr == nil {
		return nil
	}
	// With a rule that does not load, the next boot would run lsblk without any profile.
	if before.There {
		_, err = textfile.Edit(ctx, path, maxSize, func(textfile.Snapshot) (string, error) { return before.Text, nil })
	} else {
		err = os.Remove(before.Path)
	}
	if err != nil {
		return errors.Join(loadErr, fmt.Errorf("remove the rule from %s: %w", lsm.LsblkLocalFile, err))
	}
	return loadErr
}

func withSendRule(text string) string {
	if lsm.AllowsSend(text) {
		return text
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + lsm.SendRule + " # o2cb: without it, lsblk -f can crash a node that has mounted OCFS2\n"
}
