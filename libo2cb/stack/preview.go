// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"context"
	"slices"
)

// A preview runs the code of Load or Unload without changing anything. Unload
// learns from /proc/modules which module it can remove next. So its preview
// keeps a copy of that list in unloading.left, and updates it as the kernel
// would.

// PreviewLoad returns what [Stack.Load] would do, and what is done already. It changes nothing and
// needs no privilege.
func (s *Stack) PreviewLoad(ctx context.Context) ([]Action, error) {
	l := &loading{Stack: s, ctx: ctx, done: newActions(nil), preview: true}
	err := l.run()
	return l.done.list, err
}

// PreviewUnload returns what [Stack.Unload] would do. It changes nothing and needs no privilege. If
// vacated is true, it assumes that no process uses the stack any more. Otherwise it fails with the
// [*InUseError] of Unload.
func (s *Stack) PreviewUnload(vacated bool) (Unloaded, error) {
	u := &unloading{Stack: s, ctx: context.Background(), done: newActions(nil), preview: true, vacated: vacated}
	recorded, err := u.run()
	return Unloaded{Actions: u.done.list, Recorded: recorded}, err
}

// mountOfConfigFS represents the mount among the users of the module configfs in a preview.
const mountOfConfigFS = "the mount"

// remaining returns the loaded modules or, in a preview, those that would still be loaded. A
// preview omits the references from file systems and clusters to the stack's modules, because these
// would be gone.
func (u *unloading) remaining() ([]module, error) {
	if u.left != nil {
		return u.left, nil
	}
	modules, err := u.modules()
	if err != nil || !u.preview {
		return modules, err
	}
	for i := range modules {
		m := &modules[i]
		if m.name == "configfs" {
			m.by = append(m.by, mountOfConfigFS)
		}
		if m.name == "configfs" || slices.Contains(family(), m.name) {
			m.refs = len(m.by)
		}
	}
	u.left = modules
	return modules, nil
}

// release removes a user from the modules of a preview.
func (u *unloading) release(user string) {
	for i := range u.left {
		m := &u.left[i]
		if at := slices.Index(m.by, user); at >= 0 {
			m.by, m.refs = slices.Delete(m.by, at, at+1), m.refs-1
		}
	}
}
