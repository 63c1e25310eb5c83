// SPDX-License-Identifier: Apache-2.0

// Package cltab parses /etc/cltab, the table that defines what clinit(8) runs on a machine:
//
//	# group:tag:levels:mode:command
//	web:mount:run:wait:/usr/local/sbin/mount-web
//	web:nginx:run:respawn:nginx -g 'daemon off;'
//	:::log:/var/log/clinit.log
//
// Parse reports all errors at once, each with its position and a fix. Every table that
// Cluster::Init accepted keeps its meaning. See cltab(5) for the grammar.
//
// # Words
//
//   - A line has five fields, and describes one command or systemd unit. Its tag names it within its group. It runs
//     while the group is at one of its levels, in the way that its mode says.
//   - A setting is a line of the form :::name:value.
//   - A cluster group runs on one node of the cluster at a time. A local group runs on each node for itself.
//   - A generated line is one that Parse adds, for example for the settings "address" and "check". It often runs a
//     built-in program, which is part of clinit's binary.
//   - An agent is an OCF resource agent, as Pacemaker uses them. A guest is a libvirt virtual machine.
//   - A finding is an error or a warning, with its position, what was found, what was expected, and a fix.
package cltab

// To add a setting:
//
//  1. Give its value a field in Table, Line or Policy. A map has to be created in Parse.
//  2. Add its name and its function to settingHandlers in setting.go. For a setting of the form GROUP=VALUE
//     that applies only to cluster groups, add it to policyForms and parser.policy in policy.go instead.
//  3. Earlier releases ignored a line with that name, and such tables must stay valid. So report a malformed value
//     as a warning with parser.report, and not as an error. Add a case for its fix to settingCases in
//     o2cb_ctl/fixes_clinit_test.go.
//  4. Describe it under SETTINGS in docs/man/cltab.5.md. TestManualListsSettings fails until you do.
//  5. To show it in clstat --json, add a field to clinit.GroupReport and set it in init/clinit/report.go. Every user
//     can read the report: Report.withoutText removes the text of a private table.
//
// An older daemon warns about an unknown setting and ignores it. If that would be unsafe, raise the version
// in Table.Syntax, and the one that the daemon reports in clinit.Report.
