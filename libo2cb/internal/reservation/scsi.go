// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"encoding/binary"
	"errors"
	"fmt"
	"unsafe"
)

// This file reads the keys, the reservation and the capabilities of a SCSI disk, with the ioctl SG_IO. The commands
// that change them are in path.go. A "generation" is a counter that the disk increments when its keys change.

// PERSISTENT RESERVE IN, in SCSI Primary Commands (SPC-4).
const (
	scsiReserveIn       = 0x5e // the operation code
	scsiReadKeys        = 0    // a service action, like the next two
	scsiReadReservation = 1
	scsiCapabilities    = 2
	scsiAllRegistrants  = 7 // the type "write exclusive, all registrants"

	scsiCheckCondition = 0x02 // a status
	scsiConflict       = 0x18 // a status
	scsiIllegalRequest = 5    // a sense key
	scsiUnitAttention  = 6    // a sense key

	scsiHeader = 8 // bytes: four for the generation, and four for the length of the rest
	// scsiUsualAnswer has room for 63 keys. A longer answer takes a second command.
	scsiUsualAnswer   = 512
	scsiLongestAnswer = 0xfff8
)

// sgRequest is struct sg_io_hdr of include/scsi/sg.h.
type sgRequest struct {
	interfaceID, direction                 int32
	commandLength, senseRoom               uint8
	vectors                                uint16
	dataLength                             uint32
	data, command, sense                   *byte
	timeout, flags                         uint32
	id                                     int32
	user                                   *byte
	status, masked, message, senseReceived uint8
	hostStatus, driverStatus               uint16
	residual                               int32
	duration, info                         uint32
}

const (
	sgIO         = 0x2285
	sgFromDevice = -3
	// sgTimeout is the kernel's own, in milliseconds. A shorter one would make it reset a disk that is only slow.
	sgTimeout = 30000
)

// reserveIn sends PERSISTENT RESERVE IN with a service action, and returns an answer of at most room bytes.
func reserveIn(fd int, action byte, room int) ([]byte, error) {
	// Bytes 7 and 8 of the command are the room for the answer.
	return askSCSI(fd, []byte{scsiReserveIn, action, 0, 0, 0, 0, 0, byte(room >> 8), byte(room), 0}, room)
}

// askSCSI sends a command, and returns an answer of at most room bytes. It repeats the command after a unit attention
// (see attempts).
func askSCSI(fd int, command []byte, room int) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		data, sense := make([]byte, room), make([]byte, 32)
		r := &sgRequest{interfaceID: 'S', direction: sgFromDevice, timeout: sgTimeout,
			command: &command[0], commandLength: uint8(len(command)),
			data: &data[0], dataLength: uint32(room),
			sense: &sense[0], senseRoom: uint8(len(sense))}
		if _, err := ioctl(fd, sgIO, unsafe.Pointer(r)); err != nil {
			return nil, err
		}
		switch key := senseKey(sense); {
		case r.status == 0 && r.hostStatus == 0 && r.driverStatus == 0:
			// Success. residual is the number of bytes that the disk has not filled.
			return data[:room-min(room, max(0, int(r.residual)))], nil
		case key == scsiIllegalRequest:
			return nil, fmt.Errorf("the disk has %w", ErrUnsupported)
		case key != scsiUnitAttention || attempt == attempts:
			return nil, fmt.Errorf("the disk answers with status %#x, host status %#x and sense key %#x",
				r.status, r.hostStatus, key)
		}
	}
}

// senseKey returns the class of an error from the sense data, which has one of two formats.
func senseKey(sense []byte) byte {
	if sense[0]&0x7e == 0x72 { // the descriptor format
		return sense[1] & 0xf
	}
	return sense[2] & 0xf
}

var (
	errTruncated = errors.New("the disk's list of keys is incomplete")
	errChanged   = errors.New("the keys change while they are read")
)

// readSCSI reads the reservation and the keys. That takes two commands, so it tries again if the keys have changed
// in between. It also tries again, with more room, if the list of keys was cut off.
func readSCSI(fd int) (state State, err error) {
	room := scsiUsualAnswer
	for range attempts {
		var reservation, keys []byte
		if reservation, err = reserveIn(fd, scsiReadReservation, scsiUsualAnswer); err != nil {
			return state, err
		}
		if keys, err = reserveIn(fd, scsiReadKeys, room); err != nil {
			return state, err
		}
		if state, err = parseSCSI(reservation, keys); err == nil {
			break
		}
		if errors.Is(err, errTruncated) {
			room = scsiLongestAnswer
		}
	}
	return state, err
}

// parseSCSI reads the answers to READ RESERVATION and READ KEYS. It never returns a partial list of keys:
// a node resets itself if its key is missing.
func parseSCSI(reservation, keys []byte) (State, error) {
	if len(reservation) < scsiHeader || len(keys) < scsiHeader {
		return State{}, errTruncated
	}
	if binary.BigEndian.Uint32(reservation) != binary.BigEndian.Uint32(keys) {
		// The generations differ, so the two answers do not describe the same moment.
		return State{}, errChanged
	}
	const keySize = 8
	const typeOffset = 21 // the low four bits of this byte are the type of the reservation
	state := State{Reserved: binary.BigEndian.Uint32(reservation[4:]) != 0}
	length := uint64(binary.BigEndian.Uint32(keys[4:])) // of the list of keys, in bytes
	keysTruncated := length%keySize != 0 || length > uint64(len(keys)-scsiHeader)
	typeMissing := state.Reserved && len(reservation) <= typeOffset
	if keysTruncated || typeMissing {
		return State{}, errTruncated
	}
	state.OtherType = state.Reserved && reservation[typeOffset]&0xf != scsiAllRegistrants
	for list := keys[scsiHeader:][:length]; len(list) > 0; list = list[keySize:] {
		state.Keys = append(state.Keys, binary.BigEndian.Uint64(list))
	}
	return state, nil
}

// checkSCSI asks for the disk's capabilities. It fails unless the disk supports the required type of reservation,
// and can keep its keys through a loss of power. A disk that does not list its types is assumed to have that type.
func checkSCSI(fd int) error {
	const (
		persistent    = 0x01 // byte 2, PTPL_C
		typesValid    = 0x80 // byte 3, TMV
		hasType       = 0x80 // byte 4, WR_EX_AR
		answerLength  = 8
		shortestReply = 5
	)
	answer, err := reserveIn(fd, scsiCapabilities, answerLength)
	switch {
	case err != nil:
		return err
	case len(answer) < shortestReply:
		return errors.New("the disk's list of capabilities is incomplete")
	case answer[3]&typesValid != 0 && answer[4]&hasType == 0:
		return errNoType
	case answer[2]&persistent == 0: // Linux asks for that in each registration
		return fmt.Errorf("the disk has %w that survive a loss of power (APTPL)", ErrUnsupported)
	}
	return nil
}
