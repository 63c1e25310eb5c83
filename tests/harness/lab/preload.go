// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// preload compiles libraries of the folder preload, and returns the variable that makes a program load them.
func preload(p packages, names ...string) (string, error) {
	var libraries []string
	for _, name := range names {
		library, err := buildLibrary(p, name)
		if err != nil {
			return "", err
		}
		libraries = append(libraries, library)
	}
	return "LD_PRELOAD=" + strings.Join(libraries, ":"), nil
}

func buildLibrary(p packages, name string) (string, error) {
	repository, err := repo.Find()
	if err != nil {
		return "", err
	}
	dir, err := cacheDir()
	if err == nil && strings.ContainsAny(dir, " :") { // either ends a name in LD_PRELOAD
		dir, err = userDir()
	}
	if err != nil {
		return "", err
	}
	tests, source := filepath.Join(repository, "tests"), "harness/lab/preload/"+name+".c"
	key, err := sourceKey(tests, source)
	if err != nil {
		return "", err
	}
	return buildOnce(filepath.Join(dir, name+"-"+key+".so"), func(file string) error {
		tcc, err := p.program("tcc")
		if err != nil {
			return err
		}
		cmd := exec.Command(tcc, "-shared", "-nostdlib", "-o", file, source)
		cmd.Dir, cmd.Env = tests, p.env(tcc)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", cmd, err, out)
		}
		return nil
	})
}
