// SPDX-License-Identifier: Apache-2.0

// Package serviceverb maps the verbs of other service and cluster managers to the commands of clinit. The daemon,
// its command and o2cb_ctl use it, so that all three give the same advice.
package serviceverb

import (
	"cmp"
	"strings"
)

// ForGroup returns the command that does to a group what word asks for, or "". An empty group becomes a placeholder.
func ForGroup(word, group string) string {
	verb := strings.ToLower(word)
	switch verb {
	case "add", "remove", "start", "stop", "restart", "status", "logs", "move", "freeze", "thaw", "clear":
		// This is a verb of clinit itself.
	case "list", "ls", "list-units", "services", "groups", "resources":
		return "clinit list"
	case "up", "on", "enable", "online", "activate", "resume", "launch", "unmask":
		verb = "start"
	case "reload", "force-reload", "try-restart", "condrestart", "reload-or-restart", "reboot", "bounce",
		"upgrade", "update", "deploy", "redeploy", "rollback", "rebuild", "reconfigure":
		verb = "restart"
	case "show", "info", "state", "ps", "health", "describe", "inspect", "details", "cat", "config", "edit", "why", "where",
		"watch", "top", "is-active", "is-enabled", "is-failed", "stats", "ping", "pid", "uptime", "monitor", "view", "get":
		verb = "status"
	case "log", "journal", "tail", "history", "events":
		verb = "logs"
	case "migrate", "relocate", "failover", "failback", "switch", "switchover", "takeover":
		verb = "move"
	case "unmanage":
		verb = "freeze"
	case "unfreeze", "manage":
		verb = "thaw"
	case "cleanup", "refresh", "reset-failed":
		verb = "clear"
	case "delete", "rm":
		verb = "remove"
	default:
		if !MeansStop(word) {
			return ""
		}
		verb = "stop"
	}
	return "clinit " + verb + " " + cmp.Or(group, "NAME")
}

// MeansStop reports whether a word asks to stop a group.
func MeansStop(word string) bool {
	switch strings.ToLower(word) {
	case "stop", "down", "off", "offline", "disable", "halt", "kill", "shutdown":
		return true
	}
	return false
}

// ForNode returns the command that does to the groups of a node what word asks for, or "". An empty node is this one.
func ForNode(word, node string) string {
	switch strings.ToLower(word) {
	case "drain", "standby", "evacuate", "cordon":
		return strings.TrimSpace("clinit drain " + node)
	case "undrain", "unstandby", "uncordon":
		return strings.TrimSpace("clinit undrain " + node)
	case "maintenance":
		return "clinit freeze --node " + cmp.Or(node, "NODE")
	case "unmaintenance":
		return "clinit thaw --node " + cmp.Or(node, "NODE")
	}
	return ""
}

// Command returns the command for a word whose object is a group or a node, or "".
func Command(word, name string) string { return cmp.Or(ForGroup(word, name), ForNode(word, name)) }
