// SPDX-License-Identifier: Apache-2.0

// Package message is the folder of the words that several programs share. It has no code itself.
//
// A package belongs here if two programs must agree on a text: a problem's code, a sentence of the log, advice to the
// user, the recipient of notifications, or the variables of a command of cltab.
package message
