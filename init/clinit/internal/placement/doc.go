// SPDX-License-Identifier: Apache-2.0

// Package placement runs each cluster group on one node. It is the daemon's reconciler: it collects the facts from
// the engine (this machine) and the member (the cluster), calls decide.Decide, and passes the actions back to the
// two.
package placement
