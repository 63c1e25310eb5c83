// SPDX-License-Identifier: Apache-2.0

package nbd

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// acceptsTickets attaches the disk of a server without TLS through OpenSSL, which sends session tickets after the
// handshake. By then the client's kernel decrypts the connection.
func (m *machine) acceptsTickets(server *machine) {
	m.t.Helper()
	const shared = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
	m.WriteFile("/etc/shared.key", []byte("clnbd:"+shared+"\n"), 0o600)
	m.WriteFile(keyFile, []byte(server.MustRun("cat", keyFile).Stdout), 0o600)
	server.clnbd(0, "stop", "server")
	server.configure(fmt.Sprintf("server data 10809 %s --allow %s", image, server.Addr()))
	server.clnbd(0, "start", "server")
	for port, way := range map[string]struct{ file, options string }{
		"10810": {keyFile, "-cert " + keyFile + " -CAfile " + keyFile + " -Verify 1"},
		"10811": {"/etc/shared.key", "-nocert -psk_identity clnbd -psk " + shared},
	} {
		server.StartSelf("front", append([]string{":" + port, server.Addr() + ":10809"}, strings.Fields(way.options)...)...).WaitLine("listening")
		m.clnbd(0, "detach", "data")
		m.configure("client data " + device + " " + server.Addr() + " " + port + " --tls " + way.file)
		m.Run("clnbd", "attach", "data") // on a busy machine the first attempt can time out
		m.await("the disk is attached with "+way.file, "clnbd status")
		m.MustRun("dd", "if="+device, "of=/dev/null", "bs=4096", "count=4", "iflag=direct")
	}
}

// front adds TLS to a server: front LISTEN SERVER OPTION... The options are those of openssl s_server.
func front(args []string) int {
	l, err := net.Listen("tcp", args[0])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	for {
		// On a busy emulator, the start of OpenSSL takes longer than the client waits for its handshake.
		tls, err := startOpenSSL(args[2:])
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		fmt.Println("listening")
		client, err := l.Accept()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		go func() { fmt.Fprintln(os.Stderr, relay(client, args[1], tls)) }()
	}
}

// openSSL is an s_server that waits for the handshake of one connection.
type openSSL struct {
	process   *os.Process
	encrypted net.Conn
	toEncrypt io.Writer
	decrypted io.Reader
}

func startOpenSSL(options []string) (*openSSL, error) {
	dir, err := os.MkdirTemp("", "front")
	if err != nil {
		return nil, err
	}
	socket := filepath.Join(dir, "socket")
	cmd := exec.Command("openssl", append([]string{"s_server", "-unix", socket, "-quiet", "-tls1_3", "-num_tickets", "2"}, options...)...)
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	conn, err := net.Dial("unix", socket)
	for end := time.Now().Add(patience); err != nil && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		conn, err = net.Dial("unix", socket)
	}
	return &openSSL{process: cmd.Process, encrypted: conn, toEncrypt: in, decrypted: out}, err
}

// relay answers NBD_OPT_STARTTLS itself, and then passes the connection through OpenSSL.
func relay(client net.Conn, address string, tls *openSSL) error {
	defer client.Close()
	defer func() { _ = tls.process.Kill() }()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer server.Close()
	const greeting, flags, option = 18, 4, 16 // their sizes
	const acknowledged = "\x00\x03\xe8\x89\x04\x55\x65\xa9" + "\x00\x00\x00\x05" + "\x00\x00\x00\x01" + "\x00\x00\x00\x00"
	for _, step := range []struct {
		to   io.Writer
		from io.Reader
		size int
	}{{client, server, greeting}, {server, client, flags}, {io.Discard, client, option}, {client, strings.NewReader(acknowledged), len(acknowledged)}} {
		if _, err := io.CopyN(step.to, step.from, int64(step.size)); err != nil {
			return err
		}
	}
	go func() { _, _ = io.Copy(server, tls.decrypted) }()
	go func() { _, _ = io.Copy(tls.toEncrypt, server) }()
	go func() { _, _ = io.Copy(client, tls.encrypted) }()
	_, err = io.Copy(tls.encrypted, client)
	return err
}
