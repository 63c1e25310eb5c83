// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"unsafe"
)

// This file sends the NVMe commands for which the kernel's IOC_PR requests do not suffice: reading the keys,
// checking the capabilities, and changing this machine's key. The other commands are in path.go.

// nvmeRequest is struct nvme_passthru_cmd of include/uapi/linux/nvme_ioctl.h.
type nvmeRequest struct {
	opcode, flags              uint8
	_                          uint16
	namespace, word2, word3    uint32
	metadata, data             uint64
	metadataLength, dataLength uint32
	words                      [6]uint32 // the command's dwords 10 to 15, which hold its parameters
	timeout, result            uint32
}

const (
	// NVME_IOCTL_ID, NVME_IOCTL_ADMIN_CMD and NVME_IOCTL_IO_CMD. 72 is the size of nvmeRequest.
	iocNVMeID    = iocNone | 'N'<<8 | 0x40
	iocNVMeAdmin = iocRead | iocWrite | 72<<16 | 'N'<<8 | 0x41
	iocNVMeIO    = iocRead | iocWrite | 72<<16 | 'N'<<8 | 0x43
)

// The NVM Express Base Specification.
const (
	nvmeIdentify       = 0x06
	nvmeRegister       = 0x0d
	nvmeReport         = 0x0e
	nvmeAllRegistrants = 5 // the type "write exclusive, all registrants"

	// The parameter of nvmeRegister is one action, and some options.
	nvmeAddKey     = 0
	nvmeRemoveKey  = 1
	nvmeReplaceKey = 2
	nvmeIgnoreKey  = 1 << 3  // IEKEY: do not compare the current key
	nvmePersist    = 3 << 30 // CPTPL: keep the keys over a loss of power

	nvmeCanPersist = 1 << 0 // a bit of RESCAP

	nvmeStatusMask    = 0x7ff
	nvmeInvalidOpcode = 0x01
	nvmeConflict      = 0x83

	nvmePage        = 4096
	nvmeLongestPage = 8 * nvmePage // for 511 hosts
)

// nvmeCommand sends a command. The opcode decides whether it sends data or fills it.
func nvmeCommand(fd int, request uintptr, opcode uint8, data []byte, words [6]uint32) error {
	id, err := ioctl(fd, iocNVMeID, nil)
	if err != nil {
		return err
	}
	var pin runtime.Pinner // the request holds the address as a number
	pin.Pin(&data[0])
	defer pin.Unpin()
	status, err := ioctl(fd, request, unsafe.Pointer(&nvmeRequest{opcode: opcode, namespace: uint32(id),
		data: uint64(uintptr(unsafe.Pointer(&data[0]))), dataLength: uint32(len(data)), words: words}))
	switch {
	case err != nil:
		return err
	case status&nvmeStatusMask == nvmeInvalidOpcode:
		return fmt.Errorf("the disk has %w", ErrUnsupported)
	case status&nvmeStatusMask == nvmeConflict:
		return ErrConflict
	case status != 0:
		return fmt.Errorf("the disk answers with status %#x", status)
	}
	return nil
}

// namespace sends commands to an open NVMe device, as [nvmeCommand] does.
type namespace func(request uintptr, opcode uint8, data []byte, words [6]uint32) error

// register sets this machine's key, and replaces any previous key.
func (n namespace) register(key uint64) error {
	err := n.storeKey(nvmeAddKey|nvmeIgnoreKey, 0, key)
	if errors.Is(err, ErrConflict) { // this machine has another key
		err = n.storeKey(nvmeReplaceKey|nvmeIgnoreKey, key, key)
	}
	return err
}

// replace changes this machine's key from old to key. It fails with ErrConflict if the machine has another key.
func (n namespace) replace(old, key uint64) error { return n.storeKey(nvmeReplaceKey, old, key) }

// storeKey asks the disk to keep the key over a loss of power only if it can do that. IOC_PR always asks for it, and
// SPDK's target then refuses the registration. Such a disk can still fence: the nodes register again after a loss.
func (n namespace) storeKey(parameter uint32, old, key uint64) error {
	capabilities, err := n.capabilities()
	if err != nil {
		return err
	}
	if capabilities&nvmeCanPersist != 0 {
		parameter |= nvmePersist
	}
	return n.changeKey(parameter, old, key)
}

// unregister removes this machine's registration. IOC_PR cannot do that: it only replaces the key with 0, and
// the machine can still write.
func (n namespace) unregister(key uint64) error { return n.changeKey(nvmeRemoveKey, key, 0) }

// changeKey sends the command Reservation Register.
func (n namespace) changeKey(parameter uint32, old, key uint64) error {
	keys := make([]byte, 16)
	binary.LittleEndian.PutUint64(keys, old)
	binary.LittleEndian.PutUint64(keys[8:], key)
	return n(iocNVMeIO, nvmeRegister, keys, [6]uint32{parameter})
}

// readNVMe reads the reservation and the keys. It tries both forms of the report, because a disk accepts only the
// one that fits the length of its hosts' identifiers: 128 bits over a network, and often 64 on PCI. For each form it
// tries a small buffer first, and a large one if the list does not fit.
func readNVMe(fd int) (state State, err error) {
	for _, extended := range []uint32{1, 0} {
		for _, room := range []int{nvmePage, nvmeLongestPage} {
			report := make([]byte, room)
			// The parameters are the length in dwords minus one, and 1 for the extended form.
			if err = nvmeCommand(fd, iocNVMeIO, nvmeReport, report, [6]uint32{uint32(room/4 - 1), extended}); err != nil {
				break
			}
			if state, err = parseNVMe(report, extended == 1); err == nil {
				return state, nil
			}
		}
	}
	return state, err
}

// parseNVMe reads the answer to Reservation Report. It never returns a partial list of keys.
func parseNVMe(report []byte, extended bool) (State, error) {
	// The report is a header and one entry for each host, all of the same size. keyOffset is within an entry.
	size, keyOffset := 24, 16
	if extended {
		size, keyOffset = 64, 8
	}
	if len(report) < size {
		return State{}, errTruncated
	}
	kind, hosts := report[4], int(binary.LittleEndian.Uint16(report[5:])) // kind is the type of the reservation, or 0 for none
	if len(report) < size*(1+hosts) {
		return State{}, errTruncated
	}
	state := State{Reserved: kind != 0, OtherType: kind != 0 && kind != nvmeAllRegistrants}
	for i := range hosts {
		state.Keys = append(state.Keys, binary.LittleEndian.Uint64(report[size*(1+i)+keyOffset:]))
	}
	return state, nil
}

// capabilities returns the field RESCAP of the answer to Identify Namespace.
func (n namespace) capabilities() (byte, error) {
	const offset = 31
	answer := make([]byte, nvmePage)
	err := n(iocNVMeAdmin, nvmeIdentify, answer, [6]uint32{})
	return answer[offset], err
}

// check fails unless the namespace supports the required type of reservation.
func (n namespace) check() error {
	capabilities, err := n.capabilities()
	switch {
	case err != nil:
		return err
	case capabilities == 0:
		return fmt.Errorf("the disk has %w", ErrUnsupported)
	case capabilities&(1<<nvmeAllRegistrants) == 0:
		return errNoType
	}
	return nil
}
