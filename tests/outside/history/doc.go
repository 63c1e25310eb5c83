// SPDX-License-Identifier: Apache-2.0

// Package history is the record of one fault against a cluster, and the rules that judge it.
//
// It imports nothing of the product. All times are the host's, because the clock of a paused guest
// is wrong.
package history
