// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// TestMain makes the test binary the command, under each of its names, so that
// the scripts run it as a process.
func TestMain(m *testing.M) {
	if filepath.Ext(os.Args[0]) == ".test" { // not in the commands, whose umask a test may set
		syscall.Umask(0o022) // the product does not trust a script's files if their group can write them
		fixture.DefaultSignals()
	}
	testscript.Main(m, map[string]func(){
		"o2cb_ctl":     main,
		"o2cb":         main,
		"o2hbmonitor":  main,
		"ocfs2_hb_ctl": main,
		"clinit":       main,
		"clstat":       main,
		"clform":       main,
		"clhalt":       main,
		"clbuild":      main,
		"clnbd":        main,
	})
}

// TestScripts runs testdata/script: what a person types, and what must come back.
// Nothing in it needs a kernel with O2CB; that is what the lab is for.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:           "testdata/script",
		Cmds:          map[string]func(*testscript.TestScript, bool, []string){"machine": machineCommand},
		UpdateScripts: os.Getenv("UPDATE_SCRIPTS") != "",
		Condition: func(name string) (bool, error) {
			if name != "root" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return os.Geteuid() == 0, nil
		},
	})
}
