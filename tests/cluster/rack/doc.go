// SPDX-License-Identifier: Apache-2.0

// Package rack tests large clusters whose machines boot a few seconds apart, as when a rack gets its power back.
// Sixteen guests need two processors, so run nothing beside the long cases.
package rack
