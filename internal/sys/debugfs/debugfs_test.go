// SPDX-License-Identifier: Apache-2.0

package debugfs

import (
	"reflect"
	"testing"
)

func TestParseNodes(t *testing.T) {
	for text, want := range map[string][]int{"0 3 17 \n": {0, 3, 17}, "\n": {}, "": {}, "none\n": nil} {
		if got := parseNodes(text); !reflect.DeepEqual(got, want) {
			t.Errorf("parseNodes(%q) = %v, want %v", text, got, want)
		}
	}
}
