// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// SetupPage sets up a cluster in two ways: with init, and without ssh.
const SetupPage = "docs/guide.md"

// Setup has the blocks of SetupPage, by their part of the page.
type Setup struct {
	Install    []Block // steps 1 and 2
	Init       []Block // step 3, without the command init, which asks questions: see Shown
	Check      []Block // step 4
	WithoutSSH []Block // replaces Init, together with the next two
	CheckDisk  Block   // shows whether the disk supports storage fencing
}

// ReadSetup reads SetupPage. Each of its blocks is in exactly one field.
func ReadSetup() (Setup, error) {
	text, err := os.ReadFile(repo.Path(SetupPage))
	if err != nil {
		return Setup{}, err
	}
	rest, err := Blocks(string(text))
	if err != nil {
		return Setup{}, fmt.Errorf("%s: %w", SetupPage, err)
	}
	lines := strings.Split(string(text), "\n")
	var s Setup
	for _, part := range []struct {
		blocks *[]Block
		end    string // the heading after them
	}{
		{&s.Install, "## 3. Create the cluster"},
		{&s.Init, "## 4. Check the cluster"},
		{&s.Check, "## Without ssh"},
		{&s.WithoutSSH, "### Check storage fencing"},
	} {
		end := slices.Index(lines, part.end)
		count := slices.IndexFunc(rest, func(b Block) bool { return b.Line > end })
		if count < 1 {
			return Setup{}, fmt.Errorf("%s needs the heading %q, with blocks before and after it", SetupPage, part.end)
		}
		*part.blocks = rest[:count]
		rest = rest[count:]
	}
	if len(rest) != 1 {
		return Setup{}, fmt.Errorf("%s has %d blocks about storage fencing, want 1", SetupPage, len(rest))
	}
	s.CheckDisk = rest[0]
	return s, nil
}

// StepsWithoutSSH returns what a reader without ssh types.
func (s Setup) StepsWithoutSSH() []Block {
	return slices.Concat(s.Install, s.WithoutSSH, []Block{s.CheckDisk}, s.Check)
}
