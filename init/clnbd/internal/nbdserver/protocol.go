// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"encoding/binary"
	"errors"
	"syscall"
)

// This file has the wire format of NBD. The names follow doc/proto.md of the NBD project: optGo is NBD_OPT_GO,
// repAck is NBD_REP_ACK, and so on. All numbers are big-endian.

// Numbers of the handshake.
const (
	magicServer      = "NBDMAGIC"
	magicOption      = "IHAVEOPT"
	magicOptionReply = 0x3e889045565a9

	// Flags of the greeting.
	fixedNewstyle = 1 << 0
	noZeroes      = 1 << 1

	// Options, which the client sends.
	optExportName = 1
	optAbort      = 2
	optList       = 3
	optStartTLS   = 5
	optInfo       = 6
	optGo         = 7

	// Types of the replies to an option, and of the information in a repInfo.
	repAck         = 1
	repServer      = 2
	repInfo        = 3
	repErrUnsup    = 1<<31 | 1
	repErrPolicy   = 1<<31 | 2
	repErrInvalid  = 1<<31 | 3
	repErrTLS      = 1<<31 | 5
	repErrUnknown  = 1<<31 | 6
	infoExport     = 0
	infoName       = 1
	infoBlockSize  = 3
	preferredBlock = 4096
)

// RepGate is the type of the option reply that carries the answer of [Gate.Option]. NBD_REP_ACK follows it.
const RepGate = 0x4f324342 // "O2CB"

// Numbers of the transmission.
const (
	magicRequest = 0x25609513
	magicReply   = 0x67446698
	requestSize  = 28
	replySize    = 16

	// Flags of an export, which tell the client what it may request.
	flagHasFlags    = 1 << 0
	flagReadOnly    = 1 << 1
	flagFlush       = 1 << 2
	flagFUA         = 1 << 3
	flagTrim        = 1 << 5
	flagWriteZeroes = 1 << 6
	flagMultiConn   = 1 << 8

	cmdRead        = 0
	cmdWrite       = 1
	cmdDisconnect  = 2
	cmdFlush       = 3
	cmdTrim        = 4
	cmdWriteZeroes = 6

	// Flags of a request. FUA (force unit access) asks for a write that is durable before its reply. NoHole asks
	// write-zeroes to keep the range allocated.
	cmdFlagFUA    = 1 << 0
	cmdFlagNoHole = 1 << 1

	// Error codes of a reply. 0 means success.
	errPerm    = 1
	errIO      = 5
	errNoMem   = 12
	errInvalid = 22
	errNoSpace = 28
)

var be = binary.BigEndian

// request is the header of a request in the transmission phase.
type request struct {
	flags, command uint16
	cookie, offset uint64 // the reply repeats the cookie; offset and length are in bytes
	length         uint32
}

// parseRequest reads requestSize bytes.
func parseRequest(b []byte) (request, error) {
	if be.Uint32(b) != magicRequest {
		return request{}, errors.New("a request has a wrong magic number")
	}
	return request{
		flags:   be.Uint16(b[4:]),
		command: be.Uint16(b[6:]),
		cookie:  be.Uint64(b[8:]),
		offset:  be.Uint64(b[16:]),
		length:  be.Uint32(b[24:]),
	}, nil
}

// check returns the error code with which a request is refused, or 0. size is that of the disk in bytes.
func (r request) check(size uint64, readOnly bool) uint32 {
	allowedFlags := uint16(cmdFlagFUA)
	beyondEnd := uint32(errInvalid) // the code for a range that ends beyond the disk
	modifies := true
	switch r.command {
	case cmdRead, cmdFlush:
		modifies = false
	case cmdWrite:
		beyondEnd = errNoSpace
	case cmdWriteZeroes:
		allowedFlags, beyondEnd = allowedFlags|cmdFlagNoHole, errNoSpace
	case cmdTrim:
		// The defaults above apply.
	default:
		return errInvalid
	}
	switch {
	case r.flags&^allowedFlags != 0, r.command == cmdRead && r.length > maxPayload:
		return errInvalid
	case modifies && readOnly:
		return errPerm
	case r.command != cmdFlush && (r.offset > size || uint64(r.length) > size-r.offset):
		return beyondEnd
	}
	return 0
}

// appendReply appends the header of a simple reply.
func appendReply(b []byte, cookie uint64, code uint32) []byte {
	return be.AppendUint64(be.AppendUint32(be.AppendUint32(b, magicReply), code), cookie)
}

// errorCode maps an error of the disk to one of the protocol. EPERM is left to the server's own refusals.
func errorCode(err error) uint32 {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT), errors.Is(err, syscall.EFBIG):
		return errNoSpace
	case errors.Is(err, syscall.ENOMEM):
		return errNoMem
	}
	return errIO
}
