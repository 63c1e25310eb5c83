// SPDX-License-Identifier: Apache-2.0

// Package catalog explains the messages of o2hb, o2net, o2quo, o2dlm, dlmfs and OCFS2, in the wording
// of Linux 2.6 and later. An entry says what one message shows. It does not say what ended a node.
package catalog

import (
	"slices"
	"strings"
)

// A Kind is the subject of a message.
type Kind string

// The kinds of messages.
const (
	Disk     Kind = "disk"     // the shared disk failed or was slow
	Network  Kind = "network"  // another node could not be reached
	Damage   Kind = "damage"   // the data on a volume is inconsistent
	Mount    Kind = "mount"    // a mount or a remount failed
	Config   Kind = "config"   // a setting is wrong, or differs between nodes
	Peer     Kind = "peer"     // another node is gone, or is being recovered
	Fence    Kind = "fence"    // the kernel stops this node on purpose
	Bug      Kind = "bug"      // an internal check of the kernel failed
	Resource Kind = "resource" // memory, space or another limit ran out
	Info     Kind = "info"     // normal operation, or a message that names no cause
)

// An Entry explains a message. Meaning and Fix are one sentence each, and Fix may be empty.
type Entry struct {
	Kind         Kind
	Meaning, Fix string
}

// AllowSends is the fix for a lock request that a security module has denied.
const AllowSends = "With AppArmor, allow TCP in the program's profile; with SELinux, type o2cb_ctl doctor (fault 22 in kernel-faults.md)."

// A rule gives an entry to the messages that match both of its patterns. A pattern is a list of
// alternatives separated by "|". Each is a fragment to find, in which "*" stands for any text.
// The alternative "#5" finds the error number -5.
type rule struct {
	function string // a pattern for the kernel function, or anywhere, or ocfs2Only
	text     string // a pattern for the text; empty matches every text
	kind     Kind
	meaning  string
	fix      string
}

const (
	anywhere  = ""  // the text is so distinctive that it needs no prefix
	ocfs2Only = "*" // the message must be Relevant
)

// tables has the rules in the order in which they are tried. The wording of a message says more than
// its error number, and the number says more than the name of the function.
var tables = [][]rule{fenceRules, heartbeatRules, networkRules,
	domainRules, mountRules, volumeRules, numberRules, functionRules}

// Lookup explains a kernel message without its time stamp. The message may have the prefix
// "(command,pid,cpu):function:line ERROR: ". Lookup returns false if it does not know the message.
func Lookup(message string) (Entry, bool) {
	r := find(message)
	if r == nil {
		return Entry{}, false
	}
	return Entry{r.kind, r.meaning, r.fix}, true
}

// find returns the first rule that matches a message, or nil.
func find(message string) *rule {
	relevant := Relevant(message)
	function, text := splitFunction(message)
	text = strings.TrimSpace(text) + " " // lets a pattern match the end of the last word
	for _, table := range tables {
		for i := range table {
			r := &table[i]
			if r.function != anywhere && !(relevant && matches(r.function, function)) {
				continue
			}
			if r.kind == Bug && function != "" && !strings.HasPrefix(text, "ERROR") {
				continue // debug output uses the same words for normal operation
			}
			if r.text == "" || matches(r.text, text) {
				return r
			}
		}
	}
	return nil
}

// matches reports whether s matches a pattern. [rule] describes the syntax.
func matches(pattern, s string) bool {
	for alternative := range strings.SplitSeq(pattern, "|") {
		if number, ok := strings.CutPrefix(alternative, "#"); ok {
			if hasErrorNumber(s, number) {
				return true
			}
			continue
		}
		// Find the fragments between the stars, each after the previous one.
		rest, found := s, true
		for more := true; more && found; {
			var fragment string
			fragment, alternative, more = strings.Cut(alternative, "*")
			_, rest, found = strings.Cut(rest, fragment)
		}
		if found {
			return true
		}
	}
	return false
}

// hasErrorNumber reports whether s has the negative number as a word, and not as in "dm-5" or "-512".
func hasErrorNumber(s, number string) bool {
	for word := range strings.FieldsFuncSeq(s, func(r rune) bool { return strings.ContainsRune(" =(),.!", r) }) {
		if digits, negative := strings.CutPrefix(word, "-"); negative && digits == number {
			return true
		}
	}
	return false
}

// prefixes begin the messages that do not name their function.
var prefixes = []string{
	"o2hb:", "o2net:", "o2dlm:", "o2cb:", "o2quo:", "ocfs2:", "ocfs2 ", "ocfs2_dlm:", "ocfs2_verify_zero_bits:", "OCFS2:", "OCFS2 ",
	"*** ocfs2 ", "nodemanager: ", "On-disk corruption discovered", "File system is now read-only due to the potential",
	"Unable to mount with fs locking protocol", "lockres: ", "Readonly device detected. No cluster",
}

// functions begin the names of the kernel functions that log with their name.
var functions = []string{
	"ocfs2_", "o2hb_", "o2net_", "o2quo_", "o2nm_", "o2cb_", "o2dlm_", "dlm", "user_dlm_", "user_ast", "user_bast", "user_unlock_ast",
	"user_recover_from_dlm_error", "user_cluster_", "get_local_system_inode", "update_backups", "sc_alloc", "debug_lockres_",
}

// Relevant reports whether a kernel message without its time stamp comes from O2CB or OCFS2.
// A line of a call trace does not, and neither does the list of modules.
func Relevant(message string) bool {
	message = strings.TrimLeft(message, " \t")
	if function, _ := splitFunction(message); function != "" {
		return hasPrefix(strings.TrimLeft(function, "_"), functions)
	}
	if _, file, ok := strings.Cut(message, "ernel BUG at "); ok {
		return strings.Contains(file, "ocfs2")
	}
	return hasPrefix(strings.TrimPrefix(message, "Kernel panic - not syncing: "), prefixes)
}

func hasPrefix(s string, list []string) bool {
	return slices.ContainsFunc(list, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

// splitFunction separates the function from the text in "(command,pid,cpu):function:line text". Early kernels
// omit the command. A message of any other form has no function.
func splitFunction(message string) (function, text string) {
	message = strings.TrimLeft(message, " \t")
	if !strings.HasPrefix(message, "(") {
		return "", message
	}
	// The command can contain "):" itself, so the function is the first name with a line number.
	for rest := message; ; {
		var ok bool
		_, rest, ok = strings.Cut(rest, "):")
		if !ok {
			return "", message
		}
		rest = strings.TrimLeft(rest, " ")
		afterName := strings.TrimLeft(rest, nameCharacters)
		line, ok := strings.CutPrefix(afterName, ":")
		text = strings.TrimLeft(line, "0123456789")
		if ok && len(text) < len(line) && len(afterName) < len(rest) {
			return rest[:len(rest)-len(afterName)], text
		}
	}
}
