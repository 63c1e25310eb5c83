// SPDX-License-Identifier: Apache-2.0

// Package notify tells the recipient of O2CB_NOTIFY when the verdict changes, when a node is lost or fenced,
// and when a group moves by itself.
//
// [Watch] runs in the service o2cb-fence, and starts a short child process for each round. A round takes the
// verdict, decides whether a message is due, and delivers it. Every node decides for itself, so no message depends
// on another node. The nodes take turns by their numbers, and a node stays silent if it finds a receipt for its news
// in the lock manager. A missing receipt causes a duplicate, never a loss.
package notify
