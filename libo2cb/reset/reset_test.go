// SPDX-License-Identifier: Apache-2.0

package reset

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func write(t *testing.T, text string) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "verdict")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func read(t *testing.T, file string) []Reason {
	t.Helper()
	all, err := Read(file)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestReasons: a reason is news once, and stays in the file.
func TestReasons(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clinit", "verdict")
	if news, err := News(file); err != nil || news != nil {
		t.Errorf("without a file: %v, %v", news, err)
	}
	for i := range maxReasons + 2 {
		if err := Keep(file, fmt.Sprintf("reason %d\nin two lines", i)); err != nil {
			t.Fatal(err)
		}
	}
	news, err := News(file)
	if err != nil || len(news) != maxReasons || news[maxReasons-1].Why != fmt.Sprintf("reason %d in two lines", maxReasons+1) || time.Since(news[0].Time) > time.Hour {
		t.Errorf("%v, %v", news, err)
	}
	if err := Keep(file, "the last one"); err != nil {
		t.Fatal(err)
	}
	if news, err := News(file); err != nil || len(news) != 1 || news[0].Why != "the last one" {
		t.Errorf("%v, %v", news, err)
	}
	if all := read(t, file); len(all) != maxReasons || all[0].Why != "reason 3 in two lines" {
		t.Errorf("%v", all)
	}
}

// TestLongReasons: the longest ones fit into the file, whatever their characters are.
func TestLongReasons(t *testing.T) {
	file := filepath.Join(t.TempDir(), "verdict")
	for range maxReasons + 1 {
		if err := Keep(file, strings.Repeat("\x01ä", 10000)); err != nil {
			t.Fatal(err)
		}
	}
	if all := read(t, file); len(all) != maxReasons || !utf8.ValidString(all[0].Why) || len(all[0].Why) < maxWhy-utf8.UTFMax {
		t.Errorf("%d reasons: %v", len(all), all)
	}
}

// TestFirstRelease: its file is read, and what a full disk has cut is passed over.
func TestFirstRelease(t *testing.T) {
	file := write(t, "2026-12-24 04:14:15: nobody has answered for 10s: gone\n{\"time\":\"2026-12-2\n")
	want := time.Date(2026, 12, 24, 4, 14, 15, 0, time.Local)
	news, err := News(file)
	if err != nil || len(news) != 1 || !news[0].Time.Equal(want) || news[0].Why != "nobody has answered for 10s: gone" {
		t.Errorf("%v, %v", news, err)
	}
	if news, err := News(file); err != nil || len(news) != 0 || len(read(t, file)) != 1 {
		t.Errorf("again: %v, %v", news, err)
	}
}
