// SPDX-License-Identifier: Apache-2.0

// Package sandbox tests locks and leases in containers and hardened units, with the real Podman, runc and systemd.
// It also hangs locks in the kernel, and checks that status reports them and no other wait.
package sandbox
