// SPDX-License-Identifier: Apache-2.0

// Package ubuntu tests the product with the defaults of Ubuntu: netplan, needrestart, sudo-rs, the coreutils in Rust, no
// login for root, and an AppArmor profile for lsblk. The machines run Debian 13, and the profile is a stand-in. It needs root.
package ubuntu
