// SPDX-License-Identifier: Apache-2.0

// Package build manages the configuration that must be equal on all nodes of a cluster:
// cluster.conf, clinit's table, the files of guests, NFS packages and fence devices, and the settings that
// are not specific to a node. It reads, compares and writes them on one machine. The caller
// transfers them between machines.
package build
