// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	// outlets has a file for each outlet or machine of the mock, which contains "on" or "off".
	outlets = "/run/outlets/"
	// certificate is that of the mocks with HTTPS. It is self-signed, as on a new device.
	certificate = "/run/device.crt"
	// password is that of all examples.
	password = "secret"
)

// mock simulates the device of an agent.
type mock struct {
	https bool
	start func(n *lab.Node, e example)
}

var mocks = map[string]mock{
	"fence_pve":         {true, httpsOn("8006")},
	"fence_vmware_rest": {true, httpsOn("443")},
	"fence_redfish":     {true, httpsOn("443")},
	"fence_virsh":       {false, startLibvirt},
	"fence_apc_snmp":    {false, startPowerStrip},
	"fence_ipmilan":     {false, startIPMI},
}

// startLibvirt starts the real sshd. A script replaces virsh.
func startLibvirt(n *lab.Node, e example) {
	n.WriteFile("/usr/bin/virsh", []byte(`#!/bin/sh
[ -e `+outlets+`"$2" ] || { echo "error: failed to get domain '$2'"; exit 1; }
case $1 in
domstate) sed 's/^on$/running/; s/^off$/shut off/' `+outlets+`"$2" ;;
destroy) echo off >`+outlets+`"$2" ;;
start) echo on >`+outlets+`"$2" ;;
esac
`), 0o755)
	rig.RemoteShell(n)
	n.MustShell(fmt.Sprintf("ssh-keygen -q -t ed25519 -N '' -f %s && cp %[1]s.pub /root/.ssh/authorized_keys", e.values["identity_file"]))
}

// installPrograms installs the programs of SNMP and IPMI.
func installPrograms(n *lab.Node) {
	n.MustRun("sh", "-ec", `[ -e "$1/.unpacked" ] || { echo "$1 is missing: make packages"; exit 1; }
		cp -rsf "$1/usr/lib/x86_64-linux-gnu" /usr/lib/
		cd "$1/usr"; ln -sf "$PWD"/bin/snmp[gs]et "$PWD/bin/snmpwalk" "$PWD/sbin/snmpd" "$PWD/bin/ipmitool" "$PWD/bin/ipmi_sim" /usr/bin/`,
		"sh", repo.Path(".cache/devices"))
}

// startPowerStrip starts snmpd as a rack PDU of APC. It has one table to read the outlets, and one to switch them.
func startPowerStrip(n *lab.Node, e example) {
	installPrograms(n)
	n.WriteFile("/run/strip", []byte(`#!/bin/sh
outlet=`+outlets+`${2##*.}
[ -e "$outlet" ] || exit 0
case $1$2 in
-g*.12.3.5.1.1.4.*) echo "$2"; echo integer; sed 's/^on$/1/; s/^off$/2/' "$outlet" ;;
-s*.12.3.3.1.1.4.*) echo "$4" | sed 's/^1$/on/; s/^2$/off/' >"$outlet" ;;
esac
`), 0o755)
	n.WriteFile("/run/snmpd.conf", []byte("rwcommunity "+password+"\nsysobjectid .1.3.6.1.4.1.318.1.3.4.5\npass .1.3.6.1.4.1.318.1.1.12 /run/strip\n"), 0o600)
	n.MustShell("MIBS= snmpd -C -c /run/snmpd.conf -Lf /run/snmpd.log udp:" + e.values["ip"] + ":161")
}

// startIPMI starts OpenIPMI's simulator of a management controller.
func startIPMI(n *lab.Node, e example) {
	installPrograms(n)
	n.WriteFile("/run/chassis", []byte(`#!/bin/sh
case "$1 $2" in
"get power") sed 's/^on$/power:1/; s/^off$/power:0/' `+outlets+`1 ;;
"set power") echo "$3" | sed 's/^1$/on/; s/^0$/off/' >`+outlets+`1 ;;
esac
`), 0o755)
	n.WriteFile("/run/lan.conf", fmt.Appendf(nil, `name "bmc"
set_working_mc 0x20
startlan 1
	addr %s 623
	priv_limit admin
	allowed_auths_admin md5
	guid a123456789abcdefa123456789abcdef
endlan
chassis_control "/run/chassis"
user 2 true %q %q admin 10 md5
`, e.values["ip"], e.values["username"], password), 0o600)
	n.WriteFile("/run/bmc.emu", []byte("mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n"), 0o600)
	n.MustShell(`mkdir /run/bmc; setsid ipmi_sim -n -c /run/lan.conf -f /run/bmc.emu -s /run/bmc </dev/null >/run/bmc.log 2>&1 &
		until grep -q ':026F ' /proc/net/udp; do kill -0 $! || { cat /run/bmc.log; exit 1; }; sleep 0.1; done`)
}

func httpsOn(port string) func(*lab.Node, example) {
	return func(n *lab.Node, e example) {
		n.StartSelf("https", e.values["ip"], port, e.values["username"]).WaitLine("ready")
	}
}

// serveHTTPS runs in a guest. It has the parts of the APIs of Proxmox VE, vCenter and Redfish that the agents use.
func serveHTTPS(args []string) int {
	host, port, user := args[0], args[1], args[2]
	routes := http.NewServeMux()
	proxmox(routes, user)
	vCenter(routes, user)
	redfish(routes, user)
	listener, err := listenTLS(host, port)
	if err == nil {
		fmt.Println("ready")
		err = http.Serve(listener, routes)
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

func listenTLS(host, port string) (net.Listener, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: host}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature}
	if address := net.ParseIP(host); address != nil {
		template.IPAddresses = []net.IP{address}
	} else {
		template.DNSNames = []string{host}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644); err != nil {
		return nil, err
	}
	return tls.Listen("tcp", ":"+port, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
}

// readOutlet returns one of two words for the state of an outlet, or "" if there is no such outlet.
func readOutlet(name, on, off string) string {
	state, _ := os.ReadFile(outlets + name)
	return map[string]string{"on": on, "off": off}[strings.TrimSpace(string(state))]
}

// switchOutlet carries out a command, which has to be one of two words.
func switchOutlet(name, command, on, off string) {
	_ = os.WriteFile(outlets+name, []byte(map[string]string{on: "on", off: "off"}[command]+"\n"), 0o644) // the test reads it
}

// route adds a handler that returns JSON. A request that is not authorized gets an empty answer.
func route(routes *http.ServeMux, pattern string, authorized func(*http.Request) bool, answer func(*http.Request) string) {
	routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		if !authorized(r) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, answer(r))
	})
}

func constant(answer string) func(*http.Request) string {
	return func(*http.Request) string { return answer }
}

func basicAuth(user string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		name, word, _ := r.BasicAuth()
		return name == user && word == password
	}
}

// proxmox is a cluster of two hosts. The second one has the machines.
func proxmox(routes *http.ServeMux, user string) {
	const api = " /api2/json/"
	login := func(r *http.Request) bool {
		return r.FormValue("username") == user && r.FormValue("password") == password
	}
	ticket := func(r *http.Request) bool { return strings.Contains(r.Header.Get("Cookie"), "PVEAuthCookie=ticket") }
	route(routes, "POST"+api+"access/ticket", login, constant(`{"data": {"ticket": "ticket", "CSRFPreventionToken": "token"}}`))
	route(routes, "GET"+api+"nodes", ticket, constant(`{"data": [{"node": "first"}, {"node": "second"}]}`))
	route(routes, "GET"+api+"nodes/first/", ticket, constant(`{"data": null}`))
	route(routes, "GET"+api+"nodes/second/qemu/{id}/status/current", ticket, func(r *http.Request) string {
		return fmt.Sprintf(`{"data": {"status": %q}}`, readOutlet(r.PathValue("id"), "running", "stopped"))
	})
	route(routes, "POST"+api+"nodes/second/qemu/{id}/status/{command}", ticket, func(r *http.Request) string {
		switchOutlet(r.PathValue("id"), r.PathValue("command"), "start", "stop")
		return `{"data": "task"}`
	})
}

func vCenter(routes *http.ServeMux, user string) {
	session := func(r *http.Request) bool { return r.Header.Get("vmware-api-session-id") == "session" }
	route(routes, "/rest/com/vmware/cis/session", basicAuth(user), constant(`{"value": "session"}`))
	route(routes, "GET /rest/vcenter/vm", session, func(r *http.Request) string {
		name := r.FormValue("filter.names")
		return fmt.Sprintf(`{"value": [{"vm": %q, "power_state": %q}]}`, name, readOutlet(name, "POWERED_ON", "POWERED_OFF"))
	})
	route(routes, "POST /rest/vcenter/vm/{id}/power/{command}", session, func(r *http.Request) string {
		switchOutlet(r.PathValue("id"), r.PathValue("command"), "start", "stop")
		return ""
	})
}

func redfish(routes *http.ServeMux, user string) {
	const reset = "/Actions/ComputerSystem.Reset"
	route(routes, "GET /redfish/v1/Systems/{id}", basicAuth(user), func(r *http.Request) string {
		return fmt.Sprintf(`{"PowerState": %q, "Actions": {"#ComputerSystem.Reset": {"target": %q}}}`, readOutlet(r.PathValue("id"), "On", "Off"), r.URL.Path+reset)
	})
	route(routes, "POST /redfish/v1/Systems/{id}"+reset, basicAuth(user), func(r *http.Request) string {
		var body struct{ ResetType string }
		_ = json.NewDecoder(r.Body).Decode(&body) // the outlet then has no valid state
		switchOutlet(r.PathValue("id"), body.ResetType, "On", "ForceOff")
		return ""
	})
}
