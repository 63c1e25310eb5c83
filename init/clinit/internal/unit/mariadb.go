// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/internal/innodb"
	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// This file turns the direct I/O of MariaDB and MySQL off, for one unit. The options go on the server's command line
// wherever that is possible, because they then override all its files.

// innoDBDropIn returns the settings that turn direct I/O off, or "" if the unit runs no such server.
func innoDBDropIn(u unitfile.Unit) string {
	const head = "[Service]\n# With direct I/O, a power cut would lose committed transactions. See DATABASES in cltab(5).\n"
	command := u.Words("Service.ExecStart")
	last := u.Last("Service.ExecStart").Value
	switch {
	case slices.ContainsFunc(command, func(word string) bool { return strings.Contains(word, "$MYSQLD_OPTS") }):
		return head + extendVariable()
	case len(command) > 0 && innodb.IsServer(strings.TrimLeft(command[0], "-+!:")) && len(strings.Fields(last)) == len(command):
		return head + "ExecStart=\nExecStart=" + last + " " + innodb.Options + "\n" // as for Ubuntu's MySQL
	case slices.ContainsFunc(u.Words("Service.Environment"), func(word string) bool { return strings.Contains(word, "_GROUP_SUFFIX=") }):
		return "" // another suffix would hide the administrator's settings from the server
	case serverUnit().MatchString(u.Name) || slices.ContainsFunc(command, serverWord().MatchString):
		return head + addOptionFile() // as for SUSE's MariaDB, which a script starts
	}
	return ""
}

var (
	serverUnit = lazy.Regexp(`^(?:mariadb|mysqld?)(?:@.*)?\.service$`)
	serverWord = lazy.Regexp(`(?:^|[/'])(?:mariadbd|mysqld|mariadbd-safe|mysqld_safe|mysql-systemd-helper)'?$`)
)

// appendOptions is a script that writes MYSQLD_OPTS with the options at its end to the environment file $0.
const appendOptions = `printf '%s' "$MYSQLD_OPTS" | sed 's/[\\"]/\\&/g' | ` +
	`{ printf 'MYSQLD_OPTS="'; cat; echo ' ` + innodb.Options + `"'; } >"$0"`

// extendVariable returns the settings that add the options to MYSQLD_OPTS.
//
// Environment= would replace the administrator's value, or lose against an EnvironmentFile=. So a command appends to
// the value that systemd has computed at this start. systemd reads the last environment file last, and again for each
// command. The file of the previous start is removed first, because it would hide a new value.
func extendVariable() string {
	file := filepath.Join(filepath.Dir(runfiles.SystemDir), "%n.env") // a daemon that starts removes unknown files from SystemDir
	return "ExecStartPre=+/bin/rm -f " + file + "\n" +
		"ExecStartPre=+/bin/sh -c " + execWords(appendOptions) + " " + file + "\n" +
		"EnvironmentFile=-" + file + "\n"
}

// optionDirs are the directories from which the distributions include option files.
const optionDirs = "/etc/my.cnf.d /etc/mysql/conf.d /etc/mysql/mariadb.conf.d /etc/mysql/mysql.conf.d"

// addOptionFile returns the settings that give the server an option file while it runs.
//
// The file is read last in its directory. Its section has a suffix, so a server reads it only with this unit's
// environment. If the file cannot be written, the server starts anyway, and the verdict reports its direct I/O.
func addOptionFile() string {
	options := strings.ReplaceAll(strings.ReplaceAll(innodb.Options, "--", ""), " ", `\n`)
	const each = "PATH=/usr/bin:/bin; for dir in " + optionDirs + `; do file=$dir/zzz-clinit-$0.cnf; `
	write := each + `test ! -d $dir || (umask 022; printf '[mysqld.clinit]\n` + options + `\n' >"$file"); done`
	return "Environment=MYSQL_GROUP_SUFFIX=.clinit\n" +
		"ExecStartPre=-+/bin/sh -c " + execWords(write) + " %N\n" +
		"ExecStopPost=-+/bin/sh -c " + execWords(each+`rm -f "$file"; done`) + " %N\n"
}
