// SPDX-License-Identifier: Apache-2.0

package member

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/reexec"
)

// A program that links this package, and nothing of o2cb_ctl, can repeat a release.
func TestRetryOfReleaseIsLinked(t *testing.T) {
	// The arguments keep a program without that job from running these tests again.
	out, _ := reexec.Command("o2cb-kept", "-test.run", "^$").CombinedOutput()
	if !strings.Contains(string(out), "o2cb-kept needs") {
		t.Errorf("got %q, want the usage of the job", out)
	}
}

// A release takes seconds for each region, so a daemon can be killed during it.
func TestRecordDuringRelease(t *testing.T) {
	path := filepath.Join(t.TempDir(), "regions")
	use := loadRegionUse(path)
	if err := use.save([]string{"a", "b", "c"}, false); err != nil {
		t.Fatal(err)
	}
	var inherited []string
	err := use.releaseEach(func(name string) error {
		inherited = append(inherited, name+":"+strings.Join(loadRegionUse(path).Used, ""))
		return nil
	})
	if got, want := strings.Join(inherited, " "), "a:bc b:c c:"; got != want || err != nil {
		t.Errorf("during each release, the record has %q, want %q; %v", got, want, err)
	}
}
