// SPDX-License-Identifier: Apache-2.0

// Package report writes the result of tests/outside: a table, a timeline, and the record of each case.
package report
