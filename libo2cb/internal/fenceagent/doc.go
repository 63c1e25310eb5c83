// SPDX-License-Identifier: Apache-2.0

// Package fenceagent switches a node off and on through a fence agent of ClusterLabs. [Load] reads the node's file, which
// names the agent and has its parameters. [Device.Check] compares them with the agent's metadata, and refuses agents
// and parameters with which "off" does not prove that the machine has stopped. o2cb-fence(5) describes the file.
//
// No error of this package contains a password.
//
// Do not use it to decide whether a node should be switched off, or to declare it dead: package fence does both.
package fenceagent
