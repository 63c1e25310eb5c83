// SPDX-License-Identifier: Apache-2.0

// Package standby finds out whether this node could run the groups of the cluster. Its checks start nothing and
// change nothing. They can block on a volume, so [Watch] runs them in a child process.
package standby
