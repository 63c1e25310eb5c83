// SPDX-License-Identifier: Apache-2.0

// Package mounts is the folder for fstab and the mounts of its volumes. It has no code itself.
//
// A package belongs here if it reads fstab, or knows which program or unit mounts a volume, what is behind a
// mount point, or which mounts are pending.
package mounts
