// SPDX-License-Identifier: Apache-2.0

// Package agents runs the manual's examples of fence devices with Debian's agents, and follows the advice in the errors
// of o2cb_ctl fence. Each example has its own guest, which also runs a mock of the device at the example's address.
// The examples for clouds are left out, because their agents contact outside addresses.
package agents
