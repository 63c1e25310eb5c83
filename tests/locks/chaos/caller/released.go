// SPDX-License-Identifier: Apache-2.0

//go:build released

package main

// In commit 2d6f76d, TryUpgrade fails for a lock that was adopted.
func init() { adoptsShared = false }
