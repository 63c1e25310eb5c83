// SPDX-License-Identifier: Apache-2.0

// Package processors builds the packages for each processor, and runs the one for arm64 on emulated machines beside
// a node with amd64. All of it is for make soak. CI checks other processors without a guest: see tests/README.md.
package processors
