// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

// TestRemovedDuringProbe: a directory that fails is a failure only if it is still in the list after the probe.
func TestRemovedDuringProbe(t *testing.T) {
	for _, c := range []struct {
		unlist bool
		line   string
		err    error
		want   string
	}{
		{true, "", os.ErrNotExist, ""},
		{true, "7 /srv/a\n", nil, ""},
		{false, "17 /srv/a\n", nil, ""},
		{false, "", os.ErrNotExist, "/srv/a does not answer"},
		{false, "7 /srv/a\n", nil, "mount the volume again"},
	} {
		f := newFixture(t, "nfs")
		f.write(f.run("exports"), "/srv/a *(rw)\n")
		f.write(f.run("volumes"), "17 /srv/a\n")
		if err := f.directoryHealth(nil, func(string) (string, error) {
			if c.unlist {
				f.write(f.run("exports"), "")
			}
			return c.line, c.err
		}); err != nil {
			f.log(err.Error())
		}
		f.expect(fmt.Sprint(c), c.want)
	}
}

// TestProbe: the other process reports the line that the start has recorded.
func TestProbe(t *testing.T) {
	f, pending := newFixture(t, "nfs"), probes{}
	f.write(f.run("settings"), "")
	f.must(f.recordVolumes([]string{f.root}))
	line, err := pending.volumeLine(f.root)
	for len(pending) > 0 { // the machine is busy
		line, err = pending.volumeLine(f.root)
	}
	if err != nil || line == "" || !f.isRecordedVolume(line) {
		t.Errorf("got %q, %v", line, err)
	}
}

func TestJudge(t *testing.T) {
	// Each letter is a check: good, a dead daemon, or no answer. Capitals fall into a stall. The last one is the failure.
	faults := map[byte]error{'d': errors.New("dead"), 'n': errNoAnswer}
	for _, checks := range []string{"ddd", "ndn", "ddgddgnnn", "nnNNNNNNnnn", "DDD", "NNNDDD"} {
		j := judge{Package: newFixture(t, "nfs").Package}
		for i := range len(checks) {
			stall := ""
			if checks[i] < 'a' {
				stall = "a node is silent"
			}
			if got := j.failed(faults[checks[i]|0x20], stall, false); got != (i == len(checks)-1) {
				t.Errorf("%s: check %d returns %v", checks, i, got)
			}
		}
	}
}

func TestOverloadExcuse(t *testing.T) {
	f := newFixture(t, "nfs")
	j, began := judge{Package: f.Package}, time.Now()
	for _, c := range []struct {
		minute, runnable int
		fault            error
		excused          bool
	}{{0, 9000, errNoAnswer, true}, {1, 1, errNoAnswer, false}, {3, 9000, errNoAnswer, true}, {4, 9000, errNoAnswer, false},
		{5, 9000, nil, false}, {8, 9000, errNoAnswer, true}} {
		f.write(f.path("proc/loadavg"), fmt.Sprintf("1.00 1.00 1.00 %d/9100 1\n", c.runnable))
		if why := j.overload(c.fault, began.Add(time.Duration(c.minute)*time.Minute)); why != "" != c.excused {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

func TestMonitorAfterFailure(t *testing.T) {
	f := newFixture(t, "nfs")
	f.configure("EXPORT=/srv/a *")
	f.log(f.Monitor(t.Context()).Error())
	f.expect("before the start", "nfs is not served here")
	f.write(f.run("served"), "")
	f.write(f.run("failed"), "nfsdcld does not run\n")
	f.log(f.Monitor(t.Context()).Error())
	f.expect("after a failure", "nfs has failed: nfsdcld does not run")
}

func TestTwins(t *testing.T) {
	f := newFixture(t, "nfs")
	f.write(f.run("served"), "")
	for i, c := range [][2]string{{"192.0.2.1", ""}, {"192.0.2.1", ""}, {"192.0.2.2", "192.0.2.2 and 192.0.2.1 both use the client name Linux NFSv4.2 web"}, {"192.0.2.1", ""}} {
		f.write(f.path("proc/fs/nfsd/clients/1/info"), fmt.Sprintf("address: \"%s:80%d\"\nname: \"Linux NFSv4.2 web\"\n", c[0], i))
		f.warnOfTwins()
		f.expect(fmt.Sprint("check ", i), c[1])
	}
}
