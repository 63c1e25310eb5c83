// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Each block of the device is shown as one letter. The heartbeat area has the second and the third.
func TestEditBlock(t *testing.T) {
	const size = 4096
	image := func(letters string) (data []byte) {
		for _, letter := range []byte(letters) {
			data = append(data, bytes.Repeat([]byte{letter}, size)...)
		}
		return data
	}
	for name, tt := range map[string]struct {
		node          int
		declines      bool
		before, after string
		fails         bool
	}{
		"one block changes":      {node: 1, before: "abcd", after: "abXd"},
		"the caller declines":    {node: 1, declines: true, before: "abcd", after: "abcd"},
		"a node beyond the area": {node: 2, before: "abcd", after: "abcd", fails: true},
		"the read fails":         {node: 1, before: "ab", after: "ab", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "disk")
			if err := os.WriteFile(path, image(tt.before), 0o600); err != nil {
				t.Fatal(err)
			}
			v := VolumeAt("", path, &volume.Volume{Area: cluster.Area{StartBlock: 1, Blocks: 2, BlockBytes: size}})
			err := v.EditBlock(tt.node, func(raw []byte) bool {
				copy(raw, image("X"))
				return !tt.declines
			})
			if errors.Is(err, unix.EINVAL) {
				t.Skip("this file system has no direct I/O")
			}
			if (err != nil) != tt.fails {
				t.Errorf("the error is %v", err)
			}
			if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, image(tt.after)) {
				t.Errorf("the device is not %s: %v", tt.after, err)
			}
		})
	}
}
