// SPDX-License-Identifier: Apache-2.0

// Package diskserver finds the machines that serve a block device, and the network adapters that lead to them. It
// reads only sysfs and /run, so it never waits for a disk or a name server.
//
// A device is given by the kernel's name, such as sdb1. root is the directory that stands for /. clnbd is this
// project's server and client for network block devices.
package diskserver

import (
	"encoding/json"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/nbdfence"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/netif"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Addresses returns the addresses of the iSCSI targets, NVMe controllers and clnbd servers below a device. A target of
// this machine that needs no network has a loopback address.
func Addresses(root, device string) (all []netip.Addr) {
	for _, p := range paths(root, device) {
		all = append(all, p.servers...)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// Local reports whether an address belongs to this machine. A floating address does while this machine has it.
func Local(a netip.Addr) bool {
	return a.IsLoopback() || interfaceOf(a) != ""
}

// Avoids reports whether a device is known to work without the network adapters of a local address: each of its paths
// uses Fibre Channel, SAS or other adapters.
func Avoids(root, device string, local netip.Addr) bool {
	all, used := paths(root, device), adapters(root, interfaceOf(local))
	// When in doubt, assume that the route to a server shares an adapter with the local address.
	isShared := func(server netip.Addr) bool {
		other := adapters(root, interfaceOf(sourceFor(server)))
		isUsed := func(name string) bool { return slices.Contains(used, name) }
		return len(used) == 0 || len(other) == 0 || slices.ContainsFunc(other, isUsed)
	}
	return !slices.ContainsFunc(all, func(p path) bool {
		return !p.cabled && (len(p.servers) == 0 || slices.ContainsFunc(p.servers, isShared))
	})
}

// path is one connection to a disk. The zero value is an unknown one.
type path struct {
	servers []netip.Addr
	cabled  bool // Fibre Channel or SAS
}

// paths returns the connections below a device. There is at least one, which may be unknown.
func paths(root, device string) (all []path) {
	d := blockdev.ByName(root, device).Disk()
	// A stacked device, such as a multipath map or a RAID, has the paths of all its members.
	for _, below := range d.Slaves() {
		all = append(all, paths(root, below.Name())...)
	}
	if len(all) > 0 {
		return all
	}
	if backend := d.Attribute("backend"); strings.HasPrefix(backend, nbdfence.BackendPrefix) {
		return []path{{servers: clnbdRoutes(root, backend)}}
	}
	folder, err := filepath.EvalSymlinks(string(d) + "/device")
	if err != nil {
		return []path{{}}
	}
	// The device of an NVMe namespace is its controller. With native multipath it is the subsystem, which links to them.
	for _, file := range append(glob(folder, "transport"), glob(folder, "nvme*/transport")...) {
		transport, _ := smallfile.Read(file)
		address, _, _ := strings.Cut(strings.TrimPrefix(readOnce(filepath.Join(filepath.Dir(file), "address")), "traddr="), ",")
		if transport == "loop" {
			address = loopback
		}
		all = append(all, path{parse(address), transport == "fc"})
	}
	if len(all) > 0 {
		return all
	}
	// What remains is a SCSI disk. Its path in sysfs shows Fibre Channel (rport), SAS (end_device) or a local
	// target.
	p := path{cabled: strings.Contains(folder, "/rport-") || strings.Contains(folder, "/end_device-")}
	if strings.Contains(folder, "/tcm_loop_") {
		p.servers = parse(loopback)
	}
	// An iSCSI disk is sessionN/targetH:C:T/H:C:T:L. Its persistent_address is the portal, which can be a host name.
	// Its address is the peer of the socket, and cannot be read while the connection is down.
	for _, connection := range glob(folder, "../../connection*/iscsi_connection/connection*") {
		portal, _ := smallfile.Read(connection + "/persistent_address")
		p.servers = slices.Concat(p.servers, parse(portal), parse(readOnce(connection+"/address")))
	}
	return []path{p}
}

const loopback = "127.0.0.1"

func glob(folder, pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(folder, pattern)) // the patterns are valid
	return found
}

// parse returns one address, or none.
func parse(text string) []netip.Addr {
	a, err := netip.ParseAddr(text)
	if err != nil {
		return nil
	}
	return []netip.Addr{a.Unmap()}
}

// clnbdRoutes reads the record that clnbd keeps for an attached disk, whose format is the same in all versions. It has
// all addresses of the server, with the names resolved. Only root can read it.
func clnbdRoutes(root, backend string) (all []netip.Addr) {
	id, _, _ := strings.Cut(strings.TrimPrefix(backend, nbdfence.BackendPrefix), " ")
	text, _ := os.ReadFile(filepath.Join(root, filepath.Dir(nbdfence.ControlSocket), id+".disk"))
	var record struct {
		Routes []netip.AddrPort `json:"routes"`
	}
	_ = json.Unmarshal(text, &record) // without a record, the server is unknown
	for _, route := range record.Routes {
		all = append(all, route.Addr().Unmap())
	}
	return all
}

// reading is one read of an attribute.
type reading struct {
	file os.FileInfo
	done chan struct{}
	text string // valid after done
}

// readings has the pending and the successful reads, by path.
var readings sync.Map

// readLimit is how long the first caller waits for an attribute. Later callers do not wait.
const readLimit = 250 * time.Millisecond

// readOnce reads an attribute for which the driver looks at its socket. That takes a lock of the error recovery,
// and some kernels crash if the socket is closed meanwhile. So readOnce caches the value for as long as the file
// exists. It returns "" if the read has failed or is still pending.
func readOnce(name string) string {
	file, err := os.Stat(name)
	if err != nil {
		return ""
	}
	r := &reading{file: file, done: make(chan struct{})}
	if known, found := readings.Load(name); found && os.SameFile(known.(*reading).file, file) {
		r = known.(*reading)
	} else {
		readings.Store(name, r)
		go func() {
			defer close(r.done)
			r.text, _ = smallfile.Read(name)
			if r.text == "" {
				readings.CompareAndDelete(name, r)
			}
		}()
		select {
		case <-r.done:
		case <-time.After(readLimit):
		}
	}
	select {
	case <-r.done:
		return r.text
	default:
		return ""
	}
}

// contains reports whether a is one of the addresses of some interfaces.

// sourceFor returns the local address of the route to a server. Connecting a UDP socket sends nothing.
func sourceFor(server netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(server, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
}

// interfaceOf returns the name of the interface that has a local address, or "".
func interfaceOf(local netip.Addr) string { return netif.Interface(local.WithZone("").Unmap()) }

// adapters returns the lowest interfaces below a VLAN, a bond or a bridge, and any other interface itself.
func adapters(root, name string) (all []string) {
	if name == "" {
		return nil
	}
	for _, link := range glob(filepath.Join(root, "sys/class/net", name), "lower_*") {
		all = append(all, adapters(root, strings.TrimPrefix(filepath.Base(link), "lower_"))...)
	}
	if len(all) == 0 {
		return []string{name}
	}
	return all
}
