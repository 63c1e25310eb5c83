// SPDX-License-Identifier: Apache-2.0

package nbdclient

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// script is a server that says what it was told to, whatever it is asked.
type script struct {
	io.Reader
	asked bytes.Buffer
}

func (s *script) Write(p []byte) (int, error) { return s.asked.Write(p) }

// say joins what a server sends.
func say(parts ...any) []byte {
	var b bytes.Buffer
	for _, part := range parts {
		if text, ok := part.(string); ok {
			part = []byte(text)
		}
		if err := binary.Write(&b, binary.BigEndian, part); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

func greeting() []byte { return say("NBDMAGICIHAVEOPT", uint16(3)) }

// reply is an answer to an option.
func reply(option, kind uint32, data ...any) []byte {
	body := say(data...)
	return say(uint64(magicReply), option, kind, uint32(len(body)), body)
}

func disk(size uint64, flags Flags, block uint32) []byte { return limited(size, flags, block, 32<<20) }

// limited is a disk of a server that takes no more than most bytes in a request.
func limited(size uint64, flags Flags, block, most uint32) []byte {
	return say(reply(optGo, repInfo, uint16(infoExport), size, uint16(flags)), reply(optGo, repInfo, uint16(infoBlockSize), block, block, most), reply(optGo, repAck))
}

func negotiate(said []byte, name string) (Export, *script, error) {
	s := &script{Reader: bytes.NewReader(said)}
	e, err := Negotiate(s, name)
	return e, s, err
}

func TestNegotiate(t *testing.T) {
	want := Export{Name: "data", Size: 1 << 30, Flags: HasFlags | Flush | FUA, MinBlock: 512, MaxBlock: 32 << 20}
	e, s, err := negotiate(say(greeting(), disk(1<<30, want.Flags, 512)), "data")
	if err != nil || e != want {
		t.Errorf("got %+v, %v", e, err)
	}
	asked := say(uint32(3), "IHAVEOPT", uint32(optGo), uint32(4+4+2+2), uint32(4), "data", uint16(1), uint16(infoBlockSize))
	if !bytes.Equal(s.asked.Bytes(), asked) {
		t.Errorf("asked %q\nwant  %q", s.asked.Bytes(), asked)
	}

	only := say(greeting(), reply(optGo, errUnknown), reply(optList, repServer, uint32(4), "data", "its description"), reply(optList, repAck), disk(512, 1, 1))
	if e, _, err := negotiate(only, ""); err != nil || e.Name != "data" || e.Size != 512 {
		t.Errorf("the only disk: %+v, %v", e, err)
	}

	old := say("NBDMAGICIHAVEOPT", uint16(1), reply(optGo, errUnsup), uint64(1024), uint16(1), make([]byte, 124))
	if e, _, err := negotiate(old, "data"); err != nil || e.Size != 1024 || e.Flags != 1 {
		t.Errorf("an older server: %+v, %v", e, err)
	}
}

// TestRefused: what a server says against the protocol, or against us, becomes a sentence.
func TestRefused(t *testing.T) {
	many := greeting()
	for range maxReplies {
		many = append(many, reply(optGo, repInfo, uint16(9))...)
	}
	for words, said := range map[string][]byte{
		"before its greeting":        nil,
		"is not an NBD server":       []byte("HTTP/1.1 400 Bad Request\r\n\r\n"),
		"an old version":             say("NBDMAGIC", uint64(0x00420281861253), uint64(512), uint32(0), make([]byte, 124)),
		"denies this machine":        say(greeting(), reply(optGo, errPolicy, "not you")),
		`it says "not you"`:          say(greeting(), reply(optGo, errPolicy, "not you")),
		"requires TLS":               say(greeting(), reply(optGo, errTLS)),
		"no disk of that name":       say(greeting(), reply(optGo, errUnknown)),
		"error 99":                   say(greeting(), reply(optGo, repError|99)),
		"invalid NBD reply":          say(greeting(), "a lot of rubbish that is no reply"),
		"does not report the size":   say(greeting(), reply(optGo, repAck)),
		"about a disk":               say(greeting(), reply(optGo, repServer)),
		"too many replies":           many,
		"has 0 bytes":                say(greeting(), disk(0, 1, 1)),
		"has 513 bytes":              say(greeting(), disk(513, 1, 1)),
		"has 18446744073709551104 b": say(greeting(), disk(1<<64-512, 1, 1)),
		"blocks of 65536":            say(greeting(), disk(1<<20, 1, 65536)),
		"blocks of 0":                say(greeting(), disk(1<<20, 1, 0)),
		"at most 8192 bytes":         say(greeting(), limited(1<<20, 1, 512, 8192)),
		"blocks of 768":              say(greeting(), disk(1<<20, 1, 768)),
	} {
		_, _, err := negotiate(said, "data")
		if !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", words, err)
		}
	}
	for words, said := range map[string][]byte{
		`has 2 disks: ["a" "b"]`: say(greeting(), reply(optGo, errUnknown), reply(optList, repServer, uint32(1), "a"), reply(optList, repServer, uint32(1), "b"), reply(optList, repAck)),
		"has 0 disks":            say(greeting(), reply(optGo, errUnknown), reply(optList, repAck)),
		"does not list":          say(greeting(), reply(optGo, errUnknown), reply(optList, errPolicy)),
		"list of disks":          say(greeting(), reply(optGo, errUnknown), reply(optList, repServer, uint32(99), "a")),
	} {
		if _, _, err := negotiate(said, ""); !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", words, err)
		}
	}
}

// TestTLS: the disk is asked for after the handshake only, and a server without TLS is refused.
func TestTLS(t *testing.T) {
	ready := reply(optStartTLS, repAck)
	for words, said := range map[string][]byte{
		"":                                    say(greeting(), ready, disk(1<<20, 1, 512)),
		"does not offer TLS":                  say(greeting(), reply(optStartTLS, errPolicy, "TLS not allowed on this server"), disk(1<<20, 1, 512)),
		"this disk's line requires":           say(greeting(), reply(optStartTLS, errUnsup), disk(1<<20, 1, 512)),
		"which this disk's line requires":     say(greeting(), reply(optStartTLS, repInfo), disk(1<<20, 1, 512)),
		"invalid NBD reply":                   say(greeting(), disk(1<<20, 1, 512)),
		"does not accept this machine's cert": say(greeting(), ready),
	} {
		s := &script{Reader: bytes.NewReader(said)}
		var before []byte
		e, err := NegotiateTLS(s, "data", func() error {
			before = bytes.Clone(s.asked.Bytes())
			return nil
		})
		if words == "" && (err != nil || e.Size != 1<<20) || words != "" && (!errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), words)) {
			t.Errorf("%s: %+v, %v", words, e, err)
		}
		if asked := say(uint32(3), "IHAVEOPT", uint32(optStartTLS), uint32(0)); before != nil && !bytes.Equal(before, asked) || before == nil && !bytes.Equal(s.asked.Bytes(), asked) {
			t.Errorf("%s: asked without TLS: %q", words, s.asked.Bytes())
		}
	}
}

// TestStall: a server that says nothing more costs the time that the connection has.
func TestStall(t *testing.T) {
	said := say(greeting(), disk(1<<20, 1, 512))
	for length := range len(said) {
		ours, theirs := net.Pipe()
		go func() {
			_, _ = theirs.Write(said[:length])
			_, _ = io.Copy(io.Discard, theirs)
		}()
		if err := ours.SetDeadline(time.Now().Add(time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := Negotiate(ours, "data"); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after %d bytes: %v", length, err)
		}
		_ = theirs.Close()
		_ = ours.Close()
	}
}

func FuzzNegotiate(f *testing.F) {
	f.Add(say(greeting(), disk(1<<30, 1, 512)), "data")
	f.Add(say(greeting(), reply(optGo, errUnknown), reply(optList, repServer, uint32(4), "data"), reply(optList, repAck), disk(512, 1, 1)), "")
	f.Add(say("NBDMAGICIHAVEOPT", uint16(1), reply(optGo, errUnsup), uint64(1024), uint16(1), make([]byte, 124)), "x")
	f.Fuzz(func(t *testing.T, said []byte, name string) {
		e, _, err := negotiate(said, name)
		if err == nil && e.check(os.Getpagesize()) != nil {
			t.Fatalf("%q gives %+v", said, e)
		}
	})
}

// serveReads answers reads of a disk whose bytes are the number of their 512-byte block, up
// to a size that may be less than the server has said.
func serveReads(conn net.Conn, size uint64) {
	defer conn.Close()
	var request struct {
		Magic        uint32
		Flags, Type  uint16
		Handle, From uint64
		Length       uint32
	}
	for binary.Read(conn, binary.BigEndian, &request) == nil {
		failed := uint32(0)
		var data []byte
		if request.From+uint64(request.Length) > size {
			failed = 22
		} else {
			for i := range uint64(request.Length) {
				data = append(data, byte((request.From+i)/512))
			}
		}
		if _, err := conn.Write(say(uint32(magicSimple), failed, request.Handle, data)); err != nil {
			return
		}
	}
}

func TestDisk(t *testing.T) {
	for _, block := range []uint32{1, 512, 4096} {
		ours, theirs := net.Pipe()
		go serveReads(theirs, 16384)
		d := NewDisk(ours, Export{Size: 16384, MinBlock: block})
		if err := d.Probe(); err != nil {
			t.Errorf("blocks of %d: %v", block, err)
		}
		p := make([]byte, 4)
		if n, err := d.ReadAt(p, 1022); n != 4 || err != nil || string(p) != "\x01\x01\x02\x02" {
			t.Errorf("blocks of %d: %d bytes %q, %v", block, n, p, err)
		}
		if _, err := d.ReadAt(p, 16382); !errors.Is(err, io.EOF) {
			t.Errorf("beyond the end: %v", err)
		}
		_ = ours.Close()
	}
}

// TestProbe: a server that has less than it says is noticed.
func TestProbe(t *testing.T) {
	ours, theirs := net.Pipe()
	defer ours.Close()
	go serveReads(theirs, 8192)
	err := NewDisk(ours, Export{Size: 16384, MinBlock: 1}).Probe()
	if !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), "last block") {
		t.Error(err)
	}
}

// TestLimitBelowPage: queue_max_sectors_store in the kernel refuses a limit of less than a page.
func TestLimitBelowPage(t *testing.T) {
	e := Export{Size: 1 << 30, MinBlock: 512, MaxBlock: 32 << 10}
	for pageSize, usable := range map[int]bool{4 << 10: true, 16 << 10: true, 64 << 10: false} {
		if err := e.check(pageSize); (err == nil) != usable {
			t.Errorf("requests of 32 KiB with pages of %d bytes: %v", pageSize, err)
		}
	}
}
