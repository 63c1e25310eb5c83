// SPDX-License-Identifier: Apache-2.0

package innodb

import (
	"strings"
	"testing"
)

func TestWithOptions(t *testing.T) {
	// Each command has @ where the options belong.
	for _, want := range []string{
		"mariadbd@",
		"exec /usr/sbin/mysqld --defaults-file='/a b'@ # the shop",
		"cd /srv && TZ=UTC mysqld_safe --user=$(id -un)@ >/dev/null 2>&1 &",
		"runuser -u mysql -- mariadbd --port=1@; echo ended",
		"nohup mariadbd-safe@ &",
		"sudo pkill mysqld",
		"/etc/init.d/mysqld start",
		"case $(cat /proc/1/comm) in mariadbd|mysqld) true;; mysqld_safe | 'a b' ) true;; esac",
		"case $1 in a) mysqld@ | logger;; mariadbd) mariadbd@;; esac",
		"mysqld() { true; }",
		"(mysqld@)",
		"pgrep -x mariadbd",
		"echo 'mariadbd; mysqld' \"$(echo ')'; mysqld --version)\"",
		"mysqld 'unclosed",
	} {
		got := WithOptions(strings.ReplaceAll(want, "@", ""))
		if got = strings.ReplaceAll(got, " "+Options, "@"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
