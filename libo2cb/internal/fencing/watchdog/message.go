// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// Message is what a node tells another one, in an ICMP echo request.
type Message struct {
	From    int
	Sent    Stamp
	Heard   Stamp         // confirms the receiver's last message
	Wanted  bool          // the sender could fence the receiver. Otherwise it relies on no earlier promise
	Timeout time.Duration // of the sender's promise; 0 for none

	// Keys has the sender's key on each of its disks. Heartbeats has digests of the generations of its heartbeats.
	// The generations themselves stay off the network, because they authenticate the notice of a fence.
	Keys, Heartbeats []uint64
}

// Stamp is a reading of some machine's monotonic clock.
type Stamp struct {
	Boot uint64 // is random, so only a machine that receives the messages can answer them
	Time time.Time
}

// A packet has mark, a header, the keys and the heartbeats. Other versions read it, so it may only grow at its end.
const (
	mark = "o2cb-watchdog\x01"
	// These fit into one Ethernet frame.
	maxKeys, maxHeartbeats = 128, 32
)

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
	packet := []byte(mark)
	for _, part := range []any{h, m.Keys, m.Heartbeats} {
		packet, _ = binary.Append(packet, binary.BigEndian, part) // they have only numbers
	}
	return packet
}

// Parse decodes the data of an echo request.
func Parse(packet []byte) (m Message, ok bool) {
	var h header
	packet, ok = bytes.CutPrefix(packet, []byte(mark))
	size, err := binary.Decode(packet, binary.BigEndian, &h)
	if !ok || err != nil || h.SentBoot == 0 {
		return m, false
	}
	numbers := make([]uint64, int(h.Keys)+int(h.Heartbeats))
	_, err = binary.Decode(packet[size:], binary.BigEndian, numbers)
	return Message{
		From:       int(h.From),
		Sent:       Stamp{h.SentBoot, time.Unix(0, h.SentNanos)},
		Heard:      Stamp{h.HeardBoot, time.Unix(0, h.HeardNanos)},
		Wanted:     h.Wanted,
		Timeout:    time.Duration(h.Seconds) * time.Second,
		Keys:       numbers[:h.Keys],
		Heartbeats: numbers[h.Keys:],
	}, err == nil
}

func digest(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:]) | 1 // never 0
}

func digestOf(generation uint64) uint64 {
	return digest(binary.BigEndian.AppendUint64(nil, generation))
}
