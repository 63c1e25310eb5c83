// SPDX-License-Identifier: Apache-2.0

package klog

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	l, ok := parse("6,1234,22160000,-,caller=T1;o2dlm: a; b")
	if !ok || l.At != 22160*time.Millisecond || l.Text != "o2dlm: a; b" {
		t.Errorf("%+v, %v", l, ok)
	}
	// The last one is of a program, which may write there with its own facility.
	for _, line := range []string{"", " DEVICE=x;y,z,1,2", "6,1,x,-;text", "6,1;text", "no record", "14,1,5,-;o2dlm: a"} {
		if l, ok := parse(line); ok {
			t.Errorf("%q is %+v", line, l)
		}
	}
}
