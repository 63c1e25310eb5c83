// SPDX-License-Identifier: Apache-2.0

// Package postmortem finds out what ended a node: its own kernel because of a disk or the network, a program
// of this project, a panic, a person, or a power cut. It names a cause only if a log has a message that shows
// it. The package reads no files and asks no nodes: packages gather and inquiry do that.
//
// The package uses these words:
//   - The end of a node is the reset, crash, shutdown or power cut that ends one of its boots.
//   - A [Verdict] gives the cause of one end, with the evidence.
//   - An event is a line of a log whose meaning is known.
//   - A peer is another node of the cluster.
//   - Each node writes a heartbeat to the shared disk. If it cannot for the dead time, its kernel resets it, and its
//     peers declare it dead (evict it).
//   - clinit is the daemon that runs the cluster's services, which it calls groups. o2cb-fence is the service that
//     fences dead nodes, and o2hbmonitor logs late heartbeats.
//   - pstore is the kernel's store for its last messages, which survives a reset.
//
// [Explain] is a pure function from the text of a log to verdicts:
//
//	logline      splits the text into lines with a time, a host and a program
//	event.go     classifies each line as an event, with kernel.go and problem.go; package catalog explains the errors of OCFS2
//	boot.go      groups the events by machine and by boot
//	explain.go   chooses the cause of each end, with panic.go, buffer.go, fence.go, watchdog.go and external.go
//	finding.go   says what a log without an end is about
//	describe.go  writes the summary and the fix
//
// machine.go adds the records that survive a reset, such as pstore. peers.go revises a verdict with the logs of
// the other nodes. lostboot.go finds a boot that has left no log. filter.go reduces a huge log, and history.go builds the timeline for o2cb_ctl history.
//
// # Adding a cause
//
// First search this package for the message. Giving a known message another cause changes the output of why --json.
// Often a row in a table is enough: resetters in external.go for an end that O2CB does not cause (a watchdog, another
// cluster manager, overheating), panicFixes for a panic, symptoms for a warning of the kernel, and catalog/rules.go
// for a message of OCFS2. Otherwise:
//
//  1. verdict.go: add a [Cause], and name it in the comment of Verdict.Cause, which is the text of the JSON schema.
//     Renew that with UPDATE_SCHEMA=1 go test ./o2cb_ctl -run TestSchemas.
//  2. event.go: add an eventKind, recognise its message in classify or readKernel (kernel.go), and add it to quotedKinds in
//     verdict.go. If a program other than the kernel logs the message, add it to programs in gather/logs.go.
//  3. explain.go: set the cause in explainEnd, and in explainTruncated for a log that lacks the kernel's last line.
//     If a shutdown follows the message, test for it before cleanShutdown.
//  4. peers.go: if the logs of other nodes must not replace the cause, add it next to Oops and External.
//  5. describe.go: write its summary and its fix in describe.
//  6. Add a log to ends in explain_test.go, and the cause to weakerCauses and requiredPhrases in property_test.go.
//  7. Add the cause to why --json in docs/man/o2cb_ctl.8.md, and to the table in docs/reboot.md.
//
// The tests in verdict_test.go fail until the cause has its comment, its description and its place in the manual.
package postmortem
