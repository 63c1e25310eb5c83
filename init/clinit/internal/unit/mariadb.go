// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// By default MariaDB uses direct I/O, with which a power cut loses committed transactions on OCFS2: see fault 14 in
// docs/kernel-faults.md. Its units pass the variable MYSQLD_OPTS on the command line, which overrides its files.

// bufferedInnoDB turns direct I/O off for the tables and for the redo log. With "loose", a version that lacks an option
// still starts.
const bufferedInnoDB = "--loose-innodb-flush-method=fsync --loose-innodb-log-file-buffering=ON"

// appendOptions is a script that writes MYSQLD_OPTS with bufferedInnoDB at its end to the environment file $0.
const appendOptions = `printf '%s' "$MYSQLD_OPTS" | sed 's/[\\"]/\\&/g' | ` +
	`{ printf 'MYSQLD_OPTS="'; cat; echo ' ` + bufferedInnoDB + `"'; } >"$0"`

// takesMariaDBOptions reports whether a unit passes MYSQLD_OPTS to its server.
func takesMariaDBOptions(u unitfile.Unit) bool {
	return slices.ContainsFunc(u.Words("Service.ExecStart"), func(word string) bool {
		return strings.Contains(word, "$MYSQLD_OPTS")
	})
}

// mariaDBDropIn returns the settings that add bufferedInnoDB to MYSQLD_OPTS.
//
// Environment= would replace the administrator's value, or lose against an EnvironmentFile=. So a command appends to
// the value that systemd has computed at this start. systemd reads the last environment file last, and again for each
// command. The file of the previous start is removed first, because it would hide a new value.
func mariaDBDropIn() string {
	file := filepath.Join(filepath.Dir(runfiles.SystemDir), "%n.env") // a daemon that starts removes unknown files from SystemDir
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$")
	return "[Service]\n# With direct I/O, a power cut would lose committed transactions. See UNITS in cltab(5).\n" +
		"ExecStartPre=+/bin/rm -f " + file + "\n" +
		`ExecStartPre=+/bin/sh -c "` + quote.Replace(appendOptions) + `" ` + file + "\n" +
		"EnvironmentFile=-" + file + "\n"
}
