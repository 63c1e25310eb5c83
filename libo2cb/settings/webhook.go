// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
)

// webhook is the part of an edit that keeps a URL in O2CB_NOTIFY out of the settings file, which all users can read.
// The zero value does nothing.
type webhook struct {
	root   string
	url    string // the new value
	stored string // the URL in recipient.WebhookFile before the edit
}

// splitWebhook replaces a URL among the changes to a machine's settings file with a reference to recipient.WebhookFile.
func splitWebhook(path string, changes []Change) ([]Change, webhook) {
	root, found := strings.CutSuffix(path, sysconfigFile)
	if !found {
		root, found = strings.CutSuffix(path, defaultFile)
	}
	if !found {
		return changes, webhook{} // this file belongs to no machine
	}
	w := webhook{root: cmp.Or(root, ".")}
	changes = slices.Clone(changes)
	for i, c := range changes {
		if c.Variable == Notify && recipient.IsURL(c.Value) {
			w.url = c.Value
			w.stored = recipient.Expand(w.root, recipient.WebhookValue)
			changes[i].Value = recipient.WebhookValue
		}
	}
	return changes, w
}

// save writes the URL to its file.
func (w webhook) save() error {
	if w.url == "" {
		return nil
	}
	path := rootpath.Join(w.root, recipient.WebhookFile)
	err := smallfile.MakeDirectories(filepath.Dir(path))
	if err == nil {
		err = smallfile.Commit(path, filepath.Dir(path), []byte(w.url+"\n"), 0o600)
	}
	if err != nil {
		return &textfile.Error{Op: "write", Path: path, Err: err}
	}
	return nil
}

// report returns the changes as the caller has asked for them, with the URL in place of the reference.
func (w webhook) report(changed []Changed) []Changed {
	if w.url == "" {
		return changed
	}
	i := slices.IndexFunc(changed, func(c Changed) bool { return c.Variable == Notify })
	switch {
	case i >= 0:
		changed[i].Is = w.url
	case w.stored != w.url:
		changed = append(changed, Changed{Variable: Notify, Was: w.stored, Is: w.url})
	}
	return changed
}
