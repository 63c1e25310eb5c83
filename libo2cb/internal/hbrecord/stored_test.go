// SPDX-License-Identifier: Apache-2.0

package hbrecord

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/stored"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestStoredRecords(t *testing.T) {
	root := t.TempDir()
	stored.Unpack(t, "a765c17/heartbeats", root)
	block := volume.Slot{Number: 1, Node: 1, Sequence: 1798000000, Generation: 0x1122334455667788, DeadTime: 62 * time.Second, Valid: true}
	if !Ended(root).Has(block, 70*time.Second) || Ended(root).Has(block, 71*time.Second) {
		t.Errorf("the ended heartbeats are %+v", Ended(root).load(1))
	}
	if !Started(root).HasGeneration(block) {
		t.Errorf("the started heartbeats are %+v", Started(root).load(1))
	}
}
