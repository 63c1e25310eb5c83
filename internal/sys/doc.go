// SPDX-License-Identifier: Apache-2.0

// Package sys is the folder of the helpers for Linux and Go: files, processes, devices, sockets and systemd's units.
// It has no code itself.
//
// A package belongs here if it makes no decision about the cluster. It imports only the other packages of this folder.
package sys
