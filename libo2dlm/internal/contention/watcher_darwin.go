// SPDX-License-Identifier: Apache-2.0

package contention

import "errors"

// Watcher only lets libo2dlm compile. No domain can be joined on macOS.
type Watcher struct{}

// Arm is not supported.
func (*Watcher) Arm(*Signal, int, bool) error { return errors.ErrUnsupported }

// Disarm does nothing.
func (*Watcher) Disarm(*Signal) {}

// Close does nothing.
func (*Watcher) Close() {}
