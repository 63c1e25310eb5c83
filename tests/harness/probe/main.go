// SPDX-License-Identifier: Apache-2.0

// Command probe boots one guest. With it, make test tells a machine that cannot run guests from a test that fails.
package main

import (
	"os"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

func main() {
	r := lab.NewReporter("probe", os.Stderr)
	if !r.Run(func() { lab.Start(r, lab.Nodes(1)).Node(0).MustRun("true") }) {
		os.Exit(1)
	}
}
