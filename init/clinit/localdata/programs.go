// SPDX-License-Identifier: Apache-2.0

package localdata

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// This file asks the tools of databases and of Docker where the data is.

// ask returns the lines that a program prints, and whether it has succeeded.
func (f *Finder) ask(ctx context.Context, words ...string) (lines []string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, err := f.run(ctx, words...)
	if err != nil {
		return nil, false
	}
	return strings.FieldsFunc(out, func(r rune) bool { return r == '\n' }), true
}

var (
	postgresUnit = lazy.Regexp(`^postgresql@([\d.]+)-([\w.-]+)\.service$`)
	// ownSettings matches what makes MariaDB use other settings than those that my_print_defaults prints.
	ownSettings = lazy.Regexp(`--datadir|--defaults-|--no-defaults|(?:MYSQL|MARIADB)_HOME`)
)

// configuredFolder returns the data directory of a line's database, or "" if it is not known.
func (f *Finder) configuredFolder(ctx context.Context, l cltab.Line) (folder string) {
	if l.Mode == cltab.Off {
		return ""
	}
	if match := postgresUnit().FindStringSubmatch(l.Unit()); match != nil {
		if lines, _ := f.ask(ctx, "pg_conftool", "-s", match[1], match[2], "show", "data_directory"); len(lines) == 1 {
			folder = lines[0]
		}
	}
	if l.Unit() == "mariadb.service" {
		folder = f.mariaDBFolder(ctx, unitfile.Read(f.root, l.Unit()))
	}
	if !filepath.IsAbs(folder) {
		return ""
	}
	return filepath.Clean(folder)
}

func (f *Finder) mariaDBFolder(ctx context.Context, u unitfile.Unit) string {
	settings := slices.Concat(u.Words("Service.ExecStart"), u.Words("Service.Environment"))
	for _, file := range u.Words("Service.EnvironmentFile") {
		text, _ := smallfile.Read(f.path(strings.TrimPrefix(file, "-")))
		settings = append(settings, text)
	}
	if slices.ContainsFunc(settings, ownSettings().MatchString) {
		return ""
	}
	options, ok := f.ask(ctx, "my_print_defaults", "--mysqld")
	if !ok {
		return ""
	}
	folder := "/var/lib/mysql"
	for _, option := range options {
		if value, is := strings.CutPrefix(option, "--datadir="); is {
			folder = value
		}
	}
	return folder
}

var (
	composeUp     = lazy.Regexp(`\bdocker[ -]compose\s.*\bup\b`)
	composeFile   = lazy.Regexp(`\s(?:-f|--file)[= ]+["']?(/[^\s"']+)`)
	containerName = lazy.Regexp(`\bdocker\s+(?:container\s+)?run\s.*?--name[= ]+["']?(\w[\w.-]*)`)
)

// dockerVolumes returns the local volumes with data that the running containers of some lines can write to. Containers
// are not in the cgroup of their line. A bind mount is left out, because it often holds the configuration.
func (f *Finder) dockerVolumes(ctx context.Context, lines []cltab.Line) (folders []string) {
	const volumes = `{{range .Mounts}}{{if and .RW (eq .Type "volume")}}{{println .Source}}{{end}}{{end}}`
	for _, l := range lines {
		filter := containerFilter(l)
		if filter == "" {
			continue
		}
		containers, _ := f.ask(ctx, "docker", "ps", "--quiet", "--filter", filter)
		if len(containers) == 0 {
			continue
		}
		sources, _ := f.ask(ctx, append([]string{"docker", "inspect", "--format", volumes}, containers...)...)
		for _, source := range sources {
			if folder := f.resolve(source); f.isLocal(folder) && hasData(f.path(folder)) {
				folders = append(folders, folder)
			}
		}
	}
	return folders
}

// containerFilter returns the filter of "docker ps" for the containers that a line starts, or "".
func containerFilter(l cltab.Line) string {
	if l.Mode == cltab.Off {
		return ""
	}
	if match := containerName().FindStringSubmatch(l.Command); match != nil {
		return "name=^" + match[1] + "$"
	}
	var files []string
	for _, match := range composeFile().FindAllStringSubmatch(l.Command, -1) {
		files = append(files, filepath.Clean(match[1]))
	}
	if len(files) == 0 || !composeUp().MatchString(l.Command) {
		return ""
	}
	return "label=com.docker.compose.project.config_files=" + strings.Join(files, ",")
}
