// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"encoding/binary"
	"errors"
	"testing"
)

// nvmeTarget is a namespace with one host. It uses the specification's numbers, and not this package's constants.
type nvmeTarget struct {
	capabilities byte
	key          uint64
	persists     bool
}

func (d *nvmeTarget) command(_ uintptr, opcode uint8, data []byte, words [6]uint32) error {
	if opcode == 0x06 {
		data[31] = d.capabilities
		return nil
	}
	if words[0]>>30 == 3 {
		if d.capabilities&1 == 0 {
			return errors.New("invalid field")
		}
		d.persists = true
	}
	old := binary.LittleEndian.Uint64(data)
	key := binary.LittleEndian.Uint64(data[8:])
	matches := d.key != 0 && (old == d.key || words[0]&8 != 0)
	switch action := words[0] & 7; {
	case action == 0 && (d.key == 0 || d.key == key), action == 2 && matches:
		d.key = key
	case action == 1 && matches:
		d.key = 0
	default:
		return ErrConflict
	}
	return nil
}

func TestNVMeKeysPersistOnlyIfSupported(t *testing.T) {
	for capabilities, wantPersists := range map[byte]bool{0xff: true, 0xfe: false} {
		d := &nvmeTarget{capabilities: capabilities}
		n := namespace(d.command)
		if err := errors.Join(n.check(), n.register(1), n.register(2), n.replace(2, 2)); err != nil {
			t.Errorf("RESCAP %#x: %v", capabilities, err)
		}
		if d.key != 2 || d.persists != wantPersists {
			t.Errorf("the disk is %+v", d)
		}
		if err := n.replace(1, 1); !errors.Is(err, ErrConflict) {
			t.Errorf("a key that the disk does not have is confirmed: %v", err)
		}
		if err := n.unregister(2); err != nil || d.key != 0 {
			t.Errorf("after the removal, the key is %d: %v", d.key, err)
		}
	}
}
