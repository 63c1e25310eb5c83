// SPDX-License-Identifier: Apache-2.0

// Package stored has samples of what earlier releases have stored. Every later version must read them.
//
// testdata/COMMIT.txtar has the samples of one commit, and says where each is from. A sample is a file or a folder
// in that archive, and its name is COMMIT/NAME. Binary files are in hexadecimal, and have the suffix .hex there.
// TestStoredFormats in o2cb_ctl lists all samples with their readers.
//
// Do not use this package outside of tests.
package stored

import (
	"embed"
	"encoding/hex"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

//go:embed testdata/*.txtar
var archives embed.FS

// file is a file of an archive. Its name begins with the commit.
type file struct{ name, content string }

func files(t testing.TB) []file {
	t.Helper()
	entries, err := archives.ReadDir("testdata")
	fixture.Must(t, err)
	var all []file
	for _, entry := range entries {
		text, err := archives.ReadFile("testdata/" + entry.Name())
		fixture.Must(t, err)
		commit := strings.TrimSuffix(entry.Name(), ".txtar")
		for _, f := range txtar.Parse(text).Files {
			name, isBinary := strings.CutSuffix(f.Name, ".hex")
			if isBinary {
				f.Data, err = hex.DecodeString(strings.ReplaceAll(string(f.Data), "\n", ""))
				fixture.Must(t, err)
			}
			all = append(all, file{commit + "/" + name, string(f.Data)})
		}
	}
	return all
}

// Samples returns the sorted names of all samples.
func Samples(t testing.TB) []string {
	t.Helper()
	var names []string
	for _, f := range files(t) {
		parts := strings.Split(f.name, "/")
		names = append(names, parts[0]+"/"+parts[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Read returns the content of a file, such as "8461857/cltab" or "8461857/hanfs/nfs.conf".
func Read(t testing.TB, name string) string {
	t.Helper()
	for _, f := range files(t) {
		if f.name == name {
			return f.content
		}
	}
	t.Fatalf("there is no stored file %s", name)
	return ""
}

// Unpack writes the files of a sample below dir, in the order of the archive. replace has pairs of a placeholder in
// the files and its value.
func Unpack(t testing.TB, sample, dir string, replace ...string) {
	t.Helper()
	found := false
	for _, f := range files(t) {
		if name, inSample := strings.CutPrefix(f.name, sample+"/"); inSample {
			fixture.File(t, filepath.Join(dir, name), strings.NewReplacer(replace...).Replace(f.content))
			found = true
		}
	}
	if !found {
		t.Fatalf("there is no stored folder %s", sample)
	}
}
