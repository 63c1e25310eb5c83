// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/o2cb-go/o2cb/libo2dlm"

// joinOptions makes two of three programs fair, so they meet in the queue and meet programs that bypass it.
func joinOptions(process uint32) *libo2dlm.JoinOptions {
	return &libo2dlm.JoinOptions{Fair: process%3 != 0}
}
