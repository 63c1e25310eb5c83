// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sparseImage returns the path of a new image.
func sparseImage(t *testing.T, size int64) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "data.img")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, size); err != nil {
		t.Fatal(err)
	}
	return path
}

// sizeAfter runs a shell command, and returns the size that the image then has.
func sizeAfter(t *testing.T, command, image string) int64 {
	t.Helper()
	shell := exec.Command("sh", "-c", command)
	shell.Dir = t.TempDir() // a > without quotes would create a file
	if output, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, output)
	}
	info, err := os.Stat(image)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// A user may type the guide again after the image has grown.
func TestGuideNeverShrinksImage(t *testing.T) {
	guide, err := os.ReadFile("../../../../docs/clnbd.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`truncate .* /srv/data\.img`).FindAllString(string(guide), -1)
	if len(commands) != 2 {
		t.Fatalf("got %q, want one command that makes the image and one that enlarges it", commands)
	}
	const grown = 1 << 30
	for i, want := range []int64{200 << 20, 300 << 20} {
		for before, after := range map[int64]int64{0: want, grown: grown} {
			image := sparseImage(t, before)
			command := strings.Replace(commands[i], "/srv/data.img", image, 1)
			if got := sizeAfter(t, command, image); got != after {
				t.Errorf("%s changes %d bytes to %d, want %d", commands[i], before, got, after)
			}
		}
	}
}

func TestAdviceRoundsImageUp(t *testing.T) {
	image := sparseImage(t, 1025)
	err := CheckResource(image, false)
	if err == nil {
		t.Fatal("an image of 1025 bytes is accepted")
	}
	_, command, found := strings.Cut(err.Error(), ", type ")
	if !found {
		t.Fatalf("no command in %q", err)
	}
	if got := sizeAfter(t, command, image); got != 1536 {
		t.Errorf("%s leaves %d bytes, want 1536", command, got)
	}
}
