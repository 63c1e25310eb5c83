// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/internal/testutil/stored"
)

// TestStoredState starts a daemon on the files that an earlier one has left. In each sample, web has failed too
// often, and db runs at a level that was typed.
func TestStoredState(t *testing.T) {
	t.Parallel()
	for sample, frozen := range map[string]bool{
		"8461857/clinit": false,
		"c16a974/clinit": false,
		"2d6f76d/clinit": true,
		"2c7083c/clinit": true,
		"a765c17/clinit": true,
	} {
		t.Run(sample, func(t *testing.T) {
			t.Parallel()
			text := stored.Read(t, sample+"/state")
			var s state
			do(t, json.Unmarshal([]byte(text), &s))
			again, err := json.Marshal(s)
			do(t, err)
			var was, is any
			do(t, json.Unmarshal([]byte(text), &was))
			do(t, json.Unmarshal(again, &is))
			checkKept(t, "state", was, is)
			if strings.Contains(text, `"Passed":true`) && !strings.Contains(string(again), `"Passed":true`) {
				t.Error("the result of the check is lost")
			}

			// The line of web works now, so only the stored failure can keep it away.
			table := strings.Replace(s.Table, ":wait:false", ":wait:true", 1)
			replace := append(earlyTimes(text), "BOOT", member.BootID(), ":wait:false", ":wait:true")
			node := nodesWith(t, filepath.Join(t.TempDir(), "dlm"), 1, table, func(c *Config) {
				stored.Unpack(t, sample, c.Dir, replace...)
				if level, err := member.StoredLevel(filepath.Join(c.Dir, "wishes"), "db"); level != "more" {
					t.Errorf("the requested level of db is %q: %v", level, err)
				}
			})[0]
			eventually(t, "web waits to be cleared", func() bool {
				return strings.Contains(node.group("web").Waits, "clinit clear web. Last failure: line start ended with status 1")
			})
			eventually(t, "db keeps its level and its freeze", func() bool {
				g := node.group("db")
				return g.GroupStatus == GroupStatus{"db", "more", Done} && g.Frozen == frozen
			})
			do(t, node.client.Clear(node.context(), "web"))
			eventually(t, "web runs once it is cleared", node.runsAt("run"))
		})
	}
}

// earlyTimes returns the replacements that move the times of a state to the first second of the boot. Otherwise they
// are in the future on a machine that has just started.
func earlyTimes(state string) (replace []string) {
	for _, nanoseconds := range regexp.MustCompile(`"(Failures|Left|Told|WorksSince)":\[?\d{12}\b`).FindAllString(state, -1) {
		replace = append(replace, nanoseconds, nanoseconds[:len(nanoseconds)-3])
	}
	return replace
}

// checkKept fails for each value of a JSON document that a second one lacks. Zero values may be omitted.
func checkKept(t *testing.T, path string, was, is any) {
	t.Helper()
	switch was := was.(type) {
	case map[string]any:
		fields, _ := is.(map[string]any)
		for name, value := range was {
			checkKept(t, path+"."+name, value, fields[name])
		}
	case []any:
		list, _ := is.([]any)
		if strings.HasSuffix(path, ".Runs") {
			was = slices.DeleteFunc(was, isCheckRun) // Group.MarshalJSON moves them to the field Checks
		}
		if len(list) != len(was) {
			t.Errorf("%s had %d elements, and has %d", path, len(was), len(list))
			return
		}
		for i := range was {
			checkKept(t, path+"[]", was[i], list[i])
		}
	default:
		omitted := is == nil && (was == false || was == "" || was == 0.0)
		if was != is && !omitted {
			t.Errorf("%s was %v, and is %v", path, was, is)
		}
	}
}

func isCheckRun(run any) bool {
	line := run.(map[string]any)["Line"]
	return line.(map[string]any)["Mode"] == "check"
}

func TestStoredLocalData(t *testing.T) {
	d := newDaemon(Config{Dir: t.TempDir()})
	fixture.Write(t, d.persistentDir, map[string]string{localDataFile: stored.Read(t, "3550111/local-data")})
	if got := d.loadLocalData()["shop"]; got.Origin != "alpha" || !slices.Equal(got.Folders, []string{"/var/lib/shop"}) {
		t.Errorf("got %v", got)
	}
}

// TestStoredLevelIsCheap: the verdict asks for each group, so a call must not read the cluster's nodes. Allocations
// stand for the work.
func TestStoredLevelIsCheap(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	file := testing.AllocsPerRun(10, func() { _, _ = member.StoredLevel(filepath.Join(c.Dir, "wishes"), "db") })
	nodes := testing.AllocsPerRun(10, func() { member.NodeName() })
	got := testing.AllocsPerRun(10, func() { _, _ = c.StoredLevel("db") })
	if got >= file+nodes {
		t.Errorf("StoredLevel makes %.0f allocations; its file needs %.0f, and the node's name %.0f", got, file, nodes)
	}
}
