// SPDX-License-Identifier: Apache-2.0

// Package testhook lets package dlmtest follow a domain without an exported name in libo2dlm.
package testhook

// Observe makes a *libo2dlm.Domain that is not in use yet pass each new *Hold and *Lease to
// created, which must not call the domain. After a call of kill the domain's holds act as released.
// With crash, each exclusive one also loses its value at its release. Package libo2dlm sets Observe.
var Observe func(domain any, created func(any)) (kill func(crash bool))
