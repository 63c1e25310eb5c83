// SPDX-License-Identifier: Apache-2.0

// Package innodb has the options that turn the direct I/O of MariaDB and MySQL off. With direct I/O, which is their
// default, a power cut loses committed transactions on OCFS2: see fault 14 in docs/kernel-faults.md.
package innodb

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/tablecmd"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
)

// Options turn direct I/O off for the tables and for the redo log. On the command line they override the server's
// files. With "loose", a version that lacks an option still starts. MariaDB is replacing the first option by the last.
const Options = "--loose-innodb-flush-method=fsync --loose-innodb-log-file-buffering=ON --loose-innodb-data-file-buffering=ON"

// Settings are the Options for a message.
const Settings = "loose_innodb_flush_method=fsync, loose_innodb_log_file_buffering=ON and loose_innodb_data_file_buffering=ON"

// Agent is the resource agent for both servers.
const Agent = "heartbeat:mysql"

// IsServer reports whether a program is the server, or the script that passes its arguments on to the server.
func IsServer(path string) bool {
	if filepath.Base(filepath.Dir(path)) == "init.d" {
		return false // an init script has the name of its server, but not its options
	}
	return slices.Contains([]string{"mariadbd", "mysqld", "mariadbd-safe", "mysqld_safe"}, filepath.Base(path))
}

// WithOptions returns a shell command with the Options appended to each start of a server.
func WithOptions(command string) string {
	all := tablecmd.Split(command)
	hasCase := slices.ContainsFunc(all, func(c tablecmd.Simple) bool { return c.Words[0].Text == "case" })
	for _, c := range slices.Backward(all) {
		rest := command[c.End:]
		isPattern := hasCase && endOfPattern().MatchString(rest)
		isFunction := strings.HasPrefix(strings.TrimSpace(rest), "(")
		if startsServer(c.Words) && !isPattern && !isFunction {
			command = command[:c.End] + " " + Options + command[c.End:]
		}
	}
	return command
}

// endOfPattern matches what follows a word in a pattern of the shell's case.
var endOfPattern = lazy.Regexp(`^(?:\s*\|\s*(?:"[^"]*"|'[^']*'|[^\s|;&()])+)*\s*\)`)

func startsServer(words []tablecmd.Word) bool {
	wrappers := []string{"runuser", "setpriv", "setsid", "sudo", "nice", "ionice", "nohup", "numactl", "taskset"}
	if !slices.Contains(wrappers, filepath.Base(words[0].Text)) {
		return IsServer(words[0].Text)
	}
	// Anywhere else, the name may be an argument of another program, as in "sudo pkill mysqld".
	program := slices.IndexFunc(words, func(w tablecmd.Word) bool { return w.Text == "--" }) + 1
	program = max(program, 1)
	return program < len(words) && IsServer(words[program].Text)
}
