// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// This file has the format of the messages of watchdog fencing. With a message, a node can promise to reset itself when
// a timeout has passed without a confirmation from the receiver, and without a heartbeat on its disks.

// Message is what a node tells another one, in an ICMP echo request.
type Message struct {
	From    int           // the sender's node number
	Sent    Stamp         // by the sender's clock
	Heard   Stamp         // repeats Sent of the last message from the receiver, and so confirms it
	Wanted  bool          // the sender asks for a promise. If false, it relies on no earlier one either
	Timeout time.Duration // of the sender's promise; 0 for none

	// Keys has the sender's reservation key on each of its disks. Heartbeats has digests of the generations of its heartbeats.
	// The generations themselves stay off the network, because they authenticate the notice of a fence.
	Keys, Heartbeats []uint64
}

// Stamp is a reading of some machine's monotonic clock.
type Stamp struct {
	Boot uint64 // identifies the boot. It is random, so only a machine that receives the messages can answer them
	Time time.Time
}

// A packet has the text in magic, a header, the keys and the heartbeats. Other versions read it, so it may only grow at its end.
const (
	magic = "o2cb-watchdog\x01"
	// These fit into one Ethernet frame.
	maxKeys, maxHeartbeats = 128, 32
)

// header is the part of a packet that has a fixed size. Keys and Heartbeats are the lengths of the two lists.
type header struct {
	From                  uint8
	Wanted                bool
	Seconds               uint16
	SentBoot, HeardBoot   uint64
	SentNanos, HeardNanos int64
	Keys, Heartbeats      uint8
}

func (m Message) encode() []byte {
	h := header{
		From:       uint8(m.From),
		Wanted:     m.Wanted,
		Seconds:    uint16(m.Timeout / time.Second),
		SentBoot:   m.Sent.Boot,
		HeardBoot:  m.Heard.Boot,
		SentNanos:  m.Sent.Time.UnixNano(),
		Keys:       uint8(len(m.Keys)),
		Heartbeats: uint8(len(m.Heartbeats)),
	}
	if m.Heard.Boot != 0 {
		h.HeardNanos = m.Heard.Time.UnixNano()
	}
	packet := []byte(magic)
	for _, part := range []any{h, m.Keys, m.Heartbeats} {
		packet, _ = binary.Append(packet, binary.BigEndian, part) // they have only numbers
	}
	return packet
}

// Parse decodes the data of an echo request. ok is false unless it is a complete message.
func Parse(packet []byte) (m Message, ok bool) {
	packet, ok = bytes.CutPrefix(packet, []byte(magic))
	if !ok {
		return Message{}, false
	}
	var h header
	size, err := binary.Decode(packet, binary.BigEndian, &h)
	if err != nil {
		return Message{}, false
	}
	if h.SentBoot == 0 {
		// No boot has this ID. The receiver uses it for a node from which it has had no message.
		return Message{}, false
	}
	numbers := make([]uint64, int(h.Keys)+int(h.Heartbeats))
	_, err = binary.Decode(packet[size:], binary.BigEndian, numbers)
	m = Message{
		From:       int(h.From),
		Sent:       Stamp{Boot: h.SentBoot, Time: time.Unix(0, h.SentNanos)},
		Heard:      Stamp{Boot: h.HeardBoot, Time: time.Unix(0, h.HeardNanos)},
		Wanted:     h.Wanted,
		Timeout:    time.Duration(h.Seconds) * time.Second,
		Keys:       numbers[:h.Keys],
		Heartbeats: numbers[h.Keys:],
	}
	return m, err == nil
}

// digest returns a hash that is never 0.
func digest(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// digestOf returns the value that identifies a heartbeat in a message.
func digestOf(generation uint64) uint64 {
	return digest(binary.BigEndian.AppendUint64(nil, generation))
}
