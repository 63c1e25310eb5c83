// SPDX-License-Identifier: Apache-2.0

package ktls

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/key"
)

// TestKeys compares the kernel's keys with those of the example in RFC 8448, section 3.
func TestKeys(t *testing.T) {
	secret, err := hex.DecodeString("a11af9f05531f856ad47116b45a950328204b4f44bfb6b3a4b4f1f3fcb631643")
	if err != nil {
		t.Fatal(err)
	}
	info, err := suites[tls.TLS_AES_128_GCM_SHA256].cryptoInfo(secret)
	if err != nil || len(info) != 40 || binary.NativeEndian.Uint16(info) != 0x0304 || binary.NativeEndian.Uint16(info[2:]) != 51 {
		t.Fatalf("%x, %v", info, err)
	}
	// The nonce is cf782b88 dd83549aadf1e984.
	if got := hex.EncodeToString(info[4:]); got != "dd83549aadf1e984"+"9f02283b6c9c07efc26bb9f2ac92e356"+"cf782b88"+"0000000000000000" {
		t.Errorf("%s", got)
	}
}

// TestRecords: crypto/tls gets what belongs to the handshake, and the rest stays in the socket.
func TestRecords(t *testing.T) {
	ours, theirs := net.Pipe()
	go func() {
		_, _ = theirs.Write([]byte("\x16\x03\x03\x00\x04abcd\x17\x03\x03\x00\x01e"))
		_ = theirs.Close()
	}()
	r := &recordReader{Conn: ours}
	p := make([]byte, 100)
	if n, err := r.Read(p[:6]); string(p[:n]) != "\x16\x03\x03\x00\x04a" || err != nil {
		t.Errorf("%q, %v", p[:n], err)
	}
	if n, err := r.Read(p); string(p[:n]) != "bcd" || err != nil {
		t.Errorf("%q, %v", p[:n], err)
	}
	if rest, err := io.ReadAll(ours); string(rest) != "\x17\x03\x03\x00\x01e" || err != nil {
		t.Errorf("in the socket: %q, %v", rest, err)
	}
}

// TestPreferChaCha20 starts this test again, whose process offers ChaCha20-Poly1305 first.
func TestPreferChaCha20(t *testing.T) {
	if runtime.GOARCH == "s390x" || runtime.GOARCH == "ppc64le" {
		t.Skip("Go cannot hide the instructions for AES on this processor")
	}
	if os.Getenv("KTLS_TEST_PREFERS") == "" {
		t.Setenv("GODEBUG", os.Getenv("GODEBUG"))
		if err := PreferChaCha20(); err != nil {
			t.Fatal(err)
		}
		c := exec.Command(os.Args[0], "-test.run=^TestPreferChaCha20$")
		c.Env = append(os.Environ(), "KTLS_TEST_PREFERS=1")
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	path := filepath.Join(t.TempDir(), "key")
	if err := key.Make(path); err != nil {
		t.Fatal(err)
	}
	k, err := key.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	offered := make(chan []uint16, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_ = tls.Server(conn, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			offered <- h.CipherSuites
			return nil, errors.New("enough")
		}}).Handshake()
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := Client(context.Background(), conn.(*net.TCPConn), k.Config(nil)); err == nil || !strings.Contains(err.Error(), "tls: ") {
		t.Errorf("%v", err)
	}
	if all := <-offered; len(all) == 0 || all[0] != tls.TLS_CHACHA20_POLY1305_SHA256 {
		t.Errorf("offered: %x", all)
	}
}

// ticket has a lifetime, an age, a nonce, and an extension that this client does not know.
var ticket = message(newSessionTicket, slices.Concat(make([]byte, 8), vector(1, []byte{1}), vector(2, []byte("ticket")), vector(2, extension(999, nil))))

// readAll reads decrypted records as the kernel returns them: at most size bytes of one record at a time.
func readAll(records []byte, size int) (string, error) {
	from := bytes.NewReader(records)
	var kind byte
	var rest []byte
	r := dataReader(func(p []byte) (byte, int, error) {
		for len(rest) == 0 {
			next, err := readRecord(from)
			if err != nil {
				return 0, 0, err
			}
			kind, rest = next[0], next[5:]
		}
		n := copy(p[:min(size, len(p))], rest)
		rest = rest[n:]
		return kind, n, nil
	})
	all, err := io.ReadAll(r)
	return string(all), err
}

func TestTickets(t *testing.T) {
	a, b := record(recordData, []byte("ab")), record(recordData, []byte("cd"))
	for name, test := range map[string]struct {
		between []byte
		want    string // in the error
	}{
		"one":                {plain(ticket), ""},
		"two in one record":  {plain(bytes.Repeat(ticket, 2)), ""},
		"one in many":        {split(ticket, 3, plain), ""},
		"half of one":        {plain(ticket[:9]), "interrupts a message"},
		"a malformed one":    {plain(message(newSessionTicket, make([]byte, 13))), "ticket is malformed"},
		"one of 16 MiB":      {plain([]byte{newSessionTicket, 255, 255, 255}), "ticket is malformed"},
		"KeyUpdate":          {plain(message(keyUpdate, []byte{0})), "changes its TLS keys"},
		"another message":    {plain(message(finished, nil)), "message 20 after the handshake"},
		"change_cipher_spec": {changeCipherSpec, "type 20 after the handshake"},
		"an alert":           {record(recordAlert, []byte{levelFatal, 48}), "unknown certificate authority"},
	} {
		for _, size := range []int{1, 20, 512} {
			got, err := readAll(slices.Concat(plain(ticket), a, test.between, b), size)
			if test.want == "" && (got != "abcd" || err != nil) || test.want != "" && (got != "ab" || err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("%s, in reads of %d: %q, %v", name, size, got, err)
			}
		}
	}
	if got, err := readAll(slices.Concat(a, record(recordAlert, []byte{1, 0}), b), 512); got != "ab" || err != nil {
		t.Errorf("close_notify: %q, %v", got, err)
	}
}

// TestSkipTicketsPlain: without encryption the result reads as the connection does, and takes no more than it returns.
func TestSkipTicketsPlain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	peer, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	p := make([]byte, 2)
	_ = conn.SetDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := SkipTickets(conn).Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	_ = conn.SetDeadline(time.Time{})
	_, _ = peer.Write([]byte("abcd"))
	_ = peer.Close()
	if _, err := io.ReadFull(SkipTickets(conn), p); string(p) != "ab" || err != nil {
		t.Errorf("%q, %v", p, err)
	}
	if rest, err := io.ReadAll(SkipTickets(conn)); string(rest) != "cd" || err != nil {
		t.Errorf("the rest: %q, %v", rest, err)
	}
}

// FuzzTickets: the reader returns only application data, in order, however the kernel divides the records.
func FuzzTickets(f *testing.F) {
	f.Add(slices.Concat(plain(ticket), record(recordData, []byte("ab")), record(recordAlert, []byte{1, 0})))
	f.Fuzz(func(t *testing.T, records []byte) {
		var data []byte
		for from := bytes.NewReader(records); ; {
			r, err := readRecord(from)
			if err != nil {
				break
			}
			if r[0] == recordData {
				data = append(data, r[5:]...)
			}
		}
		whole, _ := readAll(records, 512)
		if bytewise, _ := readAll(records, 1); whole != bytewise || !bytes.HasPrefix(data, []byte(whole)) {
			t.Errorf("%q and %q of %q", whole, bytewise, data)
		}
	})
}
