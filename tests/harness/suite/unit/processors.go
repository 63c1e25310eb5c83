// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
)

// emulated are the processors on which runProcessors tests: one is big-endian, and the other has an int of 32 bits.
var emulated = []string{"s390x", "arm"}

// processorTests selects the tests that depend on the byte order or on the size of an int, by package. A test that
// starts its own program again cannot be among them, because the host's kernel does not run that program.
var processorTests = map[string]string{
	"init/clinit/address":           ".",
	"init/clinit/internal/watch":    ".",
	"init/clnbd/internal/identity":  ".",
	"init/clnbd/internal/client":    "ServerWithoutLimit",
	"init/clnbd/internal/nbdserver": "Disconnect|Abandoned|LeftClient|ReadAhead",
	"init/clnbd/internal/ktls":      "Records",
	"init/hanfs/internal/state":     ".",
	"internal/sys/netif":            ".",
	"internal/sys/procfs":           "Connections",
	"internal/sys/semaphore":        "Own$",
	"libo2cb/internal/reservation":  ".",
	"libo2cb/kernelfault":           "BigEndian",
	"libo2cb/peers":                 "EncodedBytes|RoundTrip",
	"libo2cb/volume":                "^Test(Read|SlotMap|Recovery|Seal|Replica$|Size|WholeFolios)",
	"libo2dlm/internal/claim":       ".",
	"libo2dlm/internal/contention":  ".",
	"libo2dlm/internal/lockfd":      ".",
	"libo2dlm/internal/valueblock":  ".",
	"libo2dlm/internal/waitthread":  ".",
	"o2cb_ctl/internal/supervise":   "Foreground",
}

// runProcessors runs these tests under qemu-user.
func runProcessors(product []find.Package) error {
	var s selection
	for _, name := range slices.Sorted(maps.Keys(processorTests)) {
		i := slices.IndexFunc(product, func(p find.Package) bool { return p.Name == name })
		if i < 0 {
			return fmt.Errorf("processorTests names the package %s, which does not exist", name)
		}
		tests, err := product[i].TestsWith("func Test")
		if err != nil {
			return err
		}
		tests = append(tests, product[i].FuzzTargets()...)
		chosen := regexp.MustCompile(processorTests[name])
		if tests = slices.DeleteFunc(tests, func(test string) bool { return !chosen.MatchString(test) }); len(tests) == 0 {
			return fmt.Errorf("processorTests: no test of %s matches %s", name, chosen)
		}
		s.tests, s.others = append(s.tests, tests...), append(s.others, product[i].ImportPath)
	}
	var failure error
	for _, arch := range emulated {
		s.exec, s.env = repo.Path(".cache/emulators/usr/bin/qemu-"+arch), []string{"GOARCH=" + arch, "CGO_ENABLED=0"}
		if _, err := exec.LookPath(s.exec); err != nil {
			return fmt.Errorf("%w; type make packages", err)
		}
		failure = errors.Join(failure, s.run(fmt.Sprintf("Unit tests on an emulated %s:", arch)))
	}
	return failure
}
