// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"strconv"
	"strings"
)

// Connection is a TCP connection, as the kernel lists it.
type Connection struct {
	Local, Remote netip.AddrPort
	State         uint8  // include/net/tcp_states.h
	Again         int    // retransmissions of the oldest unacknowledged data
	Inode         uint64 // the socket's inode; a descriptor links to "socket:[Inode]"
}

// Connections reads a list such as /proc/net/tcp. Its lines begin with a number, the two ends and the
// state: "0: 0100007F:2A39 0200007F:C001 01 …", see proc_pid_net(5).
func Connections(path string) (all []Connection, err error) {
	err = Lines(path, func(line []byte) bool {
		fields := strings.Fields(string(line))
		if len(fields) < 4 {
			return true
		}
		state, err := strconv.ParseUint(fields[3], 16, 8)
		if err != nil {
			return true // the header line
		}
		c := Connection{Local: parseEndpoint(fields[1]), Remote: parseEndpoint(fields[2]), State: uint8(state)}
		// Field 6 is the column "retrnsmt", and field 9 is "inode".
		if len(fields) > 6 {
			again, _ := strconv.ParseUint(fields[6], 16, 31)
			c.Again = int(again)
		}
		if len(fields) > 9 {
			c.Inode, _ = strconv.ParseUint(fields[9], 10, 64)
		}
		all = append(all, c)
		return true
	})
	return all, err
}

// parseEndpoint parses an address and a port in hexadecimal, or returns the zero value. The kernel prints an
// address as numbers of 32 bits, each in the byte order of the machine.
func parseEndpoint(text string) netip.AddrPort {
	address, port, _ := strings.Cut(text, ":")
	words, err := hex.DecodeString(address)
	n, portErr := strconv.ParseUint(port, 16, 16)
	if err != nil || portErr != nil || len(words)%4 != 0 {
		return netip.AddrPort{}
	}
	for i := 0; i < len(words); i += 4 {
		binary.NativeEndian.PutUint32(words[i:], binary.BigEndian.Uint32(words[i:]))
	}
	a, _ := netip.AddrFromSlice(words)
	return netip.AddrPortFrom(a.Unmap(), uint16(n))
}
