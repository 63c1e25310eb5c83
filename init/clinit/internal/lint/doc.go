// SPDX-License-Identifier: Apache-2.0

// Package lint finds what is valid in a table and was probably not meant: a file system or an address that each node
// would take, a misspelt level, a cluster group that nothing starts, and an agent that needs Pacemaker.
//
// Most findings lower the verdict. So if the table may be right, the fix also says how to confirm that.
package lint
