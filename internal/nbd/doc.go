// SPDX-License-Identifier: Apache-2.0

// Package nbd is the folder for disks that are reached over the network. It has no code itself.
//
// A package belongs here if clnbd shares it with fencing, the command or the tests: the client's side of the NBD protocol,
// the extension for fencing, the file of TLS keys, and the search for a disk's server. The daemon is in init/clnbd.
package nbd
