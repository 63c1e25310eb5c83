// SPDX-License-Identifier: Apache-2.0

// Package notify tests that the recipient of O2CB_NOTIFY gets one message for a power cut and one for the recovery:
// with a webhook on three nodes, and in make soak with Debian's systemd and Exim.
//
// When a message is due is tested in o2cb_ctl/internal/notify.
package notify
